import assert from "node:assert/strict";
import { test } from "node:test";
import type { ConfigurationKey } from "../../../src/configuration/configuration-schema.ts";
import { environmentName } from "../../../src/configuration/configuration-sources.ts";
import type { SettingValue } from "../../../src/configuration/setting-kinds.ts";
import { fileOf, given } from "../../support/configuration-sources.ts";

/** What is typed, and what is meant: in the file, in a variable and on the command line. */
const typed: readonly (readonly [ConfigurationKey, SettingValue, readonly string[]])[] = [
  ["gossip.port", 21_311, ["21311", " 21311", '"21311"', "21311\r", "“21311”"]],
  ["sessions.bytesMax", 268_435_456, ["256MB", "256 MiB", "256m", "0.25 GB", "262144kb"]],
  ["gossip.rateBytesPerSecondMax", 1_048_576, ["1MB/s", "1024 KiB", "1048576 bytes"]],
  ["sessions.idleMs", 1_800_000, ["30m", "30 min", "0.5h", "1800s", "1800000", "'30m'"]],
  ["gossip.peers", ["a", "b:1"], ["a,b:1", "a, b:1,", "a b:1", '"a","b:1"', '["a", "b:1"]']],
  ["gossip.insecurePlaintext", true, ["true", "TRUE", "yes", "On", "1"]],
  ["local.insecureDirectory", false, ["false", "FALSE", "no", "off", "0"]],
  ["gossip.mode", "unicast", ["Unicast", "UNICAST "]],
  ["log.level", "warn", ["WARN", "warning"]],
  ["cluster", "shop", ['"shop"', "'shop'", "shop\r\n"]],
  ["local.socketMode", "0600", ["0600", '"0600"']],
  ["gossip.faultDropRate", 0.25, ["0.25", '"0.25"']],
];

for (const [key, meant, texts] of typed) {
  test(`${key} is parsed as people write it`, () => {
    for (const text of texts) {
      const expected = { [key]: meant };
      assert.deepEqual(given({ file: fileOf({ [key]: text }) }), expected, text);
      assert.deepEqual(given({ environment: { [environmentName(key)]: text } }), expected, text);
      assert.deepEqual(given({ flags: { [key]: text } }), expected, text);
    }
  });
}

test("a number is accepted as a name or a mode, and comma-separated list items are split", () => {
  const file = fileOf({ cluster: 7, local: { socketMode: 600 }, gossip: { peers: ["a,b", "c"] } });
  const meant = { cluster: "7", "local.socketMode": "600", "gossip.peers": ["a", "b", "c"] };
  assert.deepEqual(given({ file }), meant);
});
