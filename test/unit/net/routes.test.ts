import assert from "node:assert/strict";
import dgram from "node:dgram";
import dns from "node:dns/promises";
import { EventEmitter } from "node:events";
import { syncBuiltinESMExports } from "node:module";
import os, { type NetworkInterfaceInfo } from "node:os";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { loadConfiguration } from "../../../src/configuration/configuration.ts";
import { NetworkMemory } from "../../../src/daemon/network-memory.ts";
import { chooseUplink } from "../../../src/daemon/uplink.ts";
import type { Driver } from "../../../src/net/driver.ts";
import type { Interfaces, Preference, Route } from "../../../src/net/interface-choice.ts";
import { limits } from "../../../src/net/limits.ts";
import { routesTo } from "../../../src/net/routes.ts";

const link = (...cidrs: string[]) =>
  cidrs.map((cidr) => {
    const family = cidr.includes(":") ? "IPv6" : "IPv4";
    return { address: cidr.split("/")[0], cidr, family, internal: false } as NetworkInterfaceInfo;
  });

const twoLinks = { eth0: link("172.18.0.3/16"), eth1: link("10.0.1.5/24", "10.0.1.200/32") };
const dualStack = { eth0: link("10.0.1.5/24", "fd00::5/112", "2001:db8::5/127") };
const byIpv4 = { host: "10.0.1.6", source: "10.0.1.5" };
const byIpv6 = { host: "fd00::1:6", source: "fd00::5" };

async function start(
  interfaces: Interfaces,
  first: Route[],
  setting = "auto",
  preference?: Preference,
) {
  const flags = {
    "gossip.mode": "unicast",
    "gossip.peers": "all",
    "gossip.interface": setting,
    "gossip.keyFile": "/key",
  };
  const { gossip } = loadConfiguration({ environment: {}, flags }).configuration;
  let [routes, nowMs] = [first, 0];
  const host = { interfaces: () => interfaces, routesTo: async () => routes, nowMs: () => nowMs };
  const uplink = await chooseUplink(gossip, { preference }, host);
  let used = uplink.interface;
  const step = async (next: Route[], { isAlone }: { isAlone: boolean }) => {
    [routes, nowMs] = [next, nowMs + limits.routeLookMs];
    used = uplink.follow(used, interfaces, isAlone);
    await turn();
    return used.address;
  };
  const later: typeof step = (...given) => step(...given).then(() => step(...given));
  return { address: used.address, step, later };
}

const addressOf = async (...given: Parameters<typeof start>) => (await start(...given)).address;

test("the routes to the peers choose among interfaces, unless they disagree", async () => {
  const other = { host: "192.0.2.1", source: "172.18.0.3" };
  assert.equal(await addressOf(twoLinks, [byIpv4]), "10.0.1.5");
  assert.equal(await addressOf(twoLinks, [{ ...byIpv4, source: "10.0.1.200" }]), "10.0.1.5");
  assert.equal(await addressOf(twoLinks, [other, { ...byIpv4, host: "10.0.1.5" }]), "10.0.1.5");
  for (const routes of [[], [byIpv4, other]]) {
    await assert.rejects(start(twoLinks, routes), { code: "E_INTERFACE", remedy: /subnet/ });
  }
  const remembered = { link: "eth0", host: "172.18.0.3" };
  assert.equal(await addressOf(twoLinks, [byIpv4], "auto", remembered), "172.18.0.3");
  assert.equal(await addressOf({ ...twoLinks, eth0: link("169.254.8.2/22") }, []), "10.0.1.5");
});

test("peers that have only IPv6 choose that family, and the subnet in it", async () => {
  for (const setting of ["auto", "eth0"]) {
    assert.equal(await addressOf(dualStack, [byIpv6], setting), "fd00::5");
    assert.equal(await addressOf(dualStack, [byIpv6, byIpv4], setting), "10.0.1.5");
  }
});

test("a node follows names that are published late, until it has a peer in its usual family", async () => {
  const { later } = await start(dualStack, []);
  assert.equal(await later([byIpv6], { isAlone: true }), "fd00::5");
  assert.equal(await later([], { isAlone: false }), "fd00::5");
  assert.equal(await later([byIpv6, byIpv4], { isAlone: false }), "10.0.1.5");
  assert.equal(await later([byIpv6], { isAlone: false }), "10.0.1.5");
});

