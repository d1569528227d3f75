import assert from "node:assert/strict";
import { test } from "node:test";
import { SeedResolver, systemLookup } from "../../../src/net/seed-resolver.ts";

const own = "10.0.0.9:7";

/** A name server that the test writes, and what a resolver made of it. */
class Names {
  readonly records = new Map<string, readonly string[]>();
  readonly asked: string[] = [];
  readonly failures: string[] = [];

  resolver(): SeedResolver {
    return new SeedResolver({
      portDefault: 7,
      lookup: async (name) => {
        this.asked.push(name);
        const addresses = this.records.get(name);
        if (addresses === undefined) throw new Error(`ENOTFOUND ${name}`);
        return addresses;
      },
      onFailure: (peer, reason) => this.failures.push(`${peer}: ${reason}`),
    });
  }
}

test("a name resolves to all its addresses, and an address to itself", async () => {
  const names = new Names();
  names.records.set("all", ["10.0.0.2", "10.0.0.1"]);
  assert.deepEqual(await names.resolver().resolve("all", own), ["10.0.0.1:7", "10.0.0.2:7"]);
  assert.deepEqual(await names.resolver().resolve("10.0.0.3:9", own), ["10.0.0.3:9"]);
  assert.deepEqual(names.asked, ["all"]);
});

test("a node excludes itself, even if its host name resolves to loopback", async () => {
  const names = new Names();
  names.records.set("self", ["10.0.0.9", "127.0.1.1"]);
  const resolver = names.resolver();
  assert.deepEqual(await resolver.resolve("self", own), []);
  assert.deepEqual(await resolver.resolve("self:8", own), ["10.0.0.9:8", "127.0.1.1:8"]);
  assert.deepEqual(await resolver.resolve("self", "127.0.0.1:7"), ["10.0.0.9:7", "127.0.1.1:7"]);
});

test("a name that fails is reported once, until it has been resolved again", async () => {
  const names = new Names();
  const resolver = names.resolver();
  for (let times = 0; times < 3; times++)
    assert.equal(await resolver.resolve("all", own), undefined);
  assert.deepEqual(names.failures, ["all: ENOTFOUND all"]);
  assert.equal(resolver.counters.failures, 3);
  names.records.set("all", ["10.0.0.1"]);
  await resolver.resolve("all", own);
  names.records.delete("all");
  await resolver.resolve("all", own);
  assert.equal(names.failures.length, 2);
});

test("an address of the other IP family fails without a lookup", async () => {
  const names = new Names();
  const resolver = names.resolver();
  const peers = ["10.0.0.1", "0::1", "[FD00::1]:9"];
  const found = await Promise.all(peers.map((peer) => resolver.resolve(peer, "[fd00::9]:7")));
  assert.deepEqual(found, [undefined, ["[::1]:7"], ["[fd00::1]:9"]]);
  assert.deepEqual(names.failures, ["10.0.0.1: it is IPv4, and the interface is IPv6"]);
  assert.deepEqual(names.asked, []);
});

test("the system resolver finds localhost, and rejects an invalid name", async () => {
  assert.deepEqual(new Set(await systemLookup("localhost", "IPv4")), new Set(["127.0.0.1"]));
  await assert.rejects(systemLookup("nowhere.invalid", "IPv4"));
});
