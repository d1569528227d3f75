import assert from "node:assert/strict";
import { test } from "node:test";
import { formatStory, storyJson } from "../../../src/cli/commands/why/story.ts";
import { idsOfCookie } from "../../../src/cli/session-ids/cookie-ids.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { storyWith } from "../../support/sample-reports.ts";

const nowMs = Date.UTC(2026, 0, 2, 3, 4, 5);
const hourAgo = nowMs - 3_600_000;
const shown = { id: "s-1", isFull: true, nowMs };
const nodes = { held: ["app-1", "app-2"], evicted: ["app-3"], absent: [], silent: [] };

test("a live session is shown with the nodes that hold it", () => {
  const story = storyWith({
    state: "alive",
    created: { atMs: hourAgo, by: "app-1" },
    written: { atMs: nowMs - 1_000, by: undefined },
    usedMs: nowMs,
    endsMs: nowMs + 60_000,
    nodes,
  });
  assert.equal(
    formatStory(story, shown),
    [
      "s-1 is active",
      "created     2026-01-02T02:04:05Z (1h ago), on app-1",
      "written     2026-01-02T03:04:04Z (1 s ago), on an unknown node",
      "used        2026-01-02T03:04:05Z (0 ms ago)",
      "ends        in 1m",
      "held by     app-1, app-2",
      "evicted on  app-3",
    ].join("\n"),
  );
});

const ended = { atMs: hourAgo, by: "app-1" };
const endings = [
  [
    { state: "destroyed", ended, cause: "app" },
    /^s-1 was destroyed 2026-\S+ \(1h ago\) on app-1: by the app, at a logout/,
  ],
  [{ state: "destroyed", ended, cause: "operator_all" }, /on app-1: by an operator's .* --all$/],
  [{ state: "destroyed", ended }, /on app-1: the cause is no longer known/],
  [{ state: "destroyed", ended, movedTo: "s-2" }, /^s-1 got a new id .* on app-1.*: s-2$/],
  [
    { state: "expired", ended: { atMs: hourAgo, by: undefined } },
    /^s-1 expired 2026-01-02T02:04:05Z \(1h ago\)$/,
  ],
  [
    { state: "unknown", sinceMs: hourAgo, node: "app-1" },
    /^no node has heard of s-1 since 2026-01-02T02:04:05Z \(1h ago\): .* app-1 remembers$/,
  ],
] as const;
for (const [story, words] of endings) {
  test(`the fate of a session is explained: ${words.source}`, () => {
    assert.match(formatStory(storyWith(story), shown), words);
  });
}

test("ids are shortened unless full ids are requested", () => {
  const moved = storyWith({ state: "destroyed", ended, movedTo: "secret-second-id" });
  assert.doesNotMatch(formatStory(moved, { ...shown, isFull: false }), /secret-second-id|s-1/);
  assert.doesNotMatch(JSON.stringify(storyJson(moved, "secret-first-id", false)), /-id"/);
});

const keysOf = (cookie: string, prefix: string | undefined) =>
  idsOfCookie(cookie, prefix).flatMap(({ id, prefixes }) => prefixes.map((each) => each + id));

test("the cookie of an Express app leads to its session", () => {
  const idOfCookie = (cookie: string) => keysOf(cookie, undefined)[0];
  const signature = "c2ln".repeat(10);
  assert.equal(idOfCookie(`ImFiYyI%3D.${signature}`), "abc");
  assert(keysOf(`auth.token=abc.${signature}%3D`, undefined).includes("better-auth:abc"));
  assert.deepEqual(keysOf("abc", "shop"), ["shopabc"]);
  assert.equal(idOfCookie("s%3Aab.c_d.c2ln"), "ab.c_d");
  assert.equal(idOfCookie("s:abc.c2ln%2B"), "abc");
  for (const id of ["abc", "s-1.x", "shop:s:1.2"]) assert.equal(idOfCookie(id), id);
});

test("the cookie of @fastify/session 11.2 leads to the id in the store", () => {
  const cookieOf = (json: string) => {
    const value = `@fastify/session:v1.${Buffer.from(json).toString("base64url")}`;
    return encodeURIComponent(`${value}.${"c2l+".repeat(10)}`);
  };
  const cookie = cookieOf('["stored-id", "session-id"]');
  assert.equal(keysOf(cookie, undefined)[0], "stored-id");
  assert.equal(keysOf(`sessionId=${cookie}`, "shop:")[0], "shop:stored-id");
  for (const json of ["[", "{}", "[1]"]) {
    assert.match(keysOf(cookieOf(json), undefined)[0] ?? "", /^@fastify/);
  }
});

test("the cookies of Spring, PHP and connect-redis lead to their Redis keys", () => {
  const id = "1f0e4c7a-9b1d-4c55-8a77-2d3e4f5a6b7c";
  assert.deepEqual(keysOf(`SESSION=${btoa(id)}`, undefined), [`spring:session:sessions:${id}`]);
  assert.deepEqual(keysOf(btoa(id), "shop:sessions:"), [`shop:sessions:${id}`]);
  const ofPlainId = keysOf(id, undefined);
  assert.equal(ofPlainId[0], id);
  assert(ofPlainId.includes(`spring:session:sessions:${id}`));
  assert(keysOf("PHPSESSID=abc", undefined).includes("PHPREDIS_SESSION:abc"));
  assert(keysOf("s%3Aabc.c2ln", undefined).includes("sess:abc"));
});

test("the command asks the sidecar [slow]", async (t) => {
  const { path, service } = await serveFake(t);
  const why = t.mock.method(service.callParts.teller, "tell", async (_id: string) =>
    storyWith({ state: "expired", ended: { atMs: hourAgo, by: undefined } }),
  );
  const { stdout, code } = await runCommand(["why", "s-1", "--full", "--socket", path]);
  assert.match(stdout, /^s-1 expired 2026-01-02T02:04:05Z/);
  assert.equal(code, 0);
  const asked = why.mock.calls.map((call) => call.arguments[0]);
  assert.deepEqual([asked, service.calls], [["s-1", "s-1_LOCK", "s-1:lock"], []]);
});

test("for an unknown id, the command suggests checking prefixes [slow]", async (t) => {
  const { path } = await serveFake(t);
  assert.match((await runCommand(["why", "s-1", "--socket", path])).stderr, /includes the prefix/);
});
