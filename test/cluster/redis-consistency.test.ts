/** What apps without sticky sessions rely on, through the Redis sockets of sealed sidecars. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { runCommand } from "../support/command-line.ts";
import type { RedisClient } from "../support/redis-client.ts";
import { encodeCommand } from "../support/redis-replies.ts";
import { RedisSite } from "../support/redis-site.ts";
import { eventually, type SidecarProcess } from "../support/sidecar-process.ts";
import { whileInReach } from "../support/stall-watch.ts";

function connectAll(site: RedisSite): Promise<RedisClient[]> {
  return Promise.all(site.nodes.map((_, index) => site.connect(index)));
}

test("three nodes that lose datagrams", async (context) => {
  const site = await RedisSite.sealed(3, { loss: 0.05 });
  context.after(() => site.close());
  const clients = await connectAll(site);
  let turn = 0;
  const onNext = (...command: string[]) => (clients[turn++ % 3] as RedisClient).ask(...command);
  const onAll = async (...command: string[]) =>
    (await Promise.all(clients.map((client) => client.ask(...command)))).sort();

  await context.test("show each request what the one before it saved", (inner) =>
    whileInReach(inner, site, site.nodes, async () => {
      for (let visitor = 0; visitor < 50; visitor++) {
        const id = `sess:${visitor}`;
        for (const cart of ["empty", "full".repeat(3_000)]) {
          await onNext("SET", id, cart, "EX", "600");
          assert.equal(await onNext("GET", id), cart);
        }
        await onNext("DEL", id);
        assert.equal(await onNext("GET", id), null);
      }
    }),
  );

  await context.test("give a lock and a code once, and count everything", (inner) =>
    whileInReach(inner, site, site.nodes, async () => {
      for (let round = 0; round < 30; round++) {
        assert.deepEqual(await onAll("SET", `lock:${round}`, "1", "NX"), ["+OK", null, null]);
        await onNext("SET", `code:${round}`, "ada");
        assert.deepEqual(await onAll("GETDEL", `code:${round}`), ["ada", null, null]);
        assert.deepEqual(await onAll("INCR", `count:${round}`), [":1", ":2", ":3"]);
      }
    }),
  );
});

for (const mode of ["multicast", "unicast"] as const) {
  test(`a thawed node does not answer from what it knew before: ${mode}`, async (context) => {
    const site = await RedisSite.sealed(2, { mode });
    context.after(() => site.close());
    const [awake, frozen] = site.nodes as [SidecarProcess, SidecarProcess];
    const [writer, reader] = (await connectAll(site)) as [RedisClient, RedisClient];
    await writer.ask("SET", "sess:leaver", "in");
    await site.cluster.converged(1);
    frozen.signal("SIGSTOP");
    // These fill its socket, so that it cannot read the next writes before it reads the requests.
    const fillers = Array.from({ length: 600 }, (_, index) => [`${index}`, "x".repeat(8_000)]);
    for (const filler of fillers) writer.write(encodeCommand(["SET", ...filler]));
    for (const _ of fillers) assert.equal(await writer.next(), "+OK");
    await writer.ask("DEL", "sess:leaver");
    await writer.ask("SET", "sess:comer", "in");
    await eventually(async () => (await awake.stats()).peers[0]?.state === "down", "it is down");
    reader.write(encodeCommand(["MGET", "sess:leaver", "sess:comer"]));
    await whileInReach(context, site, [awake], async () => {
      frozen.signal("SIGCONT");
      assert.deepEqual(await reader.next(), { type: "*", items: [null, "in"] });
    });
  });
}

test("a dead peer delays writes once, and doctor shows them as unconfirmed", async (context) => {
  const site = await RedisSite.sealed(2);
  context.after(() => site.close());
  const [survivor, victim] = site.nodes as [SidecarProcess, SidecarProcess];
  const client = await site.connect(0);
  await whileInReach(context, site, [survivor], async () => {
    await victim.kill("SIGKILL");
    assert.equal(await client.ask("SET", "sess:ada", "1"), "+OK");
    const first = (await survivor.stats()).consistency;
    assert.deepEqual([first?.peersLeftOut, first?.unconfirmed], [1, 1]);
    assert.equal(await client.ask("SET", "sess:ada", "2"), "+OK");
    // A write that waits for a silent peer asks it again.
    const second = (await survivor.stats()).consistency;
    assert.deepEqual([second?.peersLeftOut, second?.probes], [1, first?.probes]);
    const { stdout } = await runCommand(["doctor", "--socket", survivor.socket]);
    assert.match(stdout, /answered 2 of 2 writes unconfirmed/);
  });
});

test("WAIT counts the peers that have the writes, also if writes do not wait", async (context) => {
  const settings = { SESSIONCAST_LOCAL_REDIS_CONSISTENCY: "local" };
  const site = await RedisSite.sealed(3, { loss: 0.2, settings });
  context.after(() => site.close());
  const [writer, ...readers] = (await connectAll(site)) as [RedisClient, ...RedisClient[]];
  await whileInReach(context, site, site.nodes, async () => {
    for (let round = 0; round < 20; round++) {
      await writer.ask("SET", "sess:ada", `${round}`);
      assert.equal(await writer.ask("WAIT", "2", "0"), ":2");
      for (const reader of readers) assert.equal(await reader.ask("GET", "sess:ada"), `${round}`);
    }
  });
  await site.nodes[2]?.kill("SIGKILL");
  await writer.ask("SET", "sess:ada", "last");
  assert.equal(await writer.ask("WAIT", "1", "0"), ":1");
  assert.match(String(await writer.ask("WAIT", "2", "50")), /^:[01]$/);
});
