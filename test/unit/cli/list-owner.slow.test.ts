/** `list --owner` and `why --owner` on a full node whose peers do not answer. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "../../../src/client/connect.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { runCommand } from "../../support/processes/command-line.ts";

test("without its peers, a full node shows the sessions that it holds, and says so", async (t) => {
  const { service, path } = await serveFake(t);
  const client = await connect({ socket: path, timeoutMs: 60_000 });
  t.after(() => client.close());
  await client.create("held", {}, { owner: "ada" });
  service.needsOwnerSearch = () => true;
  service.searchOwner = (_query, _visit, done) => done("failed");
  service.callParts.teller.tellOfOwner = async () => ({
    endings: [],
    more: false,
    nodes: [],
    silent: ["two"],
    hasBackingStore: false,
  });
  const run = (...words: string[]) => runCommand([...words, "--owner", "ada", "--socket", path]);

  const listed = await run("list", "--json", "--full");
  const { sessions, localOnly } = JSON.parse(listed.stdout);
  assert.deepEqual([listed.code, localOnly, sessions.length], [1, true, 1]);
  assert.deepEqual([sessions[0].id, sessions[0].owner], ["held", "ada"]);
  assert.match(listed.stderr, /only the sessions in this node's memory/);

  const { stdout } = await run("why");
  assert.match(stdout, /^ada has 1 active session /);
  assert.match(stdout, /only the sessions in this node's memory/);

  const evicted = await runCommand(["why", "--owner", "bob", "--socket", path]);
  assert.match(evicted.stdout, /^bob has 0 active sessions /);
  assert.doesNotMatch(evicted.stdout, /Give the user's id exactly/);
});

test("a node that is not ready is not taken for a full one", async (t) => {
  const { service, path } = await serveFake(t);
  service.state = "joining";
  service.searchOwner = (_query, _visit, done) => {
    done("unknown");
    service.state = "ready";
  };
  const words = ["list", "--owner", "ada", "--prefix", "", "--socket", path];
  const { code, stdout, stderr } = await runCommand(words);
  assert.deepEqual([code, stdout], [1, ""]);
  assert.match(stderr, /it is not ready/);
});
