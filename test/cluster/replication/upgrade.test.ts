/** Rolling upgrades from the last release to this checkout and their rollbacks, under load. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { before, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { type Client, createClient } from "../../../src/client/connect.ts";
import { readVersion } from "../../../src/daemon/version.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { backedSite, patiently } from "../../support/processes/backed-site.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { DiskSite } from "../../support/processes/disk-site.ts";
import { freeUdpPort } from "../../support/processes/free-port.ts";
import { withoutHostWarnings } from "../../support/processes/host-warnings.ts";
import {
  expectInReach,
  isRefusal,
  judgeRounds,
  refusedOr,
} from "../../support/processes/judged-rounds.ts";
import { buildRelease, releaseBin, withoutCommit } from "../../support/processes/old-release.ts";
import { binPath, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { StallWatch } from "../../support/processes/stall-watch.ts";
import { startRedis } from "../../support/redis/engine-server.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import type { RedisReply } from "../../support/redis/redis-replies.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { previousRelease, type Release, releaseOf } from "../../support/releases.ts";
import { eventually } from "../../support/until.ts";

/** It is too old as a peer and as a sidecar, but its directories have to open. */
const first = releaseOf("0.1.0");
/** It has the same versions of both protocols as this checkout. */
const lastTooOld = releaseOf("0.11.0");
const skip = withoutCommit(first.commit) || withoutCommit(previousRelease.commit);
/** Building a release takes long, so only the long tests build others than the last. */
const ofOlderReleases = { skip: skip || withoutLongTests };

// A build blocks this process, so all are made before a test starts its nodes.
before(() => {
  const needed = withoutLongTests ? [previousRelease] : [first, lastTooOld, previousRelease];
  if (!skip) for (const { commit } of needed) buildRelease(commit);
});

async function connectAs({ commit }: Release, { socket }: SidecarProcess): Promise<Client> {
  const library = await import(join(buildRelease(commit), "dist/src/client/connect.js"));
  return await library.connect({ socket, timeoutMs: 60_000 });
}

/**
 * Users behind a load balancer. Each logs in and updates a cart, and some log out.
 * Each node serves two apps: one has the client of this checkout, and one that of the last release.
 */
class Users {
  /** The acknowledged attributes of each session, or undefined after its logout. */
  readonly expected = new Map<string, object | undefined>();
  #turn = 0;

