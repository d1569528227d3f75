import assert from "node:assert/strict";
import type { NetworkInterfaceInfo } from "node:os";
import { test } from "node:test";
import { Origins } from "../../../src/net/origins.ts";

function address(cidr: string, internal = false): NetworkInterfaceInfo {
  const [host = ""] = cidr.split("/");
  const common = { address: host, cidr, internal, netmask: "", mac: "00:00:00:00:00:00" };
  return host.includes(":")
    ? { ...common, family: "IPv6", scopeid: 0 }
    : { ...common, family: "IPv4" };
}

const interfaces = {
  lo: [address("127.0.0.1/8", true), address("::1/128", true)],
  eth0: [address("10.0.0.5/24"), address("fd00:1::5/64"), address("fe80::5/64")],
  "eth0:1": [address("10.0.1.5/24")],
  vpn: [address("10.0.0.0/8"), address("fd00:2::5/64"), address("fe80::6/64")],
};
const loopback = { name: "lo", address: "127.0.0.1", loopback: true };
const eth0 = { name: "eth0", address: "10.0.0.5", loopback: false };

const heard = (origins: Origins, hosts: readonly string[]) =>
  hosts.filter((host) => origins.hears(host.includes(":") ? `[${host}]:1` : `${host}:1`));

test("a node on loopback hears only its own host, on any of its addresses", () => {
  const own = ["127.0.0.1", "127.0.0.9", "::1", "10.0.0.5", "fe80::5%eth0"];
  const origins = new Origins(loopback, interfaces, 1);
  assert.deepEqual(heard(origins, [...own, "10.0.0.6", "192.0.2.1", "fd00:1::6"]), own);
  assert.equal(origins.reaches("10.0.0.6:1"), false);
  assert.equal(origins.reaches("127.0.0.1:1"), true);
});

test("with a TTL of 0 nothing leaves the machine, whatever its interface", () => {
  const origins = new Origins(eth0, interfaces, 0);
  for (const host of ["10.0.0.6", "192.0.2.1"]) assert.equal(origins.reaches(`${host}:1`), false);
  assert.equal(origins.reaches("10.0.0.5:1"), true);
  assert.deepEqual(heard(origins, ["127.0.0.1", "10.0.0.6"]), ["127.0.0.1"]);
});

test("a node ignores multicast from the other networks of its host", () => {
  const near = ["10.0.0.6", "10.0.1.6", "fd00:1::6", "fe80::9%eth0", "127.0.0.1"];
  const unknown = ["192.0.2.1", "fd00:3::1"];
  const elsewhere = ["10.9.0.1", "fd00:2::6", "fe80::9%vpn"];
  const origins = new Origins(eth0, interfaces, 1);
  assert.deepEqual(heard(origins, [...near, ...unknown, ...elsewhere]), [...near, ...unknown]);
  for (const host of elsewhere) assert.equal(origins.reaches(`[${host}]:1`), true, "by unicast");
});

test("with a TTL above 1, multicast is accepted from any address", () => {
  const origins = new Origins(eth0, interfaces, 2);
  assert.deepEqual(heard(origins, ["10.9.0.1", "fd00:2::6"]), ["10.9.0.1", "fd00:2::6"]);
});
