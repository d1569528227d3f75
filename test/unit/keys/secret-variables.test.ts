import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfiguration } from "../../../src/configuration/configuration.ts";
import { redisPortOf } from "../../../src/daemon/local-sockets.ts";
import { NodeKeys } from "../../../src/daemon/node-keys.ts";
import { checkBacking } from "../../../src/daemon/storage/backing-link.ts";
import { addKey, newKeyFile } from "../../../src/keys/key-file-edit.ts";
import { parseKeyFile } from "../../../src/keys/key-file-text.ts";

const { text } = addKey(newKeyFile().text, "key");
const hex = /[0-9a-f]{32}/;
const load = (environment: Record<string, string>) => loadConfiguration({ environment, flags: {} });
const keysOf = (value: string) =>
  NodeKeys.of(load({ SESSIONCAST_GOSSIP_KEY: value }).configuration.gossip);

test("a variable gives the keys of a file, whatever has become of its line breaks", () => {
  for (const end of ["\n", "\r\n", "\\n", " ", ""]) {
    const value = `${text}# open ${"a".repeat(64)}\n`.replaceAll("\n", end);
    assert.deepEqual(keysOf(value)?.material, parseKeyFile(text, "key"));
  }
  assert.throws(() => keysOf(text)?.reload(), { remedy: /^Restart/ });
});

test("passwords come from variables, and the list of settings shows no secret", () => {
  const [local, backing] = ["a".repeat(32), "b".repeat(32)];
  const { configuration, entries } = load({
    SESSIONCAST_GOSSIP_KEY: text,
    SESSIONCAST_LOCAL_REDIS_PORT: "6379",
    SESSIONCAST_LOCAL_REDIS_PASSWORD: `${local}\n`,
    SESSIONCAST_BACKING_URL: "redis://localhost",
    SESSIONCAST_BACKING_PASSWORD: backing,
  });
  assert.equal(redisPortOf(configuration.local)?.password, local);
  assert.equal(checkBacking(configuration).password, backing);
  assert.doesNotMatch(JSON.stringify(entries), hex);
  assert.throws(() => redisPortOf({ ...configuration.local, redisPassword: "short" }), /fewer/);
});

test("an error about a damaged or misplaced key names the variable, and not the key", () => {
  for (const mistake of [
    () => keysOf(text.slice(0, -9)),
    () => load({ SESSIONCAST_GOSSIP_KEY_FILE: text.replaceAll("\n", " ") }),
    () => load({ SESSIONCAST_GOSSIP_KEY: text, SESSIONCAST_GOSSIP_KEY_FILE: "/key" }),
    () => loadConfiguration({ environment: {}, flags: { "gossip.key": text } }),
  ]) {
    assert.throws(
      mistake,
      ({ message }: Error) => /_GOSSIP_KEY\b/.test(message) && !hex.test(message),
    );
  }
});

test("a refused URL shows none of its passwords", () => {
  for (const rest of ["ada:hunter2@a/main", "a/main?sentinelPassword=hunter2&db=1"]) {
    const environment = { SESSIONCAST_BACKING_URL: `redis+sentinel://${rest}` };
    const isMasked = ({ message }: Error) => message.includes("***") && !/hunter2/.test(message);
    assert.throws(() => loadConfiguration({ environment, flags: {} }), isMasked);
  }
});