  /** Sends requests to these nodes until `work` is done. */
  async during(nodes: readonly SidecarProcess[], work: () => Promise<unknown>): Promise<void> {
    const newClients = await Promise.all(nodes.map((node) => node.client()));
    const oldClients = await Promise.all(nodes.map((node) => connectAs(previousRelease, node)));
    const clients = [...newClients, ...oldClients];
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
    const results = await Promise.allSettled([worked, load()]);
    await Promise.all(oldClients.map((client) => client.close()));
    for (const result of results) {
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
    const { stamp } = await nextClient().create(id, { user }, { ack: "all" });
    const client = nextClient();
    assert(await client.get(id, { atLeast: stamp }), `${id} is logged in on the next node`);
    // Some carts are larger than a datagram.
    const cart = id.padEnd(user % 10 === 0 ? 10_000 : 1_000, "x");
    await client.patch(id, { set: { cart } });
    this.expected.set(id, { user, cart });
    // A shortened lifetime leaves a record that nodes keep after its expiry.
    await client.create(`brief-${user}`, { user }, { idleMs: "1h", ack: "all" });
    await client.touch(`brief-${user}`, { idleMs: 100 });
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

/** The nodes that have found a peer slow, in this run or an earlier one. */
const slowPeerFinders = new WeakSet<SidecarProcess>();

async function assertHealthy(nodes: readonly SidecarProcess[]): Promise<void> {
  for (const node of nodes) {
    if (((await node.stats()).consistency.peersSlow ?? 0) > 0) slowPeerFinders.add(node);
  }
  for (const node of nodes) {
    const { version, datagrams, warningCodes } = await node.stats();
    const olderVersion = `${previousRelease.version}+${previousRelease.commit}`;
    assert.equal(version, node.bin === binPath ? readVersion() : olderVersion);
    const label = `${node.node} (${version})`;
    assert.equal(datagrams.rejected.bad_frame ?? 0, 0, `${label} counts bad_frame`);
    const logged = node.log.match(/(?<=^\S+ (?:warn|error) )\w+/gm) ?? [];
    // A join stalls on a slow machine with any release. One that never ends still fails.
    const excused = ["join_stalled"];
    // A node that a peer has found slow must ask that peer before it answers.
    if (nodes.some((peer) => peer !== node && slowPeerFinders.has(peer)))
      excused.push("reads_remote");
    const raised = withoutHostWarnings([...warningCodes, ...logged]).filter(
      (code) => !excused.includes(code),
    );
    assert.deepEqual(raised, [], `${label}: ${node.log}`);
  }
}

async function allHaveMet(nodes: readonly SidecarProcess[]): Promise<void> {
  await eventually(async () => {
    await assertHealthy(nodes);
    const all = await Promise.all(nodes.map((node) => node.stats()));
    return all.every(({ peers }) => peers.filter(({ state }) => state === "up").length === 2);
  }, "each node sees the other two");
}

async function allGossip(nodes: readonly SidecarProcess[]): Promise<void> {
  for (const node of nodes) {
    const hasLists = async () => ((await node.stats()).membership.listsReceived ?? 0) >= 2;
    await eventually(hasLists, `${node.node} has the member lists of the other two`);
  }
}

for (const [{ version, commit }, message] of [
  [first, /the sidecar speaks version 2 .* version 3: upgrade the sidecar/],
  [lastTooOld, /the sidecar is older than 0\.12\.0.*: upgrade the sidecar/],
] as const) {
  test(
    `the client and the commands refuse a sidecar of ${version}`,
    ofOlderReleases,
    async (context) => {
      const site = await DiskSite.open();
      context.after(() => site.close());
      const older = Object.assign(site.add("old"), { bin: releaseBin(commit) });
      await older.launch();
      const client = createClient({ socket: older.socket, timeoutMs: 60_000 });
      context.after(() => client.close());
      const refusal = { code: "SESSIONCAST_PROTOCOL", message };
      await assert.rejects(client.create("s", { a: 1 }), refusal);
      await assert.rejects(client.increment("c", "n"), refusal);
      for (const words of [["stats"], ["list"], ["logout", "ada"], ["drain"]]) {
        const { code, stderr } = await runCommand([...words, "--socket", older.socket]);
        assert.notEqual(code, 0);
        assert.match(stderr, message);
      }
    },
  );
}

// The nodes have disks in unicast mode only.
for (const mode of ["unicast", "multicast"]) {
  const name = `a rolling upgrade from ${previousRelease.version} and its rollback lose nothing: ${mode}`;
  test(name, { skip }, async (context) => {
    const olderBin = releaseBin(previousRelease.commit);
    const site = await DiskSite.open();
    context.after(() => site.close());
    const nodes = await addNodes(site, mode);
    for (const node of nodes) node.bin = olderBin;
    await Promise.all(nodes.map((node) => node.start()));
    await allHaveMet(nodes);
    const users = new Users();

    for (const bin of [binPath, olderBin]) {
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
        await allGossip(nodes);
        await users.during(nodes, () => users.visited(20));
        await site.cluster.converged();
        await assertHealthy(nodes);
      }
      await Promise.all(nodes.map((node) => users.assertHeldBy(node)));
    }
    context.diagnostic(`${users.expected.size} users`);
  });
}

for (const olderNodes of [1, 2]) {
  const name = `saves, WAIT and counters hold on three nodes, ${olderNodes} of them of ${previousRelease.version}`;
  test(name, { skip: skip || (olderNodes > 1 && withoutLongTests) }, async (context) => {
    const bins = Array.from({ length: olderNodes }, () => releaseBin(previousRelease.commit));
    const settings = { SESSIONCAST_GOSSIP_NODES_MIN: "2" };
    const site = await RedisSite.sealed(3, { loss: 0.05, bins, settings });
    const stalls = new StallWatch(site);
    context.after(() => {
      stalls.close();
      return site.close();
    });
    const clients = await Promise.all([site.connect(0), site.connect(1), site.connect(2)]);
    const pageOf = (round: number) => `${round};`.padEnd(4_096, "abcdefghijklmnopqrstuvwxyz");
    await judgeRounds(context, 45, async (round) => {
      const writer = clients[round % 3] as RedisClient;
      const value = pageOf(round);
      await expectInReach(stalls, () => writer.ask("SET", "sess:ada", value), "+OK", isRefusal);
      const isStale = refusedOr(null, ...Array.from({ length: round }, (_, was) => pageOf(was)));
      for (const reader of clients) {
        await expectInReach(stalls, () => reader.ask("GET", "sess:ada"), value, isStale);
      }
      await expectInReach(stalls, () => writer.ask("WAIT", "2", "0"), ":2", isRefusal);
      const count = async () =>
        (await Promise.all(clients.map((each) => each.ask("INCR", `count:${round}`)))).sort();
      const isApart = (all: RedisReply[]) => all.every(refusedOr(":1", ":2"));
      await expectInReach(stalls, count, [":1", ":2", ":3"], isApart);
    });
    for (const node of site.nodes) {
      const { stream, datagrams } = await node.stats();
      assert((stream.differencesSent ?? 0) > 0, `${node.node} sends differences`);
      assert.deepEqual([stream.badBlocks, datagrams.rejected.bad_frame ?? 0], [0, 0]);
    }
  });
}

test(
  "Redis keys in 0.1.0 directories are found through their database",
  ofOlderReleases,
  async (context) => {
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
    const restart = async (bin: string) => {
      await site.cluster.converged();
      for (const node of nodes) await node.kill();
      for (const node of nodes) node.bin = bin;
      await Promise.all(nodes.map((node) => node.start()));
    };
    for (const node of nodes) node.bin = releaseBin(first.commit);
    await Promise.all(nodes.map((node) => node.start()));
    await store(a, "old");
    await restart(binPath);
    await store(a, "new");
    assert.equal(await ask(b, 1, "GET", "sess:new"), null);
    assert.equal(await ask(b, 1, "FLUSHDB"), "+OK");
    await restart(binPath);
    await assertStored(b, "old", "new");
    assert.equal(await ask(b, 1, "DBSIZE"), ":0");
  },
);

test(`a backing store is fully readable after an upgrade from ${previousRelease.version} and its rollback`, {
  skip: skip || withoutRedis() || withoutLongTests,
}, async (context) => {
  const olderBin = releaseBin(previousRelease.commit);
  const site = await backedSite(context, (await startRedis(context)).url);
  const expected = new Map<string, object | undefined>();
  for (const [turn, bin] of [olderBin, binPath, olderBin, binPath].entries()) {
    const client = await (await Object.assign(site.add(), { bin }).start()).client();
    for (const [id, attributes] of expected) {
      assert.deepEqual((await patiently(() => client.get(id)))?.attributes, attributes, id);
    }
    for (let user = 0; user < 50; user++) {
      const id = `${turn}-${user}`;
      await patiently(() => client.create(id, { user }));
      if (user % 5 === 0) await client.destroy(id);
      expected.set(id, user % 5 === 0 ? undefined : { user });
    }
    await site.stored();
    await site.killAll();
  }
});

test(
  "a node warns of a peer that is too old, until that is upgraded",
  ofOlderReleases,
  async (context) => {
    const site = await DiskSite.open();
    context.after(() => site.close());
    const [older, newer] = (await addNodes(site, "multicast")) as [SidecarProcess, SidecarProcess];
    const warns = async () => (await newer.stats()).warningCodes.includes("peer_too_old");
    await newer.start();
    await Object.assign(older, { bin: releaseBin(lastTooOld.commit) }).launch();
    await eventually(warns, "the node warns");
    await older.kill("SIGKILL");
    await Object.assign(older, { bin: releaseBin(previousRelease.commit) }).start();
    await eventually(async () => !(await warns()), "the warning is over");
  },
);
