/**
 * Parallel PHP requests lose no acknowledged save through faults, and leave no lock behind.
 * `LOCK_SEEDS=N` runs more seeds.
 */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { Prng } from "../../../../src/base/prng.ts";
import { limits as redisLimits } from "../../../../src/local/redis/limits.ts";
import { withoutLongTests } from "../../../support/long-tests.ts";
import { LockingSite, lockOf, sessionOf } from "../../../support/redis/locking-site.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import { prngFor, scaled } from "../../world/chance.ts";

const firstSeed = Number(process.env.LOCK_FIRST_SEED ?? 0);
/**
 * In seed 31 a waking host reads from a backing store before it has the time of its peers. In seed
 * 3089 a node takes a lock just after a short partition.
 */
const seeds = process.env.LOCK_SEEDS
  ? Array.from({ length: Number(process.env.LOCK_SEEDS) }, (_, at) => firstSeed + at)
  : [...(withoutLongTests ? [] : [0, 1]), 31, 3_089];
/**
 * In seed 110 a request asks for its lock again after a timeout, with the same token. In seed 178 an
 * abandoned save waits through a pause that outlasts its lock.
 */
const pauseSeeds = [...(withoutLongTests ? [] : [0, 1, 3]), 110, 178];

type Fault = (site: LockingSite, node: number, ms: number) => Promise<void>;

const crashes: Fault = async (site, node, ms) => {
  site.kill(node);
  await site.pass(ms);
  site.start(node);
};

const faults: Record<string, Fault> = {
  crashes,
  freezes: (site, node, ms) => site.freeze(node, ms),
  "freezes and then crashes": async (site, node, ms) => {
    await site.freeze(node, ms);
    await site.pass(ms % 300);
    await crashes(site, node, 300);
  },
  restarts: async (site, node) => {
    await site.stop(node);
    site.start(node);
  },
  "is cut off": (site, node, ms) => site.cutOff(site.hosts.length > 4 ? [node, 0] : [node], ms),
};

/** A pause of 0.3 to 60 s in which any of the clocks go on, maybe in an outage of the backing store. */
function pausesOf(seed: number): Fault {
  const prng = prngFor(seed, "pause");
  const running = (["both", "neither", "wall", "monotonic"] as const)[seed % 4];
  return (site, node) => {
    const { backing } = site.cluster.options;
    if (backing !== undefined && prng.chance(0.7)) backing.reaches = () => false;
    const ms = Math.round(scaled(prng, 300, 60_000));
    // Without a queue and without a clock, a woken node answers like a cut-off one at first.
    const queuedMax = running === "neither" || prng.chance(0.5) ? 100_000 : 0;
    return site.freeze(node, ms, running, queuedMax);
  };
}

const named = Object.entries(faults);
const runs = [
  ...seeds.map((seed) => [seed, ...(named[seed % named.length] as [string, Fault])] as const),
  ...(process.env.LOCK_SEEDS ? seeds : pauseSeeds).map(
    (seed) => [seed, "is paused", pausesOf(seed)] as const,
  ),
];
for (const [seed, name, fault] of runs) {
  test(`a session lock has one holder when a node ${name}, seed ${seed}`, async (t) => {
    const prng = new Prng(seed);
    const pick = <T>(...items: T[]) => items[prng.below(items.length)] as T;
    const nodes = pick(3, 3, 4, 5);
    const hasMinimum = prng.chance(0.3) || name === "is cut off";
    const site = new LockingSite(t, {
      seed,
      nodes,
      faults: { delayMs: pick(0.1, 1), loss: pick(0, 0, 0.02), duplicate: pick(0, 0.02) },
      replica: { nodesMin: hasMinimum ? Math.floor(nodes / 2) + 1 : 1 },
      ...(prng.chance(0.25) && { backing: new MemoryBacking() }),
    });
    let isOver = false;
    const browse = async (user: number) => {
      while (!isOver) {
        await site.pass(prng.below(500));
        const ms = prng.below(pick(10, 100, 300, 300, 1_500));
        await site.worker(prng.below(nodes), user).request(ms, prng.chance(0.7));
      }
    };
    await site.run(async () => {
      const tabs = Array.from({ length: 24 }, (_, tab) => browse(tab % 12));
      await site.pass(1_000);
      const [victim, command] = [seed % 2, pick("SET", "GET", "SETEX", "EVALSHA")];
      await new Promise((resolve) => {
        site.afterCommand = (node, sent) => {
          if (node !== victim || sent !== command) return;
          site.afterCommand = () => {};
          resolve(fault(site, node, 300 + prng.below(5_000)));
        };
      });
      await site.pass(1_500);
      isOver = true;
      await Promise.all(tabs);
      const { backing } = site.cluster.options;
      if (backing !== undefined) backing.reaches = () => true;
      assert(site.acknowledged.length >= 20, "there are saves to judge");
      await site.judge();
    });
  });
}

