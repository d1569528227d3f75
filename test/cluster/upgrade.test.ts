/** A rolling upgrade from the previous release to this checkout, and the rollback, under load. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { type Client, createClient } from "../../src/client/connect.ts";
import { readVersion } from "../../src/daemon/version.ts";
import { DiskSite } from "../support/disk-site.ts";
import { freeUdpPort } from "../support/free-port.ts";
import { expectInReach, isRefusal, judgeRounds, refusedOr } from "../support/judged-rounds.ts";
import { buildRelease, withoutCommit } from "../support/old-release.ts";
import { RedisClient } from "../support/redis-client.ts";
import { RedisSite } from "../support/redis-site.ts";
import { binPath, eventually, type SidecarProcess } from "../support/sidecar-process.ts";
import { StallWatch } from "../support/stall-watch.ts";

const previous = { commit: "7bb69f0", version: "0.1.0" };
const skip = withoutCommit(previous.commit);
/** A slow or small host raises these with any release. A join that never ends still fails. */
const hostWarnings = new Set(["join_stalled", "memory_short", "receive_buffer_small"]);
const buildDirectory = mkdtempSync(join(tmpdir(), "sessioncast-release-"));
let previousBin = "";

before(() => {
  if (!skip) previousBin = buildRelease(previous.commit, buildDirectory);
});
after(() => rmSync(buildDirectory, { recursive: true }));

/** Users behind a load balancer. Each logs in and updates a cart, and some log out. */
class Users {
  /** The acknowledged attributes of each session, or undefined after its logout. */
  readonly expected = new Map<string, object | undefined>();
  #turn = 0;

  /** Sends requests to these nodes until `work` is done. */
  async during(nodes: readonly SidecarProcess[], work: () => Promise<unknown>): Promise<void> {
    const clients = await Promise.all(nodes.map((node) => node.client()));
    let isDone = false;
    const load = async () => {
      while (!isDone) {
        await this.#visit(() => clients[this.#turn++ % clients.length] as Client);
        // This limits the rate, so that a starting sidecar gets its share of the processor.
        await pause(10);
      }
    };
    const worked = work().finally(() => {
      isDone = true;
    });
    // Both must have ended before a failed test cleans up, or `work` could start a sidecar later.
    for (const result of await Promise.allSettled([worked, load()])) {
      if (result.status === "rejected") throw result.reason;
    }
  }

  visited(count: number): Promise<void> {
    const total = this.expected.size + count;
    return eventually(() => this.expected.size >= total, `${count} more users have visited`);
  }

  async #visit(nextClient: () => Client): Promise<void> {
    const user = this.expected.size;
    const id = `user-${user}`;
    const { stamp } = await nextClient().create(id, { user });
    const client = nextClient();
    assert(await client.get(id, { atLeast: stamp }), `${id} is logged in on the next node`);
    // Some carts are larger than a datagram.
    const cart = id.padEnd(user % 10 === 0 ? 10_000 : 1_000, "x");
    await client.patch(id, { set: { cart } });
    this.expected.set(id, { user, cart });
    if (user % 4 !== 3) return;
    // An old session, which the disk of a stopped node still has.
    const oldId = `user-${user >> 1}`;
    await nextClient().destroy(oldId);
    this.expected.set(oldId, undefined);
  }

  async assertHeldBy(node: SidecarProcess): Promise<void> {
    const client = await node.client();
    for (const [id, attributes] of this.expected) {
      assert.deepEqual((await client.get(id))?.attributes, attributes, `${id} on ${node.node}`);
    }
  }
}

async function addNodes(site: DiskSite, mode: string): Promise<SidecarProcess[]> {
  // Without directories, sessions survive only if the releases hand them to each other.
  if (mode === "multicast") {
    return ["a", "b", "c"].map((name) => site.cluster.add(name, site.keys.environment(name)));
  }
  const ports = new Set<number>();
  while (ports.size < 3) ports.add(await freeUdpPort());
  return [...ports].map((port, index) =>
    site.add(`node-${index}`, {
      SESSIONCAST_GOSSIP_MODE: mode,
      SESSIONCAST_GOSSIP_PORT: String(port),
      SESSIONCAST_GOSSIP_PEERS: [...ports].map((each) => `127.0.0.1:${each}`).join(),
    }),
  );
}

async function assertHealthy(node: SidecarProcess): Promise<void> {
  const { version, datagrams, warningCodes } = await node.stats();
  assert.equal(version, node.bin === binPath ? readVersion() : previous.version);
  assert.equal(datagrams.rejected.bad_frame ?? 0, 0, `${node.node} (${version}) counts bad_frame`);
  const logged = node.log.match(/(?<=^\S+ (?:warn|error) )\w+/gm) ?? [];
  const raised = [...warningCodes, ...logged].filter((code) => !hostWarnings.has(code));
  // On a slow host the previous release takes the greetings of any join from disk for a firewall.
  const unexpected = raised.filter((code) => node.bin === binPath || code !== "peer_unreached");
  assert.deepEqual(unexpected, [], node.log);
}