test("a subnet names an interface", async () => {
  assert.equal(await addressOf(twoLinks, [], "10.0.0.0/8"), "10.0.1.5");
  assert.equal(await addressOf(dualStack, [], "FD00::/16"), "fd00::5");
  await assert.rejects(start(twoLinks, [], "10.0.2.0/24"), { code: "E_INTERFACE" });
  await assert.rejects(start(twoLinks, [], "10.0.1.0/33"), { code: "E_CONFIG_VALUE" });
});

test("a node stays with a peer that comes up just after other routes were found", async () => {
  for (const [interfaces, other] of [
    [dualStack, byIpv6],
    [twoLinks, { host: "192.0.2.1", source: "172.18.0.3" }],
  ] as const) {
    const { step } = await start(interfaces, [byIpv4]);
    await step([other], { isAlone: true });
    assert.equal(await step([byIpv4], { isAlone: false }), "10.0.1.5");
  }
});

test("neither a route nor a subnet leads to an address that hosts share", async () => {
  const floating = { eth0: link("10.0.1.5/24", "192.0.2.9/32") };
  for (const host of ["192.0.2.9", "198.51.100.1"]) {
    assert.equal(await addressOf(floating, [{ host, source: "192.0.2.9" }]), "10.0.1.5");
  }
  const ofIpv6 = { eth0: link("fd01::9/128", "fd00::5/64") };
  assert.equal(await addressOf(ofIpv6, [{ ...byIpv6, source: "fd01::9" }]), "fd00::5");
  const lo = link("10.0.1.100/32").map((each) => ({ ...each, internal: true }));
  assert.equal(await addressOf({ lo, ...twoLinks }, [], "10.0.1.0/24"), "10.0.1.5");
});

/** Replaces the resolver and the kernel of a host with `dualStack`, and records the lookups. */
function resolving(t: TestContext, hosts: Record<string, string[]>, lookupMs = 0) {
  const asked: string[] = [];
  t.mock.method(performance, "now", () => asked.length * lookupMs);
  t.mock.method(dns, "lookup", async (name: string, { family }: { family: number }) => {
    asked.push(`${name} ${family}`);
    const found = hosts[name]?.filter((host) => family !== (host.includes(":") ? 4 : 6));
    return (found ?? []).map((address) => ({ address }));
  });
  t.mock.method(dgram, "createSocket", (type: string) => {
    const socket = new EventEmitter();
    return Object.assign(socket, {
      connect: () => setImmediate(() => socket.emit("connect")),
      address: () => ({ address: (type === "udp4" ? byIpv4 : byIpv6).source }),
      [Symbol.asyncDispose]: async () => {},
    });
  });
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  });
  return asked;
}

test("peers that have IPv4 cost no lookups of IPv6", async (t) => {
  const asked = resolving(t, { a: [byIpv4.host, byIpv6.host] });
  await routesTo(["a", "b"]);
  assert.deepEqual(asked, ["a 4", "b 4"]);
});

test("routes queue no lookups at a slow resolver", async (t) => {
  const asked = resolving(t, {}, limits.routeLookMs);
  await routesTo([..."abcdefghijklmnop"]);
  assert.equal(asked.length, 1);
});

test("a host's own lines in /etc/hosts do not choose IPv6", async (t) => {
  resolving(t, { own: ["127.0.1.1", "fd00::5"], other: [byIpv6.host], all: ["fd00::5"] });
  assert.equal(await addressOf(dualStack, await routesTo(["own", "unknown"])), "10.0.1.5");
  assert.equal(await addressOf(dualStack, await routesTo(["own", "other"])), "fd00::5");
  assert.equal(await addressOf(dualStack, await routesTo(["all"])), "fd00::5");
});

test("a node remembers one of several networks only when it has met a peer there", async (t) => {
  t.mock.method(os, "networkInterfaces", () => twoLinks);
  resolving(t, {});
  const flags = { "gossip.interface": "auto" };
  const { configuration } = loadConfiguration({ environment: {}, flags });
  const memory = await NetworkMemory.read(configuration, undefined, undefined);
  const driver = { transport: { address: "10.0.1.5:1" } } as Driver;
  memory.start({ node: "a", port: 1, driver, holdsLock: () => false });
  assert.equal(memory.preference, undefined);
  memory.met();
  assert.deepEqual(memory.preference, { link: "eth1", host: "10.0.1.5" });
});
