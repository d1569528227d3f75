/** Scripts on real sidecars, with Lua and without. */
import { strict as assert } from "node:assert";
import { cpSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inCheckout, ownCheckout } from "../../support/checkout.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";

const manifest: Record<"dependencies" | "peerDependencies", Record<string, string>> = JSON.parse(
  readFileSync(inCheckout("package.json"), "utf8"),
);
const luaPackage = `wasmoon@${manifest.peerDependencies.wasmoon}`;

test("scripts on two nodes are atomic on all their keys", async (t) => {
  const site = await RedisSite.start(2);
  t.after(() => site.close());
  const count = `local n = (redis.call('get', KEYS[2]) or 0) + 1
    redis.call('set', KEYS[2], n) redis.call('set', KEYS[1], n) return n`;
  // Only the second key is common to the clients.
  const counts = [0, 1, 0, 1].map(async (node, index) => {
    const client = await site.connect(node);
    const ended = client.ended().then(() => undefined);
    const seen: number[] = [];
    while (seen.length < 25) {
      const asked = client.ask("EVAL", count, "2", `last:${index}`, "count");
      const reply = await Promise.race([asked, ended]);
      assert(reply !== undefined, "the sidecar keeps the connection");
      seen.push(Number(String(reply).slice(1)));
    }
    return seen;
  });
  const all = (await Promise.all(counts)).flat().sort((one, other) => one - other);
  const expected = Array.from({ length: 100 }, (_, index) => index + 1);
  assert.deepEqual(all, expected);
});

test("without the Lua package, known scripts run, and others name the package to install", async (t) => {
  const site = await RedisSite.start(0);
  t.after(() => site.close());
  const copy = join(site.cluster.directory, "installed");
  const link = (name: string) =>
    symlinkSync(join(ownCheckout, "node_modules", name), join(copy, "node_modules", name));
  for (const part of ["bin", "dist/cjs", "dist/programs", "package.json"]) {
    const filter = (path: string) => !/\.(?:map|d\.ts)$/.test(path);
    cpSync(inCheckout(part), join(copy, part), { recursive: true, filter });
  }
  mkdirSync(join(copy, "node_modules"));
  Object.keys(manifest.dependencies).forEach(link);
  const node = site.cluster.add("node-0", { SESSIONCAST_LOCAL_REDIS_SOCKET: site.socketOf(0) });
  node.bin = join(copy, "bin/sessioncast.js");
  await node.start();
  const client = await site.connect(0);
  const release = "c3f8721cbb97f72bc19e972846bd7aaf91901658";
  assert.equal(await client.ask("SET", "lock", "ada"), "+OK");
  assert.equal(await client.ask("EVALSHA", release, "1", "lock", "ada"), ":1");
  for (const command of [
    ["EVAL", "return 1", "0"],
    ["SCRIPT", "LOAD", "return 1"],
  ]) {
    const reply = String(await client.ask(...command));
    assert(reply.startsWith("-ERR") && reply.includes(`npm install ${luaPackage}`), reply);
  }
  link("wasmoon");
  assert.equal(await client.ask("EVAL", "return 1", "0"), ":1", "no restart is needed");
});

test("the image and the manual install the version of Lua that the sidecar accepts", () => {
  for (const file of ["config/Dockerfile", "config/manual/reference/redis-commands.md"]) {
    const named = readFileSync(inCheckout(file), "utf8").match(/wasmoon@[\d.]*\d/g);
    assert.deepEqual(new Set(named), new Set([luaPackage]), file);
  }
});