test("a stale copy of a held lock is not taken for a free lock while the backing store is down", async (t) => {
  const backing = new MemoryBacking();
  const site = new LockingSite(t, { backing });
  await site.run(async () => {
    assert(await site.worker(0, 1).tryLock());
    backing.reaches = () => false;
    await site.pass(1_000);
    site.cluster.node(1).replica.backing?.invalidate();
    assert.equal(await site.worker(1, 1).tryLock(), false);
    assert(await site.worker(1, 2).tryLock(), "a free lock is granted");
  });
});

test("a woken node asks its peers for a lock that the backing store cannot be asked for", async (t) => {
  const backing = new MemoryBacking();
  const site = new LockingSite(t, { backing });
  await site.run(async () => {
    backing.reaches = () => false;
    void site.freeze(1, 1_500, "neither", 100_000);
    await site.pass(1_000);
    assert(await site.worker(0, 1).tryLock());
    assert.equal(await site.worker(1, 1).tryLock(), false);
  });
});

test("a save that a stall has interrupted is acknowledged only when a peer has it", async (t) => {
  const site = new LockingSite(t, { faults: { delayMs: 1 } });
  await site.run(async () => {
    const worker = site.worker(0, 1);
    assert(await worker.begin());
    site.afterCommand = () => {
      site.afterCommand = () => {};
      void site.freeze(0, 4_000);
    };
    assert(await worker.save());
    const holders = site.cluster.nodes.filter(({ replica }) => replica.store.has(sessionOf(1)));
    assert(holders.length > 1);
  });
});

for (const store of ["no", "a", "a failing"] as const) {
  for (const next of ["saves", "logs out", "never comes"] as const) {
    test(`a save that a stall has left behind, with ${store} backing store, if the next request ${next} [slow]`, async (t) => {
      const backing = new MemoryBacking();
      const site = new LockingSite(t, store === "no" ? {} : { backing });
      await site.run(async () => {
        const [first, stalled, later] = [site.worker(0, 1), site.worker(1, 1), site.worker(0, 1)];
        assert(await first.request());
        await site.pass(100);
        assert(await stalled.begin());
        const woken = site.freeze(1, 12_000);
        assert.equal(await stalled.save(), false);
        if (next !== "never comes") assert(await later.begin());
        if (store === "a failing") backing.reaches = () => false;
        if (next === "saves") assert(await later.save());
        if (next === "logs out") assert.equal(await later.ask("DEL", sessionOf(1)), ":1");
        await later.unlock();
        await woken;
        await site.pass(3_000);
        backing.reaches = () => true;
        await site.pass(15_000);
        const value = await site.worker(2, 1).ask("GET", sessionOf(1));
        if (next === "logs out") assert.equal(value, null);
        else if (next === "saves") assert.equal(value, `,${first.token},${later.token}`);
        else
          assert.equal(value, `,${first.token}${store === "a failing" ? "" : `,${stalled.token}`}`);
      });
    });
  }
}

