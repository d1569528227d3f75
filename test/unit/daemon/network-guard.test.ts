import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfiguration } from "../../../src/configuration/configuration.ts";
import { guardNetwork } from "../../../src/daemon/network-guard.ts";

const loopback = { name: "lo", address: "127.0.0.1", loopback: true };
const network = { name: "eth0", address: "10.0.0.7", loopback: false };

const ofUsers = {
  code: "no_key",
  text:
    "no key: any user of this machine can join the cluster, and read, forge and destroy all " +
    "sessions; where there are others, start its nodes without --insecure-plaintext",
};

function gossipOf(changes: { keyFile?: string; insecurePlaintext?: boolean; interface?: string }) {
  const { gossip } = loadConfiguration({ environment: {}, flags: {} }).configuration;
  return { ...gossip, ...changes };
}

test("without a key a node stays on loopback, and explains how to create one", () => {
  assert.deepEqual(guardNetwork(gossipOf({}), loopback), []);
  assert.throws(() => guardNetwork(gossipOf({ interface: "my net" }), network), {
    code: "E_PLAINTEXT",
    fact: "eth0 (10.0.0.7) leads to a network, and there is no key to seal datagrams with",
    remedy:
      "Stay on loopback, or make a key, copy it to all nodes and start them with it: " +
      "sessioncast keygen /etc/sessioncast/key; " +
      "sessioncast start --key-file /etc/sessioncast/key --interface 'my net'",
  });
});

test("with a key any interface is allowed, without a warning", () => {
  const gossip = gossipOf({ keyFile: "/etc/sessioncast/key" });
  assert.deepEqual(guardNetwork(gossip, loopback), []);
  assert.deepEqual(guardNetwork(gossip, network), []);
});

test("plaintext is sent over a network only on request, with a warning", () => {
  const gossip = gossipOf({ insecurePlaintext: true });
  const text = "PLAINTEXT: anyone on the network can read and forge sessions";
  assert.deepEqual(guardNetwork(gossip, network), [{ code: "plaintext", text }]);
});

test("the plaintext setting causes a warning on loopback too", () => {
  const text =
    "PLAINTEXT: gossip.insecurePlaintext is set; it would also allow unencrypted traffic on a network";
  assert.deepEqual(guardNetwork(gossipOf({ insecurePlaintext: true }), loopback), [
    ofUsers,
    { code: "plaintext", text },
  ]);
});

test("a key conflicts with the plaintext setting on any interface", () => {
  const gossip = gossipOf({ insecurePlaintext: true, keyFile: "/k" });
  for (const chosen of [loopback, network]) {
    assert.throws(() => guardNetwork(gossip, chosen), {
      code: "E_PLAINTEXT",
      remedy: /^Leave out --insecure-plaintext/,
    });
  }
});
