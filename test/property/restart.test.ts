/** A node that loads its disk has what it had, and tells its clients nothing that they know. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReplicaOptions } from "../../src/core/replica.ts";
import { deadlinesOf, visibleUntilMs } from "../../src/core/store/expiry/lifetime.ts";
import type { Store } from "../../src/core/store/store.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import { limits } from "../support/limits.ts";
import { RestartingReplica } from "../support/replica/restarting-replica.ts";

const minuteMs = 60_000;
const some = { first: fc.nat(400), count: fc.integer({ min: 1, max: 40 }) };
const spanMs = fc.constantFrom(100, 1_900, 9_000, minuteMs, 20 * minuteMs, 300 * minuteMs);
const is = <const Kind>(kind: Kind) => fc.constant(kind);
const steps = fc.array(
  fc.oneof(
    {
      weight: 4,
      arbitrary: fc.record({
        kind: is("create"),
        count: some.count,
        bytes: fc.constantFrom(10, 500, 12_000, 12_000),
        idleMs: fc.constantFrom(5_000, 30 * minuteMs, 30 * minuteMs, 0),
      }),
    },
    { weight: 2, arbitrary: fc.record({ kind: is("touch"), ...some }) },
    { weight: 1, arbitrary: fc.record({ kind: is("patch"), ...some }) },
    { weight: 1, arbitrary: fc.record({ kind: is("shorten"), ...some }) },
    { weight: 2, arbitrary: fc.record({ kind: is("destroy"), ...some }) },
    { weight: 4, arbitrary: fc.record({ kind: is("pass"), ms: spanMs }) },
    { weight: 1, arbitrary: fc.record({ kind: is("snapshot") }) },
    { weight: 1, arbitrary: fc.record({ kind: is("restart"), isClean: fc.boolean(), ms: spanMs }) },
  ),
  { minLength: 20, maxLength: 60 },
);
type Step = typeof steps extends fc.Arbitrary<(infer Each)[]> ? Each : never;

const lastKill: Step = { kind: "restart", isClean: false, ms: 100 };

/** The live sessions, each with its end and its content. */
function sessionsOf(store: Store): Map<string, { endMs: number; content: string }> {
  const live = [...store.records.all()].filter(
    ({ place, life }) => place === "sessions" && life.alive,
  );
  return new Map(
    live.map((record) => {
      const endMs = visibleUntilMs(deadlinesOf(record)) || Number.POSITIVE_INFINITY;
      const values = record.attributes.map(({ name, value }) => `${name} ${value?.length}`);
      return [
        record.id,
        { endMs, content: `${JSON.stringify(record.fingerprint)} ${values.sort()}` },
      ];
    }),
  );
}

class History {
  readonly peaks = { bytesMax: 0, countMax: 0, tombstonesMax: 0 };
  readonly #node: RestartingReplica;
  readonly #announced = new Set<string>();
  #isStarting = false;
  #created = 0;

  constructor(options: Partial<ReplicaOptions>) {
    const all = { tombstoneRetentionMs: 10 * minuteMs, deferRenewals: false, ...options };
    this.#node = new RestartingReplica(all, (id, change) => {
      if (change === "touched" || change === "expired_earlier") return;
      assert(!this.#isStarting || change === "expired", `a start says that ${id} is ${change}`);
      assert(
        change === "changed" || !this.#announced.has(`${id} ${change}`),
        `${id} ${change} twice`,
      );
      this.#announced.add(`${id} ${change}`);
    });
  }

  run(all: readonly Step[]): this {
    for (const [index, step] of [...all, lastKill].entries()) {
      this.#take(step);
      this.#node.pass(0);
      const { store } = this.#node.lone.replica;
      this.peaks.bytesMax = Math.max(
        this.peaks.bytesMax,
        store.bytes + store.records.tombstones.expiredBytes,
      );
      this.peaks.countMax = Math.max(this.peaks.countMax, store.records.sessions.rows.size);
      this.peaks.tombstonesMax = Math.max(this.peaks.tombstonesMax, store.tombstoneCount);
      // A round of snapshots takes many steps, so a restart may fall into it.
      do this.#node.write(1 + (index % 7));
      while (this.#node.log.pendingBytes > 0);
    }
    return this;
  }

  #take(step: Step): void {
    const { replica, now } = this.#node.lone;
    const { sessions, store } = replica;
    if (step.kind === "pass") this.#node.pass(step.ms);
    else if (step.kind === "snapshot") this.#node.log.renew();
    else if (step.kind === "restart") this.#restart(step.isClean, step.ms);
    else if (step.kind === "create") {
      const values = [{ name: "data", value: "d".repeat(step.bytes) }];
      for (let left = step.count; left > 0; left--)
        sessions.create(`s${this.#created++}`, values, { idleMs: step.idleMs, absoluteMs: 0 }, now);
    } else {
      const ids = [...store.live.ids("", "", undefined)];
      for (const id of ids.slice(step.first % (ids.length + 1)).slice(0, step.count)) {
        if (step.kind === "destroy") sessions.destroy(id, now);
        else if (step.kind === "patch")
          sessions.patch(id, [{ name: "n", value: `${now.wallMs}` }], [], now);
        else sessions.touch(id, step.kind === "shorten" ? 5_000 : undefined, now);
      }
    }
  }

  #restart(isClean: boolean, downMs: number): void {
    const before = this.#node.lone.replica;
    const had = sessionsOf(before.store);
    this.#isStarting = true;
    this.#node.restart(isClean, downMs);
    for (const ms of [limits.expirySlotMs, limits.expiriesAfterStartMs]) this.#node.pass(ms);
    this.#isStarting = false;
    const { replica, now } = this.#node.lone;
    const has = sessionsOf(replica.store);
    for (const [id, session] of had) {
      if (session.endMs > now.wallMs) assert.deepEqual(has.get(id), session, id);
      assert.equal(this.#announced.has(`${id} expired`), !has.has(id), `the end of ${id}`);
    }
    for (const id of has.keys()) assert(had.has(id), `${id} has come back`);
    for (const { counters } of [before, replica]) {
      const { evicted, tombstonesDropped, minorTombstonesDropped } = counters.store;
      assert.deepEqual([evicted, tombstonesDropped, minorTombstonesDropped], [0, 0, 0]);
    }
  }
}

test("what fitted before a stop or a kill fits after it, and no event comes twice", async () => {
  await fc.assert(
    fc.property(steps, (all) => {
      const { peaks } = new History({ tombstonesMax: 100_000 }).run(all);
      const bytesMax = Math.ceil(peaks.bytesMax / 0.88);
      new History({ ...peaks, bytesMax, countMax: Math.ceil(peaks.countMax / 0.88) }).run(all);
    }),
    tries(60),
  );
});
