import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { KeyChain } from "../../../src/backing/key-chain.ts";
import { KeyNames } from "../../../src/backing/record-seal.ts";
import { deltaCodec } from "../../../src/wire/delta-codec.ts";
import { inCheckout } from "../../support/checkout.ts";
import { testKey } from "../../support/generators/test-keys.ts";

/** The record was sealed under key 2 of the tests, which key 3 has replaced. Never change this file. */
const golden = JSON.parse(readFileSync(inCheckout("test/unit/backing/format-1.json"), "utf8"));
const value = Buffer.from(golden.value, "hex");
const fields = Object.fromEntries(
  Object.entries<string>(golden.fields).map(([name, hex]) => [name, Buffer.from(hex, "hex")]),
);

function chainOf(use: number, open: number[] = [], olderCount = 0): KeyChain {
  return new KeyChain({ use: testKey(use), open: open.map((n) => testKey(n)), olderCount });
}

test("format 1 keeps its key names, and decrypts with only the newest key", () => {
  const names = new KeyNames("shop", testKey(1));
  assert.deepEqual(
    [names.meta, names.identity, names.owner("ada"), names.record(golden.record.id)],
    [golden.meta, golden.identity, golden.owner, golden.key],
  );
  const chain = chainOf(3);
  assert.equal(chain.opener.open(golden.key, value), "foreign");
  assert.deepEqual(chain.exchange(fields), {});
  const content = chain.opener.open(golden.key, value);
  assert(typeof content !== "string");
  assert.deepEqual(deltaCodec.decode(content), [golden.record]);
});

test("a value does not decrypt under another name, or in a later format", () => {
  const { opener } = chainOf(2);
  assert.equal(opener.open(golden.owner, value), "damaged");
  assert.equal(
    opener.open(golden.key, Buffer.concat([Buffer.of(2), value.subarray(1)])),
    "foreign",
  );
});

test("a key never reveals its successor", () => {
  assert.deepEqual(chainOf(2, [3]).exchange({}), {});
  // A node that is late in the rotation learns nothing from the fields of the others.
  assert.deepEqual(chainOf(2, [3]).exchange(fields), {});
});

test("records still decrypt after two key rotations", () => {
  const later = { ...fields, ...chainOf(4, [3], 1).exchange({}) };
  const chain = chainOf(4);
  chain.exchange(later);
  assert(Buffer.isBuffer(chain.opener.open(golden.key, value)));
});