for (const nth of ["first", "second"]) {
  test(`the ${nth} save of a new session outlasts a stall in which nobody else comes [slow]`, async (t) => {
    const site = new LockingSite(t, { backing: new MemoryBacking() });
    await site.run(async () => {
      const worker = site.worker(1, 1);
      assert(await worker.begin());
      if (nth === "second") assert.equal(await worker.ask("SET", sessionOf(1), "early"), "+OK");
      await site.pass(100);
      void site.freeze(1, 8_000);
      assert.equal(await worker.save(), false);
      await site.pass(5_000);
      assert.equal(await site.worker(2, 1).ask("GET", sessionOf(1)), `,${worker.token}`);
    });
  });
}

const [session, lock] = [sessionOf(1), lockOf(1)];
const save = ["SETEX", session, "1440", "stalled"];
const script = "redis.call('del', KEYS[2]) return redis.call('setex', KEYS[1], 1440, 'stalled')";

// A transaction or a script waits for peers as a whole, and the save in it does not.
for (const [name, hasReleased, commands] of [
  ["after its own release", true, [save]],
  ["in a transaction after its own release", true, [["MULTI"], save, ["EXEC"]]],
  ["in one transaction with its release", false, [["MULTI"], ["DEL", lock], save, ["EXEC"]]],
  ["in one script with its release", false, [["EVAL", script, "2", session, lock]]],
] satisfies [string, boolean, string[][]][]) {
  test(`a save that a stall has left behind ${name} replaces no later one [slow]`, async (t) => {
    const site = new LockingSite(t, {});
    await site.run(async () => {
      const [stalled, later] = [site.worker(1, 1), site.worker(0, 1)];
      assert(await stalled.begin());
      // The child of a forking request does this on their common connection when it exits.
      if (hasReleased) assert.equal(await stalled.ask("DEL", lock), ":1");
      await site.pass(100);
      const woken = site.freeze(1, 12_000);
      assert.equal(await stalled.pipeline(commands), "-timeout");
      assert(await later.request());
      await woken;
      await site.pass(15_000);
      assert.equal(await site.worker(2, 1).ask("GET", session), `,${later.token}`);
    });
  });
}

// The round of keep-alives at the host's waking passes over a young lock.
for (const heldMs of [100, 700, 1_400])
  test(`a request whose host is suspended after ${heldMs} ms saves nothing over the next holder's save [slow]`, async (t) => {
    const site = new LockingSite(t, {});
    await site.run(async () => {
      const [suspended, later] = [site.worker(1, 1), site.worker(0, 1)];
      assert(await suspended.begin());
      await site.pass(heldMs);
      const woken = site.freeze(1, 8_000, "wall");
      await site.pass(6_500);
      assert(await later.request());
      await woken;
      await site.pass(50);
      assert.equal(await suspended.save(), false);
      assert.equal(await site.worker(2, 1).ask("GET", session), `,${later.token}`);
    });
  });

test("a request whose last keep-alive was not sent saves nothing over the next holder's save [slow]", async (t) => {
  const site = new LockingSite(t, {});
  await site.run(async () => {
    const [stalled, later] = [site.worker(1, 1), site.worker(0, 1)];
    assert(await stalled.begin());
    const lockedMs = site.cluster.nowMs;
    await site.until(() => site.host(1).renewedMs > lockedMs + redisLimits.redisLockYoungMs);
    const woken = site.freeze(1, redisLimits.redisLockKeepAliveTimeoutMs - 200, "wall");
    await site.pass(redisLimits.redisLockKeepAliveTimeoutMs - 450);
    assert(await later.request());
    await woken;
    assert.equal(await stalled.save(), false);
    assert.equal(await site.worker(2, 1).ask("GET", session), `,${later.token}`);
  });
});
