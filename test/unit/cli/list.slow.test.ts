import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectSocket, createServer } from "node:net";
import { test } from "node:test";
import { listWithOwners } from "../../../src/cli/sidecar-client.ts";
import { Verb } from "../../../src/local/protocol/messages.ts";
import { socketPathFor } from "../../support/client/local-server.ts";
import { served } from "../../support/client/served-client.ts";
import { runCommand } from "../../support/processes/command-line.ts";

test("list shows owners, as text and as JSON, and reads no session for that", async (t) => {
  const { client, path, lone } = await served(t);
  await client.create("a", {}, { owner: "zoë\u001b", idleMs: 0 });
  await client.create("b", {}, { idleMs: 0 });
  const read = t.mock.method(lone.replica.sessions, "read");
  const list = (...words: string[]) => runCommand(["list", "--full", "--socket", path, ...words]);
  const [text, json] = await Promise.all([list(), list("--json")]);
  assert.match(text.stdout, /^session +ends +owner\na +\S.* zoë\\u\{1b\}\nb +[^\n]*\S\n2 shown/);
  const { sessions } = JSON.parse(json.stdout) as { sessions: { owner?: string }[] };
  assert.deepEqual(
    sessions.map(({ owner }) => owner),
    ["zoë\u001b", undefined],
  );
  assert.equal(read.mock.callCount(), 0);
});

test("a sidecar that cannot list owners still lists its sessions", async (t) => {
  const { client, path } = await served(t);
  await client.create("a", {}, { owner: "ada" });
  const older = socketPathFor(t);
  // This relay makes the verb an unknown one, as it is to a sidecar of 0.3.0.
  const relay = createServer((socket) => {
    const sidecar = connectSocket(path);
    sidecar.pipe(socket);
    socket.on("data", (bytes: Buffer) =>
      sidecar.write(bytes.map((byte) => (byte === Verb.listWithOwners ? 99 : byte))),
    );
    socket.on("close", () => sidecar.destroy());
  });
  await once(relay.listen(older), "listening");
  t.after(() => relay.close());
  const { sessions } = await listWithOwners(client, older, {}, 10);
  assert.deepEqual(
    sessions.map(({ id, owner }) => [id, owner]),
    [["a", undefined]],
  );
});
