import assert from "node:assert/strict";
import { BlockList } from "node:net";
import { test } from "node:test";
import { isInSubnet } from "../../../src/net/subnet.ts";
import { fc, tries } from "../../support/generators/seeded-fast-check.ts";

test("a subnet has the addresses of its own family that share its prefix", () => {
  for (const [host, subnet, isIn] of [
    ["10.0.1.255", "10.0.1.7/24", true],
    ["10.0.2.0", "10.0.1.7/24", false],
    ["10.0.2.0", "0.0.0.0/0", true],
    ["fd00::1:2", "FD00:0::1/64", true],
    ["fd00:0:0:1::2", "fd00::1/64", false],
    ["::ffff:10.0.1.1", "10.0.1.0/24", false],
    ["10.0.1.1", "::/0", false],
    ["10.0.1.1", "10.0.1.1/33", false],
    ["10.0.1.1", "10.0.1.1", false],
    ["10.0.1.1", "10.0.1.1/", false],
    ["10.0.1.1", "10.0.1.256/8", false],
    ["10.0.1.1", "10.0.1/8", false],
    ["10.0.1.1", "10.0.01.0/8", false],
    ["fd00::1", "fd00::1::2/16", false],
    ["fe80::1%eth0", "fe80::2/64", true],
    ["app-1", "eth0/24", false],
  ] as const) {
    assert.equal(isInSubnet(host, subnet), isIn, `${host} in ${subnet}`);
  }
});

test("Node's BlockList finds the same addresses in a subnet, at every length [slow]", async () => {
  const families = [
    ["ipv4", 32, fc.ipV4()],
    ["ipv6", 128, fc.ipV6()],
  ] as const;
  for (const [family, bitsMax, addresses] of families) {
    const law = fc.property(addresses, addresses, (base, other) => {
      // Random addresses differ in their first bits, so one host differs only near its end.
      const near = base.replace(/\w$/, "0");
      for (let length = 0; length <= bitsMax; length++) {
        const list = new BlockList();
        list.addSubnet(base, length, family);
        for (const host of [base, near, other]) {
          const subnet = `${base}/${length}`;
          assert.equal(isInSubnet(host, subnet), list.check(host, family), `${host} in ${subnet}`);
        }
      }
    });
    await fc.assert(law, tries(200));
  }
});
