/** What clients of Redis get from nodes that die, have little room, or end all sessions in time. */
import { strict as assert } from "node:assert";
import { connect } from "node:net";
import { test } from "node:test";
import { createClient } from "redis";
import { encodeCommand } from "../../support/redis/redis-replies.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually } from "../../support/until.ts";

test("an app survives the death of either sidecar, and regains its sessions automatically", async (t) => {
  const site = await RedisSite.start(2);
  t.after(() => site.close());
  const [own, other] = site.nodes;
  const client = createClient({ socket: { path: site.socketOf(0), tls: false } });
  await client.on("error", () => {}).connect();
  t.after(() => client.destroy());
  const save = (id: string, user: string) => client.set(id, user, { EX: 1_800 });
  await save("sess:1", "ada");
  await site.cluster.converged();
  await other?.kill("SIGKILL");
  assert.equal(await client.get("sess:1"), "ada");
  assert.equal(await client.get("sess:unknown"), null);
  await save("sess:1", "grace");
  await save("sess:2", "linus");
  assert.equal(await client.get("sess:1"), "grace");
  await other?.start();
  await site.cluster.converged(2);
  await own?.kill("SIGKILL");
  await own?.start();
  assert.deepEqual(await client.mGet(["sess:1", "sess:2"]), ["grace", "linus"]);
});

test("a session ends at its absolute time, though each request extends it", async (t) => {
  const site = await RedisSite.start(2, { SESSIONCAST_SESSIONS_ABSOLUTE_MS: "1000" });
  t.after(() => site.close());
  const [one, two] = [await site.connect(0), await site.connect(1)];
  await one.ask("SET", "sess:1", "ada", "EX", "3600");
  await eventually(async () => {
    await two.ask("EXPIRE", "sess:1", "3600");
    return (await one.ask("EXPIRE", "sess:1", "3600")) === ":0";
  }, "the session ends");
  assert.deepEqual(await site.settled("GET", "sess:1"), [null, null]);
});

test("a crowd of bots does not evict a session in use, and the evictions are reported", async (t) => {
  const site = await RedisSite.start(1, { SESSIONCAST_SESSIONS_BYTES_MAX: "2097152" });
  t.after(() => site.close());
  const [node] = site.nodes;
  const [user, bots] = [await site.connect(0), await site.connect(0)];
  await user.ask("SET", "sess:user", "ada", "EX", "1800");
  for (let crowd = 0; crowd < 100; crowd++) {
    for (let bot = 0; bot < 200; bot++) {
      const empty = '{"cookie":{"originalMaxAge":null,"httpOnly":true,"path":"/"}}';
      bots.write(encodeCommand(["SET", `sess:bot-${crowd}-${bot}`, empty, "EX", "86400"]));
    }
    for (let bot = 0; bot < 200; bot++) assert.equal(await bots.next(), "+OK");
    assert.equal(await user.ask("GET", "sess:user"), "ada", `after crowd ${crowd}`);
  }
  const stats = await node?.stats();
  assert((stats?.store.evicted ?? 0) > 0);
  assert.match(String(stats?.warnings), /were evicted here/);
});

test("a single client that requests more than the buffer holds is paused, and gets every reply", async (t) => {
  const site = await RedisSite.start(1);
  t.after(() => site.close());
  await (await site.connect(0)).ask("SET", "large", "x".repeat(100_000));
  const client = connect(site.socketOf(0));
  t.after(() => client.destroy());
  client.write("GET large\r\n".repeat(400));
  let left = 400 * ("$100000\r\n\r\n".length + 100_000);
  for await (const chunk of client) {
    left -= (chunk as Buffer).length;
    if (left === 0) break;
  }
  assert.equal(left, 0);
});
