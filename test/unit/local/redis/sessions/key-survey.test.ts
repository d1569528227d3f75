import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { type TestContext, test } from "node:test";
import { limits } from "../../../../../src/local/limits.ts";
import { randomIdAt } from "../../../../../src/local/redis/sessions/key-patterns.ts";
import { KeySurvey } from "../../../../../src/local/redis/sessions/key-survey.ts";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const bytesOf = (seed: number) => createHash("sha256").update(String(seed)).digest();
const hex = (seed: number) => bytesOf(seed).toString("hex", 0, 16);
const alphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_!#$%^*";
const punctuated = (seed: number) =>
  [...bytesOf(seed)].map((byte) => alphabet[byte % alphabet.length]).join("");
const keysOf = (prefix: string) => [1, 2, 3].map((seed) => prefix + hex(seed));
const anyId = "?".repeat(32);

/** Sends each request for all keys to one node, and surveys the other. */
async function surveyed(t: TestContext, keys: string[], requests: readonly string[], looks = true) {
  const logoutRules = ["off=off:*", "never=ruled:*"];
  const { cluster, sides } = virtualRedis(t, { logoutRules });
  const { store } = sides[1].node.replica;
  const survey = new KeySurvey({ peek: (id) => store.peek(id) }, logoutRules);
  store.observe(survey.note.bind(survey));
  for (const request of requests) {
    const commands = request.split("; ").map((text) => text.split(" "));
    await sides[0].pipeline(
      keys.flatMap((key) => commands.map((words) => words.toSpliced(1, 0, key))),
    );
    cluster.advance(2_000);
    if (looks) survey.look(0);
  }
  return survey;
}

const saved = ["SETEX 3600 v", "GET; SETEX 3600 w"];
const ended = [...saved, "DEL"];
const hashed = ["HSET f v; EXPIRE 3600", "HSET f w; EXPIRE 3600", "DEL"];

for (const [prefix, requests, head] of [
  ["my_wiki:MWSession:", saved, "my_wiki:MWSession:"],
  ["session:", saved, "session:"],
  ["shop:sessions:", saved, "shop:sessions:"],
  ["visitor:", hashed, "visitor:"],
  ["login:42:", saved, "login:*:"],
  ["login:ada@example.com:", saved, "login:*"],
  ["app:k3Jd8sLq0Zx7:token:", saved, "app:*:token:"],
  ["ShopSession-", saved, "ShopSession-"],
  ["app:Visitor_", ended, "app:Visitor_"],
] as const) {
  test(`a rule is proposed for ${prefix}<id> [slow]`, async (t) => {
    const survey = await surveyed(t, keysOf(prefix), requests);
    assert.deepEqual(survey.findings(0).forms, [{ pattern: head + anyId }]);
    const { forms, hasRedisSessions } = survey.findings(limits.surveyMemoryMs + 1);
    assert.deepEqual([forms, hasRedisSessions], [[], false]);
  });
}

for (const [what, prefixes, requests] of [
  [
    "known libraries",
    ["sess:", "satoken:login:token:", "_oauth2_proxy-", "a:sessions:expires:"],
    ended,
  ],
  ["known hashes", ["shop:sessions:", "redisson:tomcat_session:"], hashed],
  ["configured keys", ["off:", "ruled:"], ended],
  ["named caches and limits", ["cache:", "UserCache#find#", "throttle_login_", "rl:login:"], ended],
  ["a refreshed cache", ["page:", "author:"], saved],
  [
    "codes and an invalidated cache",
    ["token:", "product:"],
    ["SETEX 3600 v", "GET", "DEL", "SETEX 3600 w"],
  ],
  ["counters", ["login:"], ["INCR; EXPIRE 3600", "INCR; EXPIRE 3600", "DEL"]],
  ["locks", ["job:"], ["SET me NX EX 600", "EXPIRE 600", "DEL"]],
] as const) {
  test(`no rule is proposed for ${what} [slow]`, async (t) => {
    const survey = await surveyed(t, prefixes.flatMap(keysOf), requests);
    assert.deepEqual(survey.findings(0).forms, []);
  });
}

