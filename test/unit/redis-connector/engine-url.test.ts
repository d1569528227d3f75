import { strict as assert } from "node:assert";
import { test } from "node:test";
import { isUrl, readEngineUrl } from "../../../src/redis-connector/engine-url.ts";
import { slotOf, tagOf } from "../../../src/redis-connector/hash-slot.ts";

const plain = {
  hosts: [{ host: "a", port: 6_379 }],
  ...{ master: undefined, database: undefined, username: undefined, password: undefined },
  ...{ sentinelUsername: undefined, sentinelPassword: undefined },
  hasTls: false,
};
const sentinels = { hosts: [{ host: "a", port: 26_379 }], master: "main" };

test("URLs are parsed as people paste them", () => {
  const cases = {
    ' "redis://a/"\n': {},
    "valkey://me:pw@a": { username: "me", password: "pw" },
    "redis://:50%hunter@a": { password: "50%hunter" },
    "redis://:a%2Fb@a": { password: "a/b" },
    "redis://me@example.com:p@s/s#w?d@a/2": {
      ...{ username: "me@example.com", password: "p@s/s#w?d", database: 2 },
    },
    "redis://a?db=1&timeout=3": { database: 1 },
    "redis://a/1?database=1": { database: 1 },
    "redis://a?ssl=True&password=pw": { hasTls: true, password: "pw" },
    "Valkeys://[::1]:1": { hosts: [{ host: "::1", port: 1 }], hasTls: true },
    "redis+sentinel://a/main/2": { ...sentinels, database: 2 },
    "redis-sentinel://a/2#main": { ...sentinels, database: 2 },
    "redis://a?sentinelMasterId=main": sentinels,
  };
  for (const [url, changes] of Object.entries(cases)) {
    assert(isUrl(url), url);
    assert.deepEqual(readEngineUrl(url), { ...plain, ...changes }, url);
  }
});

test("a URL error quotes no part of the URL", () => {
  const cases = {
    "http://me:hunter2@a": /not like redis/,
    "redis://:hunter2@a:0": /host or a port/,
    "redis://:hunter2@a/b": /not a number/,
    "redis://:hunter2@a/1?db=2": /more than one database/,
    "redis+sentinel://:hunter2@a": /no master/,
    "redis://me:hunter2": /host or a port/,
  };
  for (const [url, reason] of Object.entries(cases)) {
    assert.match(String(readEngineUrl(url)), reason, url);
    assert.doesNotMatch(String(readEngineUrl(url)), /hunter2/);
  }
});

test("keys hash to the same slots as in Redis", () => {
  const slots = ["123456789", "foo", "a{foo}{b}", "{}foo"].map(slotOf);
  assert.deepEqual(slots, [12_739, 12_182, 12_182, 9_500]);
  for (const slot of [0, 5_461, 16_383]) assert.equal(slotOf(`a:{${tagOf(slot)}}`), slot);
});
