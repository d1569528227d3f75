/**
 * The bytes of the protocol, frozen. A change that makes one of these tests fail is a change of
 * the protocol: it needs a new version, not new vectors.
 */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Tag } from "../../src/protocol/frames.ts";
import { limits as protocolLimits } from "../../src/protocol/limits.ts";
import { hashComponent, hashId } from "../../src/session/fingerprint.ts";
import { limits as sessionLimits } from "../../src/session/limits.ts";
import { copyOf } from "../../src/session/record.ts";
import { deltaCodec } from "../../src/wire/delta-codec.ts";
import { clusterIdentity, Keyring } from "../../src/wire/keyring.ts";
import {
  deltaFromJson,
  deltaToJson,
  frameFromJson,
  frameToJson,
  hashHex,
  readVectors,
} from "../support/golden-form.ts";
import { TestCodec } from "../support/replica/test-codec.ts";

const limits = { ...protocolLimits, ...sessionLimits };

const vectors = readVectors();

for (const { name, secret, checkKey: check, ...identity } of vectors.clusters) {
  const sealed = secret === null ? undefined : Buffer.from(secret, "hex");
  test(`the ${sealed ? "sealed" : "open"} cluster "${name}" has its tag and hash key`, () => {
    const checkKey = check === null ? undefined : Buffer.from(check, "hex");
    assert.deepEqual(clusterIdentity(name, sealed), { name, ...identity, checkKey });
  });
}

for (const { key, id, idHash, component, name, time, tag, hash } of vectors.hashes) {
  test(`the hash of ${component} "${name}" of "${id}" at ${time}/${tag} is ${hash}`, () => {
    const hashed = hashId(key, id);
    assert.equal(hashHex(hashed), idHash);
    assert.equal(hashHex(hashComponent(hashed, component, name, { time, tag })), hash);
  });
}

for (const { name, deltas, hex } of vectors.blocks) {
  test(`block "${name}" encodes to its golden bytes`, () => {
    const packer = deltaCodec.packer();
    for (const delta of deltas) packer.add(deltaFromJson(delta), Number.POSITIVE_INFINITY);
    assert.equal(Buffer.from(packer.take()).toString("hex"), hex);
  });

  test(`the golden bytes of block "${name}" decode to its deltas`, () => {
    const read = deltaCodec.decode(Buffer.from(hex, "hex"));
    assert.deepEqual(read?.map(deltaToJson), deltas);
  });
}

test("a difference encodes to its golden bytes, and decodes from them", () => {
  const stamp = { time: 1_000, tag: 7 };
  const valued = (middle: string) => [
    { name: "v", stamp, value: "a".repeat(40) + middle + "b".repeat(58) },
  ];
  const hex =
    "000000000040 01 e807 00000007 0000000100000002 37171a77 010176 08 000036 025859023a 00 ff".replaceAll(
      " ",
      "",
    );
  const table = deltaCodec.differences.table();
  table.add(0, { names: ["v"], version: { high: 1, low: 2 } }, valued("--"), valued("XY"));
  assert.equal(Buffer.from(table.join(Buffer.of(255))).toString("hex"), hex);
  const read = deltaCodec.differences.split(Buffer.from(hex, "hex"))?.differences.get(0);
  assert.deepEqual(
    read && deltaCodec.differences.rebuild(valued("--"), read)?.map(copyOf),
    valued("XY"),
  );
});

for (const { name, cluster, boot, counter, clock, frames, hex } of vectors.datagrams) {
  test(`datagram "${name}" encodes to its golden bytes`, () => {
    const codec = new TestCodec(boot, clusterIdentity(cluster));
    const written = frames.map(frameFromJson);
    for (let before = 1; before < counter; before++) codec.encode(written, clock);
    assert.equal(codec.encode(written, clock).toString("hex"), hex);
  });

  test(`the golden bytes of datagram "${name}" decode to its frames`, () => {
    const codec = new TestCodec("f".repeat(24), clusterIdentity(cluster));
    const bytes = Buffer.from(hex, "hex");
    const opened = codec.decode(bytes, 0);
    assert(opened.ok);
    const { datagram } = opened;
    assert.deepEqual([datagram.boot, datagram.counter, datagram.clock], [boot, counter, clock]);
    assert.deepEqual(datagram.frames.map(frameToJson), frames);
  });
}

for (const { name, cluster, secret, key, fingerprint, boot, clock, frames, hex } of vectors.seals) {
  const identity = Buffer.from(secret, "hex");
  const material = { identity, use: Buffer.from(key, "hex"), open: [] };
  const ring = new Keyring(material);
  const codecOf = (sender: string) =>
    new TestCodec(sender, clusterIdentity(cluster, identity), ring);

  test(`${name} encrypts to its golden bytes`, () => {
    assert.deepEqual(ring.fingerprints, [fingerprint]);
    assert.equal(codecOf(boot).encode(frames.map(frameFromJson), clock).toString("hex"), hex);
  });

  test(`the golden bytes of ${name} decrypt to its frames`, () => {
    const opened = codecOf("f".repeat(24)).decode(Buffer.from(hex, "hex"), 0);
    assert(opened.ok);
    const { datagram } = opened;
    assert.deepEqual([datagram.boot, datagram.counter, datagram.clock], [boot, 1, clock]);
    assert.deepEqual(datagram.frames.map(frameToJson), frames);
  });
}

test("the specification states every limit that nodes agree on, with its value", () => {
  const page = readFileSync(join(process.cwd(), "src", "protocol", "PROTOCOL.md"), "utf8");
  let compared = 0;
  for (const [, names = "", values = ""] of page.matchAll(/\| (`[^|]+`) \| ([\d ,.]+) (?=\|)/g)) {
    const named = [...names.matchAll(/`(\w+)`/g)].map(([, name = ""]) => name);
    const stated = values.split(/,/).map((value) => Number(value.replaceAll(" ", "")));
    if (!named.every((name) => name in limits)) continue;
    const actual = named.flatMap((name) => limits[name as keyof typeof limits]);
    assert.deepEqual(stated, actual, names);
    compared += named.length;
  }
  assert.equal(compared, Object.keys(limits).length);
});

test("every kind of frame has a vector", () => {
  const covered = new Set(vectors.datagrams.flatMap(({ frames }) => frames.map(({ tag }) => tag)));
  for (const [name, tag] of Object.entries(Tag)) assert(covered.has(tag), `no vector of ${name}`);
});

test("frame tags never change", () => {
  assert.deepEqual(Object.entries(Tag), [
    ["heartbeat", 1],
    ["leave", 2],
    ["ping", 3],
    ["ack", 4],
    ["delta", 5],
    ["fragment", 6],
    ["nak", 7],
    ["nakMiss", 8],
    ["digest", 9],
    ["want", 10],
    ["offer", 11],
    ["chunk", 12],
    ["credit", 13],
    ["fetch", 14],
    ["found", 15],
    ["absent", 16],
    ["confirm", 17],
    ["copies", 19],
    ["evicted", 20],
    ["leaves", 21],
    ["suspect", 22],
    ["pingRequest", 23],
    ["vouch", 24],
    ["askMembers", 25],
    ["members", 26],
    ["receipt", 27],
    ["commit", 28],
    ["claim", 29],
    ["consent", 30],
    ["acquire", 31],
    ["grant", 32],
    ["publish", 33],
    ["published", 34],
    ["echoRequest", 35],
    ["echoReply", 36],
    ["report", 37],
    ["missed", 38],
    ["history", 39],
  ]);
});
