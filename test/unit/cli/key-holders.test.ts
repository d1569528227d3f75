import assert from "node:assert/strict";
import { test } from "node:test";
import { heldKeys } from "../../../src/cli/commands/keys/key-rotation.ts";
import type { PeerStats } from "../../../src/daemon/stats/stats.ts";
import { peerWith, statsWith } from "../../support/sample-stats.ts";

const [a, b, c] = ["0000aaaa", "1111bbbb", "2222cccc"];

function peer(node: string, state: PeerStats["state"], address = `${node}:1`) {
  return peerWith({ node, state, address, uses: a, opens: [b] });
}

test("this node comes first, then the others by name", () => {
  const keys = { uses: a, opens: [b, c], older: [c] };
  const peers = [peer("app-3", "up"), peer("app-2", "suspected")];
  assert.deepEqual(heldKeys(statsWith({ node: "app-9", keys, peers })), {
    holders: [
      { node: "app-9", state: "here", uses: a, opens: [b, c] },
      { node: "app-2", state: "suspected", uses: a, opens: [b] },
      { node: "app-3", state: "up", uses: a, opens: [b] },
    ],
    older: [c],
  });
});

test("departed nodes and earlier boots do not count as key holders", () => {
  const peers = [
    peer("app-2", "up"),
    peer("app-2", "down"),
    peer("app-3", "left"),
    peer("app-4", "down"),
    peerWith({ node: "", state: "unproven", address: "10.0.0.5:7" }),
  ];
  const held = heldKeys(statsWith({ node: "app-1", keys: { uses: a, opens: [] }, peers }));
  assert.deepEqual(
    held?.holders.map(({ node, state }) => `${node} ${state}`),
    ["app-1 here", "10.0.0.5:7 unproven", "app-2 up", "app-4 down"],
  );
});

test("a node that is down counts, although others have its name", () => {
  const peers = [peer("app", "up", "10.0.0.2:1"), peer("app", "down", "10.0.0.3:1")];
  const unreachable = [{ node: "app", address: "10.0.0.3:1" }];
  const held = heldKeys(statsWith({ node: "app", keys: { uses: a }, peers, unreachable }));
  assert.deepEqual(held?.holders.map(({ state }) => state).sort(), ["down", "here", "up"]);
});

test("two nodes of one name are both shown", () => {
  const peers = [peer("app-1", "up"), peer("app-1", "up")];
  assert.equal(heldKeys(statsWith({ node: "app-1", keys: { uses: a }, peers }))?.holders.length, 3);
});

test("a node without keys is reported as such", () => {
  assert.equal(heldKeys(statsWith({ node: "app-1", peers: [peer("app-2", "up")] })), undefined);
});
