/** What apps without sticky sessions rely on, through the Redis sockets of sealed sidecars. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { runCommand } from "../../support/processes/command-line.ts";
import {
  expectInReach,
  isRefusal,
  judgeRounds,
  refusedOr,
} from "../../support/processes/judged-rounds.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { StallWatch } from "../../support/processes/stall-watch.ts";
import type { RedisClient } from "../../support/redis/redis-client.ts";
import { encodeCommand, type RedisReply } from "../../support/redis/redis-replies.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually } from "../../support/until.ts";

function connectAll(site: RedisSite): Promise<RedisClient[]> {
  return Promise.all(site.nodes.map((_, index) => site.connect(index)));
}

/** Watches the nodes until the test ends, and then closes the site. */
function watchAndClose(context: TestContext, site: RedisSite): StallWatch {
  const stalls = new StallWatch(site);
  context.after(() => {
    stalls.close();
    return site.close();
  });
  return stalls;
}

/** Runs a round that needs a site of its own, of which only the first node stays in reach. */
async function onPair(
  mode: "multicast" | "unicast",
  run: (site: RedisSite, stalls: StallWatch) => Promise<void>,
): Promise<void> {
  const site = await RedisSite.sealed(2, { mode });
  const stalls = new StallWatch(site, site.nodes.slice(0, 1));
  try {
    await run(site, stalls);
  } finally {
    stalls.close();
    await site.close();
  }
}

test("three nodes that lose datagrams", async (context) => {
  const site = await RedisSite.sealed(3, { loss: 0.05 });
  const stalls = watchAndClose(context, site);
  const clients = await connectAll(site);
  let turn = 0;
  const onNext = (command: readonly string[], right: RedisReply, ...stale: RedisReply[]) => {
    const client = clients[turn++ % 3] as RedisClient;
    return expectInReach(stalls, () => client.ask(...command), right, refusedOr(...stale));
  };
  // A node that has missed the commands of the others answers as if it came earlier.
  const onAll = (command: readonly string[], right: readonly RedisReply[]) => {
    const ask = async () => (await Promise.all(clients.map((each) => each.ask(...command)))).sort();
    return expectInReach(stalls, ask, [...right], (all) => all.every(refusedOr(...right)));
  };

  await context.test("show each request the previous request's save", (inner) =>
    judgeRounds(inner, 50, async (visitor) => {
      const id = `sess:${visitor}`;
      const carts = ["empty", "full".repeat(3_000)];
      for (const [index, cart] of carts.entries()) {
        await onNext(["SET", id, cart, "EX", "600"], "+OK");
        await onNext(["GET", id], cart, null, ...carts.slice(0, index));
      }
      await onNext(["DEL", id], ":1", ":0");
      await onNext(["GET", id], null, ...carts);
    }),
  );

  await context.test("grant a lock and a one-time code once, and lose no increment", (inner) =>
    judgeRounds(inner, 30, async (round) => {
      await onAll(["SET", `lock:${round}`, "1", "NX"], ["+OK", null, null]);
      await onNext(["SET", `code:${round}`, "ada"], "+OK");
      await onAll(["GETDEL", `code:${round}`], ["ada", null, null]);
      await onAll(["INCR", `count:${round}`], [":1", ":2", ":3"]);
    }),
  );
});

async function thaw(site: RedisSite, stalls: StallWatch): Promise<void> {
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
  const ask = () => {
    frozen.signal("SIGCONT");
    return reader.next();
  };
  const list = (...items: RedisReply[]): RedisReply => ({ type: "*", items });
  await expectInReach(stalls, ask, list(null, "in"), refusedOr(list("in", null), list(null, null)));
}

for (const mode of ["multicast", "unicast"] as const) {
  test(`a thawed node does not answer with stale data: ${mode}`, (context) =>
    judgeRounds(context, 1, () => onPair(mode, thaw)));
}

async function writeBesideDead(site: RedisSite, stalls: StallWatch): Promise<void> {
  const [survivor, victim] = site.nodes as [SidecarProcess, SidecarProcess];
  const client = await site.connect(0);
  const save = async (value: string) => {
    await expectInReach(stalls, () => client.ask("SET", "sess:ada", value), "+OK", isRefusal);
    return (await survivor.stats()).consistency;
  };
  const count = async () => {
    await victim.kill("SIGKILL");
    const [first, second] = [await save("1"), await save("2")];
    // A write that waits for a silent peer asks it again.
    assert.equal(second.probes, first.probes);
    return [first.peersLeftOut, first.unconfirmed, second.peersLeftOut, second.unconfirmed];
  };
  // A starved node may write only when the peer counts as down, and then nothing is unconfirmed.
  const right = [1, 1, 1, 2];
  const isLess = (counts: readonly unknown[]) =>
    right.every((most, index) => Number(counts[index]) <= most);
  await expectInReach(stalls, count, right, isLess);
  const { stdout } = await runCommand(["doctor", "--socket", survivor.socket]);
  assert.match(stdout, /2 of 2 writes returned before every peer had confirmed/);
}

test("a dead peer delays writes once, and doctor shows them as unconfirmed", (context) =>
  judgeRounds(context, 1, () => onPair("multicast", writeBesideDead)));

test("WAIT counts the peers that have the writes, also if writes do not wait", async (context) => {
  const settings = { SESSIONCAST_LOCAL_REDIS_CONSISTENCY: "local" };
  const site = await RedisSite.sealed(3, { loss: 0.2, settings });
  const stalls = watchAndClose(context, site);
  const [writer, ...readers] = (await connectAll(site)) as [RedisClient, ...RedisClient[]];
  await judgeRounds(context, 20, async (round) => {
    await expectInReach(stalls, () => writer.ask("SET", "sess:ada", `${round}`), "+OK", isRefusal);
    await expectInReach(stalls, () => writer.ask("WAIT", "2", "0"), ":2", refusedOr(":0", ":1"));
    // A peer that was counted has the write, however slow it is.
    for (const reader of readers) {
      await expectInReach(stalls, () => reader.ask("GET", "sess:ada"), `${round}`, isRefusal);
    }
  });
  stalls.close();
  await site.nodes[2]?.kill("SIGKILL");
  await writer.ask("SET", "sess:ada", "last");
  assert.equal(await writer.ask("WAIT", "1", "0"), ":1");
  assert.match(String(await writer.ask("WAIT", "2", "50")), /^:[01]$/);
});