async function allHaveMet(nodes: readonly SidecarProcess[]): Promise<void> {
  await eventually(async () => {
    for (const node of nodes) await assertHealthy(node);
    const all = await Promise.all(nodes.map((node) => node.stats()));
    return all.every(({ peers }) => peers.filter(({ state }) => state === "up").length === 2);
  }, "each node sees the other two");
}

/** Nodes of this release must gossip with each other, and know which peers cannot. */
async function upgradedNodesGossip(nodes: readonly SidecarProcess[]): Promise<void> {
  const upgraded = nodes.filter(({ bin }) => bin === binPath);
  for (const node of upgraded) {
    const expected = upgraded.filter((other) => other !== node).map((other) => other.node);
    await eventually(async () => {
      const { peers, membership } = await node.stats();
      const able = peers.filter(
        ({ state, features }) => state === "up" && features?.includes("members"),
      );
      const names = able.map((peer) => peer.node).sort();
      return names.join() === expected.join() && (membership.listsReceived ?? 0) >= names.length;
    }, `${node.node} gossips with [${expected}]`);
  }
}

test("clients and sidecars of both releases work together", { skip }, async (context) => {
  const site = await DiskSite.open();
  context.after(() => site.close());
  const [older, newer] = (await addNodes(site, "multicast")) as [SidecarProcess, SidecarProcess];
  older.bin = previousBin;
  await Promise.all([older.start(), newer.start()]);
  const warnings = context.mock.method(process, "emitWarning", () => {});
  const client = createClient({ socket: older.socket, timeoutMs: 60_000 });
  context.after(() => client.close());
  // These are made before the client knows which sidecar it has, and keep their order.
  const [created, read, ended] = await Promise.all([
    client.create("s", { a: 1 }, { owner: "ada", ack: "all" }),
    client.get("s"),
    client.destroyAll({ owner: "ada", ack: "all" }),
  ]);
  assert.deepEqual(
    [created.confirmations, read?.attributes, ended.count],
    [undefined, { a: 1 }, 1],
  );
  assert(await client.verify(await client.issue({}, "1h")));
  assert.equal(warnings.mock.callCount(), 1);
  const refusal = { code: "SESSIONCAST_PROTOCOL", message: /upgrade the sidecar/ };
  await assert.rejects(client.increment("c", "n"), refusal);
  await assert.rejects(client.create("c", {}, { atomic: true }), refusal);

  const library = await import(join(buildDirectory, "dist/src/client/connect.js"));
  const oldClient: Client = await library.connect({ socket: newer.socket, timeoutMs: 60_000 });
  context.after(() => oldClient.close());
  const { stamp } = await oldClient.create("t", { a: 1 }, { owner: "bob" });
  assert((await oldClient.patch("t", { set: { a: 2 }, ifStamp: stamp, ack: 1 })).applied);
  assert.equal((await oldClient.destroyAll({ owner: "bob" })).count, 1);
});

for (const mode of ["unicast", "multicast"]) {
  test(`a rolling upgrade and its rollback lose nothing: ${mode}`, { skip }, async (context) => {
    assert.notEqual(readVersion(), previous.version);
    const site = await DiskSite.open();
    context.after(() => site.close());
    const nodes = await addNodes(site, mode);
    for (const node of nodes) node.bin = previousBin;
    await Promise.all(nodes.map((node) => node.start()));
    await allHaveMet(nodes);
    const users = new Users();

    for (const bin of [binPath, previousBin]) {
      for (const node of nodes) {
        const others = nodes.filter((other) => other !== node);
        await users.during(others, async () => {
          assert.equal(await node.kill(), 0, node.log);
          node.bin = bin;
          node.log = "";
          await node.launch();
          await users.visited(20);
        });
        // Under endless load, a join from disk can compare digests for ten seconds.
        await site.cluster.converged();
        await allHaveMet(nodes);
        await upgradedNodesGossip(nodes);
        await users.during(nodes, () => users.visited(20));
        await site.cluster.converged();
        for (const each of nodes) await assertHealthy(each);
      }
      await Promise.all(nodes.map((node) => users.assertHeldBy(node)));
    }
    context.diagnostic(`${users.expected.size} users`);
  });
}

test("saves wait for a node of the previous release, and counters hold among the newer", {
  skip,
}, async (context) => {
  const site = await RedisSite.sealed(3, { loss: 0.05, bins: [previousBin] });
  const stalls = new StallWatch(site);
  context.after(() => {
    stalls.close();
    return site.close();
  });
  const [old, one, two] = await Promise.all([site.connect(0), site.connect(1), site.connect(2)]);
  await judgeRounds(context, 50, async (round) => {
    await expectInReach(stalls, () => one.ask("SET", "sess:ada", `${round}`), "+OK", isRefusal);
    const isStale = refusedOr(null, ...Array.from({ length: round }, (_, earlier) => `${earlier}`));
    for (const reader of [old, two]) {
      await expectInReach(stalls, () => reader.ask("GET", "sess:ada"), `${round}`, isStale);
    }
    const count = async () =>
      (await Promise.all([one, two].map((each) => each.ask("INCR", `count:${round}`)))).sort();
    await expectInReach(stalls, count, [":1", ":2"], (both) => both.every(refusedOr(":1")));
  });
  const isWarned = async () =>
    (await site.nodes[1]?.stats())?.warningCodes.includes("peer_without_leases") === true;
  await eventually(isWarned, "a newer node says that the older one takes no leases");
});

