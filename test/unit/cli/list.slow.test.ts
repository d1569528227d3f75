import assert from "node:assert/strict";
import { test } from "node:test";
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
