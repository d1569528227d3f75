import assert from "node:assert/strict";
import type { NetworkInterfaceInfo } from "node:os";
import { test } from "node:test";
import { OperatorError } from "../../../src/base/operator-error.ts";
import { familyOf } from "../../../src/daemon/uplink.ts";
import {
  chooseInterface,
  type Family,
  followInterface,
  preferring,
} from "../../../src/net/interface-choice.ts";

function v4(address: string, internal = false): NetworkInterfaceInfo {
  const mac = "00:00:00:00:00:00";
  return { address, internal, family: "IPv4", netmask: "255.0.0.0", mac, cidr: null };
}

function v6(address: string, internal = false): NetworkInterfaceInfo {
  const mac = "00:00:00:00:00:00";
  return { address, internal, family: "IPv6", netmask: "::", mac, cidr: null, scopeid: 0 };
}

const lo = [v4("127.0.0.1", true), v6("::1", true)];
const eth0 = [v6("fe80::1"), v4("10.0.0.5")];
const eth1 = [v4("192.168.1.5")];

function refusalOf(
  setting: string,
  interfaces: Parameters<typeof chooseInterface>[1],
  family: Family = "IPv4",
) {
  try {
    chooseInterface(setting, interfaces, family);
  } catch (error) {
    assert(error instanceof OperatorError);
    return error;
  }
  return assert.fail("was not refused");
}

test("auto takes the only interface that is not the loopback one", () => {
  const chosen = chooseInterface("auto", { lo, eth0 });
  assert.deepEqual(chosen, { name: "eth0", address: "10.0.0.5", loopback: false });
});

test("auto does not guess between several interfaces, and lists them", () => {
  const error = refusalOf("auto", { lo, eth0, eth1 });
  assert.equal(error.code, "E_INTERFACE");
  assert.match(error.fact, /2 of .*eth0 \(10\.0\.0\.5\).*eth1 \(192\.168\.1\.5\)/);
  assert.match(error.remedy, /gossip\.interface/);
});

test("auto keeps the host's own address when a floating one is added", () => {
  const floating = v4("10.0.0.2");
  for (const added of [
    { eth0: [...eth0, floating] },
    { eth0: [v4("169.254.7.7"), ...eth0] },
    { "eth0:1": [floating] },
    { "vrrp.51": [floating] },
  ]) {
    assert.equal(chooseInterface("auto", { lo, eth0, ...added }).address, "10.0.0.5");
  }
  const newestFirst = [v6("fd00::50"), v6("fd00::2"), v6("fe80::2")];
  assert.equal(chooseInterface("auto", { lo, eth0: newestFirst }, "IPv6").address, "fd00::2");
});

test("auto passes over the networks of containers and guests, unless there is no other", () => {
  for (const name of ["docker0", "br-0123456789ab", "podman1", "virbr0", "cni0", "veth1a2b3c"]) {
    const added = { [name]: [v4("172.17.0.1"), v6("fe80::7")] };
    assert.equal(chooseInterface("auto", { lo, ...added, eth0 }).name, "eth0");
    assert.equal(chooseInterface("auto", { lo, ...added, eth0 }, "IPv6").name, "eth0");
    assert.equal(chooseInterface("auto", { lo, ...added }).name, name);
    const gossip = { mode: "unicast", group: "", interface: "auto", peers: [] } as const;
    assert.equal(familyOf(gossip, { lo, ...added, eth0: [v6("fd00::2")] }), "IPv6");
  }
  assert.match(refusalOf("auto", { lo, eth0, br0: eth1 }).fact, /2 of /);
});

test("auto does not fall back to the loopback interface", () => {
  for (const interfaces of [{ lo }, {}, { lo, eth0: [v6("fe80::1")] }]) {
    assert.match(refusalOf("auto", interfaces).fact, /0 of /);
  }
});

test("loopback is the loopback interface, whatever it is called", () => {
  const chosen = chooseInterface("loopback", { eth0, lo0: lo });
  assert.deepEqual(chosen, { name: "lo0", address: "127.0.0.1", loopback: true });
});

test("an extra address on the loopback interface does not count as loopback", () => {
  const interfaces = { lo: [v4("10.0.0.7", true), v4("127.0.0.1", true)], eth0 };
  const own = { name: "lo", address: "127.0.0.1", loopback: true };
  for (const setting of ["loopback", "lo", "127.0.0.1"]) {
    assert.deepEqual(chooseInterface(setting, interfaces), own);
  }
  const shared = { name: "lo", address: "10.0.0.7", loopback: false };
  assert.deepEqual(chooseInterface("10.0.0.7", interfaces), shared);
  assert.equal(chooseInterface("auto", interfaces).name, "eth0");
});

test("loopback works on a host that does not list it", () => {
  assert.equal(chooseInterface("loopback", { eth0 }).address, "127.0.0.1");
});

test("an interface is chosen by its name or by its address", () => {
  const interfaces = { lo, eth0, eth1 };
  const expected = { name: "eth1", address: "192.168.1.5", loopback: false };
  assert.deepEqual(chooseInterface("eth1", interfaces), expected);
  assert.deepEqual(chooseInterface("192.168.1.5", interfaces), expected);
  assert.equal(chooseInterface("127.0.0.1", interfaces).loopback, true);
});

test("the error for an unknown name or address lists the available ones", () => {
  for (const setting of ["eth9", "10.0.0.9", "fe80::1", ""]) {
    const error = refusalOf(setting, { lo, eth0 });
    assert.equal(error.code, "E_INTERFACE");
    assert.match(error.fact, /lo \(127\.0\.0\.1\), eth0 \(10\.0\.0\.5\)/);
  }
});