test("keys of Redis are found through their database during and after an upgrade", {
  skip,
}, async (context) => {
  const site = await DiskSite.open();
  context.after(() => site.close());
  const socketOf = (name: string) => join(site.cluster.directory, `${name}.redis`);
  const nodes = ["a", "b"].map((name) =>
    site.add(name, { SESSIONCAST_LOCAL_REDIS_SOCKET: socketOf(name) }),
  );
  const [a, b] = nodes as [SidecarProcess, SidecarProcess];
  const ask = async ({ node }: SidecarProcess, database: number, ...command: string[]) => {
    await site.cluster.converged();
    const client = await RedisClient.connect(socketOf(node));
    await client.ask("SELECT", String(database));
    return await client.ask(...command).finally(() => client.close());
  };
  const members = (prefix: string) => Array.from({ length: 400 }, (_, index) => prefix + index);
  const store = async (node: SidecarProcess, name: string) => {
    await ask(node, 2, "SET", `sess:${name}`, name, "EX", "600");
    await ask(node, 2, "HSET", `hash:${name}`, "user", name);
    await ask(node, 2, "SADD", "index", ...members(name));
  };
  const assertStored = async (node: SidecarProcess, ...names: string[]) => {
    for (const name of names) {
      assert.equal(await ask(node, 2, "GET", `sess:${name}`), name);
      assert.deepEqual(await ask(node, 2, "HGETALL", `hash:${name}`), {
        type: "*",
        items: ["user", name],
      });
    }
    assert.equal(await ask(node, 2, "SCARD", "index"), `:${400 * names.length}`);
  };
  const upgrade = async (node: SidecarProcess) => {
    assert.equal(await node.kill(), 0, node.log);
    node.bin = binPath;
    await node.start();
  };
  for (const node of nodes) node.bin = previousBin;
  await Promise.all(nodes.map((node) => node.start()));
  await store(a, "old");

  await upgrade(a);
  await store(a, "mixed");
  for (const node of nodes) await assertStored(node, "old", "mixed");
  assert.match(String(await ask(a, 1, "FLUSHDB")), /^-ERR nodes of release 0.1.0/);

  await upgrade(b);
  await store(a, "new");
  assert.equal(await ask(b, 1, "GET", "sess:new"), null);
  assert.equal(await ask(b, 1, "FLUSHDB"), "+OK");
  await site.cluster.converged();
  for (const node of nodes) await node.kill();
  await Promise.all(nodes.map((node) => node.start()));
  await assertStored(b, "old", "mixed", "new");
  assert.equal(await ask(b, 1, "DBSIZE"), ":0");
});

for (const mode of ["multicast", "unicast"] as const) {
  test(`values go whole while a node of the previous release is there, in ${mode} mode`, {
    skip,
  }, async (context) => {
    const site = await RedisSite.sealed(3, { mode });
    context.after(() => site.close());
    const [writer, other, third] = site.nodes as [SidecarProcess, SidecarProcess, SidecarProcess];
    const client = await site.connect(0);
    let value = "";
    let page = 0;
    const save = async () => {
      value = `page=${page++};`.padEnd(8_192, "abcdefghijklmnopqrstuvwxyz");
      await client.ask("SET", "sess:ada", value);
      return (await writer.stats()).stream.differencesSent ?? 0;
    };
    const savesDifferences = async () => {
      const before = await save();
      return (await save()) > before;
    };
    // Saves go on while the third node changes its release.
    const restart = async (bin: string) => {
      await third.kill();
      third.bin = bin;
      let isReady = false;
      const started = third.start().finally(() => {
        isReady = true;
      });
      await eventually(async () => (await save()) >= 0 && isReady, "the node starts");
      await started;
      await allHaveMet(site.nodes);
    };
    await eventually(savesDifferences, "differences are sent");
    await restart(previousBin);
    const { badBlocks } = (await third.stats()).stream;
    assert(!(await savesDifferences()));
    assert.deepEqual(await site.settled("GET", "sess:ada"), [value, value, value]);
    assert.equal((await third.stats()).stream.badBlocks, badBlocks);
    await restart(binPath);
    await eventually(savesDifferences, "differences are sent again");
    assert.deepEqual(await site.settled("GET", "sess:ada"), [value, value, value]);
    assert.equal((await other.stats()).stream.badBlocks, 0);
  });
}
