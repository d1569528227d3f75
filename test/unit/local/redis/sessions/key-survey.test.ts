import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { type TestContext, test } from "node:test";
import { limits } from "../../../../../src/local/limits.ts";
import { KeySurvey } from "../../../../../src/local/redis/sessions/key-survey.ts";
import { randomIdAt } from "../../../../../src/local/redis/sessions/kinds/random-ids.ts";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const bytesOf = (seed: number) => createHash("sha256").update(String(seed)).digest();
const hex = (seed: number) => bytesOf(seed).toString("hex", 0, 16);
const alphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_!#$%^*";
const punctuated = (seed: number) =>
  [...bytesOf(seed)].map((byte) => alphabet[byte % alphabet.length]).join("");
const keysOf = (prefix: string) => [1, 2, 3].map((seed) => prefix + hex(seed));

/** Sends each request for all keys to one node, and surveys the other. */
async function surveyed(t: TestContext, keys: string[], requests: readonly string[]) {
  const logoutRules = ["off=off:*", "never=ruled:*"];
  const { cluster, sides } = virtualRedis(t, { logoutRules });
  const { store } = sides[1].node.replica;
  const survey = new KeySurvey(store, logoutRules);
  store.observe((id) => survey.note(id));
  for (const request of requests) {
    const commands = request.split("; ").map((text) => text.split(" "));
    await sides[0].pipeline(
      keys.flatMap((key) => commands.map((words) => words.toSpliced(1, 0, key))),
    );
    cluster.advance(2_000);
    survey.look(0);
  }
  return survey;
}

const patternsOf = (survey: KeySurvey) => survey.findings(0).forms.map(({ pattern }) => pattern);

const saved = ["SETEX 3600 v", "GET; SETEX 3600 w"];
const ended = [...saved, "DEL"];
const hashed = ["HSET f v; EXPIRE 3600", "HSET f w; EXPIRE 3600", "DEL"];

for (const [prefix, requests, pattern] of [
  ["my_wiki:MWSession:", saved, "my_wiki:MWSession:*"],
  ["session:", saved, "session:*"],
  ["sess:", saved, "sess:*"],
  ["session_", saved, "session_*"],
  ["shop:sessions:", saved, "shop:sessions:*"],
  ["visitor:", hashed.slice(0, -1), "visitor:*"],
  ["login:42:", saved, "login:*:*"],
  ["login:ada@example.com:", saved, "login:*"],
  ["app:k3Jd8sLq0Zx7:token:", saved, "app:*:token:*"],
  ["", saved, "?".repeat(32)],
] as const) {
  test(`${prefix}<id> is named as sessions without a rule, for a day [slow]`, async (t) => {
    const survey = await surveyed(t, keysOf(prefix), requests);
    assert.deepEqual(patternsOf(survey), [pattern]);
    // A flush counts them as sessions only if they cannot well be a cache.
    const isCounted = prefix !== "visitor:" && prefix !== "";
    assert.deepEqual(
      [survey.isSession(prefix + hex(4)), survey.isSession("page")],
      [isCounted, false],
    );
    const { forms, hasRedisSessions } = survey.findings(limits.surveyMemoryMs + 1);
    assert.deepEqual([forms, hasRedisSessions], [[], false]);
  });
}

for (const [what, prefixes, requests] of [
  [
    "known libraries",
    ["scs:session:", "satoken:login:token:", "_oauth2_proxy-", "a:sessions:expires:"],
    ended,
  ],
  ["sessions with a library's signature", ["sess:"], saved.map((text) => `${text}originalMaxAge`)],
  ["known hashes", ["shop:sessions:", "redisson:tomcat_session:"], hashed],
  ["configured keys", ["off:", "ruled:"], ended],
  ["named caches and limits", ["cache:", "UserCache#find#", "throttle_login_", "rl:login:"], ended],
  [
    "codes and an invalidated cache",
    ["token:", "product:"],
    ["SETEX 3600 v", "GET", "DEL", "SETEX 3600 w"],
  ],
  ["counters", ["login:"], ["INCR; EXPIRE 3600", "INCR; EXPIRE 3600", "DEL"]],
  ["locks", ["job:"], ["SET me NX EX 600", "EXPIRE 600", "DEL"]],
] as const) {
  test(`${what} are not named [slow]`, async (t) => {
    const survey = await surveyed(t, prefixes.flatMap(keysOf), requests);
    assert.deepEqual(survey.findings(0).forms, []);
  });
}

test("keys that begin with one hash for the whole site are not named", async (t) => {
  const keys = ["ada", "bob", "eve"].map((user) => `${hex(0)}/setup/${user}`);
  assert.deepEqual(patternsOf(await surveyed(t, keys, saved)), []);
});

const guidsOf = (prefix: string) =>
  [1, 2, 3].map((seed) => prefix + hex(seed).replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-"));

test("the tickets of ASP.NET Core are not named, under any instance name", async (t) => {
  const keys = ["", "shop:", "Shop"].flatMap((name) => guidsOf(`${name}AuthSessionStore-`));
  assert.deepEqual((await surveyed(t, keys, hashed)).findings(0).forms, []);
});

test("a cache with keys of many lengths does not displace the pattern of sessions", async (t) => {
  const pages = Array.from(
    { length: 2 * limits.surveyPrefixesMax },
    (_, at) => `page:${hex(at)}:/${"x".repeat(at)}`,
  );
  const survey = await surveyed(t, [...keysOf("token:"), ...pages], saved);
  assert.deepEqual(patternsOf(survey).sort(), ["page:*", "token:*"]);
});

test("ids with punctuation are random, and an escaped URL is not", () => {
  for (let seed = 0; seed < 1_000; seed++)
    assert(randomIdAt(punctuated(seed)) >= 0, punctuated(seed));
  assert.equal(randomIdAt(`page:/${encodeURIComponent("运动鞋和跑步鞋")}`), -1);
});

test("a flood of prefixes costs bounded work, and displaces no prefix of sessions", (t) => {
  const peek = t.mock.fn(() => undefined);
  const survey = new KeySurvey({ peek }, ["never=*:sess:*"]);
  survey.note(`shop:sess:${hex(0)}`);
  survey.look(0);
  for (let at = 0; at < 10 * limits.surveySampleMax; at++) survey.note(`page:${at}:${hex(at)}`);
  const { prefixes } = survey.findings(0);
  assert.deepEqual([prefixes[0], prefixes.length], ["shop:sess:", 1 + limits.surveyPrefixesMax]);
  assert.equal(peek.mock.callCount(), 1 + limits.surveySampleMax);
});