test("IPv6 prefers a routable address, and a link-local one carries its zone", () => {
  const eth2 = [v6("fe80::2"), v6("fd00::2")];
  assert.equal(chooseInterface("auto", { lo, eth2 }, "IPv6").address, "fd00::2");
  assert.equal(chooseInterface("eth2", { lo, eth2 }, "IPv6").address, "fd00::2");
  assert.equal(chooseInterface("auto", { lo, eth0 }, "IPv6").address, "fe80::1%eth0");
  for (const setting of ["fe80::2", "FE80::0002%eth2"]) {
    assert.equal(chooseInterface(setting, { lo, eth2 }, "IPv6").address, "fe80::2%eth2");
  }
  assert.match(refusalOf("auto", { lo, eth0, eth2 }, "IPv6").fact, /2 of /);
});

test("over IPv6 the loopback interface has its own address", () => {
  const expected = { name: "lo", address: "::1", loopback: true };
  assert.deepEqual(chooseInterface("loopback", { eth0, lo }, "IPv6"), expected);
  assert.deepEqual(chooseInterface("0::1", { eth0, lo }, "IPv6"), expected);
  assert.deepEqual(chooseInterface("loopback", {}, "IPv6"), expected);
});

test("unicast uses IPv6 only if there is no usable IPv4 address", () => {
  const gossip = { mode: "unicast", group: "239.1.1.1", interface: "auto", peers: [] } as const;
  const pod = { lo, eth0: [v6("fe80::1"), v6("fd00::1")] };
  assert.equal(familyOf(gossip, pod), "IPv6");
  assert.equal(familyOf(gossip, { ...pod, v4if0: [v4("169.254.172.2")] }), "IPv6");
  assert.equal(familyOf({ ...gossip, interface: "eth0" }, { ...pod, eth1 }), "IPv6");
  assert.equal(familyOf(gossip, { ...pod, eth1 }), "IPv4");
  assert.equal(familyOf(gossip, { lo, eth0: [v6("fe80::1")] }), "IPv4");
  assert.equal(familyOf({ ...gossip, interface: "loopback" }, pod), "IPv4");
  assert.equal(familyOf({ ...gossip, peers: ["10.0.0.2:1"] }, pod), "IPv4");
});

test("a running node replaces a link-local address with a better one, unless it is configured", () => {
  const used = { name: "eth0", address: "fe80::1%eth0", loopback: false };
  const follow = (setting: string, other: string) =>
    followInterface(used, setting, { eth0: [v6(other), ...eth0], eth1: [v6("fd01::1")] }, "IPv6");
  for (const setting of ["auto", "eth0"]) {
    assert.equal(follow(setting, "fd00::5").address, "fd00::5");
    assert.deepEqual(follow(setting, "fe80::2"), used);
  }
  for (const setting of ["fe80::1", "fe80::1%eth0"])
    assert.deepEqual(follow(setting, "fd00::5"), used);
});

test("auto does not strand a node on Docker's bridge when its network is away for a while", () => {
  const away = { lo, docker0: [v4("172.17.0.1")] };
  const own = chooseInterface("auto", { ...away, eth0 });
  assert.throws(() => followInterface(own, "auto", away, "IPv4"), { code: "E_INTERFACE" });
  const bridge = chooseInterface("auto", away);
  assert.deepEqual(followInterface(bridge, "auto", { ...away, eth0 }, "IPv4"), own);
  assert.deepEqual(followInterface(bridge, "auto", away, "IPv4"), bridge);
  assert.deepEqual(followInterface(bridge, "docker0", { ...away, eth0 }, "IPv4"), bridge);
});

test("auto keeps to the preferred interface while that is a network of its family", () => {
  const tailscale0 = [v4("100.64.0.1")];
  const choice = (link: string, host: string, all: Parameters<typeof preferring>[1]) =>
    chooseInterface("auto", preferring({ link, host }, all)).name;
  assert.equal(choice("eth0", "10.0.0.9", { lo, tailscale0, eth0, eth1 }), "eth0");
  assert.equal(choice("eth0", "10.0.0.5", { lo, eth0: [v6("fe80::1")], br0: eth0 }), "br0");
  assert.equal(choice("docker0", "192.168.1.5", { lo, docker0: eth1, eth0 }), "eth0");
  assert.equal(choice("lo", "127.0.0.1", { lo, eth0 }), "eth0");
  assert.throws(() => choice("eth9", "10.0.0.5", { lo, eth0, eth1 }), { code: "E_INTERFACE" });
  const gossip = { mode: "unicast", group: "", interface: "auto", peers: [] } as const;
  const all = { lo, tailscale0, eth0: [v6("fd00::2")] };
  assert.equal(familyOf(gossip, preferring({ link: "eth0", host: "fd00::2" }, all)), "IPv6");
});

test("auto takes a guest's own veth0 or vnet0 for a network, but not the host's end of it", () => {
  for (const name of ["veth0", "vnet0"]) {
    assert.equal(chooseInterface("auto", { lo, [name]: eth0, eth1: [v6("fe80::2")] }).name, name);
    assert.match(refusalOf("auto", { lo, [name]: eth0, tun0: eth1 }).fact, /2 of /);
    const host = { lo, [name]: [v6("fe80::7")], eth0: [v6("fd00::2")] };
    assert.equal(chooseInterface("auto", host, "IPv6").name, "eth0");
  }
});
