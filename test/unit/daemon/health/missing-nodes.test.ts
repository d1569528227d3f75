import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "../../../../src/base/prng.ts";
import { type Peer, PeerEntry, type PeerState } from "../../../../src/core/membership/peer.ts";
import { MissingNodes, type Surroundings } from "../../../../src/daemon/health/missing-nodes.ts";
import type { Interfaces } from "../../../../src/net/interface-choice.ts";
import { limits } from "../../../support/limits.ts";

function peer(name: string, state: PeerState = "up"): Peer {
  const made = new PeerEntry("00".repeat(12), "10.0.0.1:1", 0, new Prng(1));
  return Object.assign(made, { name, state, wasUp: state !== "unproven" });
}

const at = (address: string, internal = false) => {
  return [{ address, internal, family: "IPv4", netmask: "", mac: "", cidr: null } as const];
};
const interfaces: Interfaces = {
  lo: at("127.0.0.1", true),
  docker0: at("172.17.0.1"),
  eth0: at("10.0.0.1"),
};

function surroundings(
  nodesExpected: number,
  peers: readonly Peer[],
  address = "10.0.0.1:1",
): Surroundings {
  return { gossip: { nodesExpected, peers: [] }, peers, address, interfaces: () => interfaces };
}

/** What is told after this lasts for longer than a restart takes. */
function told(there: Surroundings): string[] {
  const missing = new MissingNodes();
  assert.deepEqual(missing.look(there, 0), []);
  assert.deepEqual(missing.look(there, limits.nodeMissingMs - 1), []);
  return missing.look(there, limits.nodeMissingMs).map(({ code, text }) => `${code}: ${text}`);
}

test("fewer nodes than expected raise a warning after a while, which names the missing ones", () => {
  const peers = [peer("app-2"), peer("app-3", "down"), peer("app-4", "unproven")];
  assert.deepEqual(told(surroundings(3, peers)), [
    "nodes_missing: 2 of 3 nodes are up: start app-3, or change gossip.nodesExpected",
  ]);
  assert.deepEqual(told(surroundings(2, peers)), []);
});

test("without an expected count, a dead node is reported until it returns or is replaced", () => {
  const dead = peer("app-3", "down");
  const others = [peer("app-2"), peer("app-4", "left")];
  const text = /^nodes_missing: app-3: not responding, and no other node has replaced it/;
  assert.match(told(surroundings(0, [dead, ...others])).join(), text);
  assert.match(told(surroundings(0, [dead, ...others, peer("app-3")])).join(), text, "a namesake");
  const replaced = Object.assign(peer("app-3", "down"), { replaced: true });
  assert.deepEqual(told(surroundings(0, [replaced, ...others, peer("app-3")])), []);
  const later = new PeerEntry("01".repeat(12), "10.0.0.1:1", 1, new Prng(1));
  const newcomer = Object.assign(later, { name: "app-5", state: "up", wasUp: true });
  assert.deepEqual(told(surroundings(0, [dead, ...others, newcomer])), []);
});

test("a node that restarts is not reported as missing, and each absence is timed separately", () => {
  const missing = new MissingNodes();
  const look = (state: PeerState, nowMs: number) => {
    return missing.look(surroundings(2, [peer("app-2", state)]), nowMs).length;
  };
  assert.equal(look("down", 0), 0);
  assert.equal(look("up", limits.nodeMissingMs - 1), 0);
  assert.equal(look("down", limits.nodeMissingMs), 0);
  assert.equal(look("down", 2 * limits.nodeMissingMs), 1);
  assert.equal(look("up", 2 * limits.nodeMissingMs + 1), 0);
});

test("a node that finds no peers warns about an interface that looks wrong", () => {
  const [missing, wrong] = told(surroundings(3, [], "127.0.0.1:1"));
  assert.match(missing ?? "", /^nodes_missing: 1 of 3 nodes are up: start the others/);
  assert.match(wrong ?? "", /^interface_wrong: this node is on loopback.*--interface eth0$/);
  const [bridge, ...others] = told(surroundings(0, [], "172.17.0.1:1"));
  assert.match(
    bridge ?? "",
    /^interface_wrong: .* docker0, .* VPN: start it with --interface eth0$/,
  );
  assert.deepEqual(others, []);
  assert.deepEqual(told(surroundings(0, [peer("app-2", "left")], "172.17.0.1:1")), []);
});

test("a single host needs no other interface, unless remote peers are configured", () => {
  const alone = surroundings(0, [], "127.0.0.1:1");
  assert.deepEqual(told(alone), []);
  assert.deepEqual(told({ ...alone, gossip: { nodesExpected: 0, peers: ["[::1]:7"] } }), []);
  const named = told({ ...alone, gossip: { nodesExpected: 0, peers: ["app-2"] } });
  assert.match(named.join(), /^interface_wrong: /);
  assert.deepEqual(told(surroundings(1, [], "172.17.0.1:1")), []);
  assert.deepEqual(told(surroundings(0, [])), []);
});