test("a logout counts even if a late save undoes it before the next look", async (t) => {
  const survey = await surveyed(t, keysOf(""), [...ended, "SETEX 3600 late"], false);
  assert.deepEqual(survey.findings(0).forms, [{ pattern: "[0-9a-f]".repeat(32) }]);
});

test("without a prefix, a pattern has the exact length, and hex digits if the ids do", async (t) => {
  const keys = [...keysOf(""), ...[1, 2, 3].map((seed) => `X${hex(seed)}`)];
  const { forms } = (await surveyed(t, keys, ended)).findings(0);
  assert.deepEqual(forms.map(({ pattern }) => pattern).sort(), [
    "?".repeat(33),
    "[0-9a-f]".repeat(32),
  ]);
});

const guidsOf = (prefix: string) =>
  [1, 2, 3].map((seed) => prefix + hex(seed).replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-"));

test("no rule is proposed for the tickets of ASP.NET Core, under any instance name", async (t) => {
  const keys = ["", "shop:", "Shop"].flatMap((name) => guidsOf(`${name}AuthSessionStore-`));
  assert.deepEqual((await surveyed(t, keys, hashed)).findings(0).forms, []);
});

test("a name before a GUID stays in the pattern, even without a separator", async (t) => {
  const names = ["SampleInstance", "app1-", "blog", "shop"];
  const { forms } = (await surveyed(t, names.flatMap(guidsOf), ended)).findings(0);
  assert.deepEqual(
    forms.toSorted((a, b) => (a.pattern < b.pattern ? -1 : 1)),
    names.map((name) => ({ pattern: name + "?".repeat(36) })),
  );
});

for (const prefix of ["PHPSESSID", "v2-", "42_", "app:sess"]) {
  test(`a pattern that lacks the shared prefix ${prefix} is doubtful [slow]`, async (t) => {
    const { forms } = (await surveyed(t, keysOf(prefix), ended)).findings(0);
    assert.deepEqual(
      forms.map(({ doubt }) => doubt),
      ["prefixed"],
    );
  });
}

test("a name that is as long as an id does not become a wildcard", async (t) => {
  const survey = await surveyed(t, guidsOf("app:MyWebApplicationSession-"), ended);
  assert.deepEqual(survey.findings(0).forms, []);
});

test("the time at the start of an id is no prefix", async (t) => {
  const { forms } = (await surveyed(t, keysOf("token:019b"), saved)).findings(0);
  assert.deepEqual(forms, [{ pattern: `token:????${anyId}` }]);
});

test("a pattern with neither a prefix nor an exact length is doubtful", async (t) => {
  const { forms } = (await surveyed(t, keysOf("42:token:"), ended)).findings(0);
  assert.deepEqual(forms, [{ pattern: `*:token:${anyId}`, doubt: "vague" }]);
});

test("ids that begin like a word make no pattern of their own", async (t) => {
  const ids = [1, 2, 3].flatMap((seed) => [`ab-${punctuated(seed).slice(3)}`, punctuated(seed)]);
  const survey = await surveyed(
    t,
    ids.map((id) => `authelia-session:${id}`),
    ended,
  );
  assert.deepEqual(survey.findings(0).forms, [{ pattern: `authelia-session:${anyId}` }]);
});

test("a cache with keys of many lengths does not displace the form of sessions", async (t) => {
  const pages = Array.from(
    { length: 2 * limits.surveyPrefixesMax },
    (_, at) => `page:${hex(at)}:/${"x".repeat(at)}`,
  );
  const survey = await surveyed(t, [...keysOf("token:"), ...pages], saved);
  assert.deepEqual(survey.findings(0).forms, [{ pattern: `token:${anyId}` }]);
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
