import assert from "node:assert/strict";
import { test } from "node:test";
import { shortId } from "../../../src/cli/output/short-id.ts";
import { served } from "../../support/client/served-client.ts";
import { runCommand } from "../../support/processes/command-line.ts";

test("list shows owners, as text and as JSON, and reads no session for that", async (t) => {
  const { client, path, lone } = await served(t);
  await client.create("a", {}, { owner: "zoë\u001b", idleMs: 0 });
  await client.create("b", {}, { idleMs: 0 });
  const read = t.mock.method(lone.replica.sessions, "read");
  const list = (...words: string[]) => runCommand(["list", "--full", "--socket", path, ...words]);
  const [text, json] = await Promise.all([list(), list("--json")]);
  assert.match(text.stdout, /^session +ends +owner\na +\S.* zoë\\u001b\nb +[^\n]*\S\n2 shown/);
  const { sessions } = JSON.parse(json.stdout) as { sessions: { owner?: string }[] };
  assert.deepEqual(
    sessions.map(({ owner }) => owner),
    ["zoë\u001b", undefined],
  );
  assert.equal(read.mock.callCount(), 0);
});

test("list shows the prefix and the database of a key, and no part of its id", async (t) => {
  const { client, path } = await served(t);
  const uuid = "abcdefab-7c1e-4f0b-9d52-3e8a61b0c947";
  const random = "ab-Xk3qT0aXv2mN8pLr7sW1yZ5cE9gH4j";
  const keys = [
    ["", "spring:session:sessions:", uuid],
    ["sessioncast.db3:", "spring:session:sessions:expires:", uuid],
    ["sessioncast.db12:", "PHPREDIS_SESSION:", "k3qt0axv2mn8plr7sw1yz5ce9g"],
    ["", ":1:django.contrib.sessions.cache", "k3qt0axv2mn8plr7sw1yz5ce9gh4j6b0"],
    ["", "shop:", random],
    ["", "code:", "4711"],
    ["", "", random],
    ["", "", "my_secret_word"],
    ["", "", "OLhvBuF-kmYX:data"],
    ["", "Shop2:", `HrfnjeIMjwa-sshnvtxUc:${random}`],
  ];
  for (const parts of keys) await client.create(parts.join(""), {}, { idleMs: 0 });
  const list = (...words: string[]) => runCommand(["list", "--socket", path, ...words]);
  const [text, json] = await Promise.all([list(), list("--json")]);
  const { sessions } = JSON.parse(json.stdout) as { sessions: Record<string, unknown>[] };
  for (const parts of keys) {
    const { prefix = "", database } =
      sessions.find((each) => each.shortId === shortId(parts.join(""))) ?? assert.fail();
    assert.deepEqual([database ? `sessioncast.db${database}:` : "", prefix], parts.slice(0, 2));
  }
  assert.match(text.stdout, /^session +prefix +database +ends\n/);
  assert.match(text.stdout, /^sess…\w{6} +PHPREDIS_SESSION: +12 +never$/m);
  assert.match(text.stdout, /^spri…\w{6} +spring:session:sessions: +0 +never$/m);
});
