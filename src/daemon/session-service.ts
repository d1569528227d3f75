import type { Now } from "../base/now.ts";
import type { KeyLease } from "../core/leases/leases.ts";
import { isOfNodes } from "../core/messages/messages.ts";
import { Topic } from "../core/messages/questions.ts";
import { isLeftOut } from "../core/peer-view.ts";
import type { KeyService, Lease, SessionService } from "../local/service.ts";
import type { Driver } from "../net/driver.ts";
import { stampWallMs } from "../session/stamp.ts";
import { mayBeOfWriter, writtenMsOf } from "../session/write-stamps.ts";
import { backingService } from "./storage/backing-service.ts";

/** The host that runs the replica: the driver, or a node of the simulator. */
export type ServiceHost = Pick<Driver, "replica" | "now" | "wake" | "wakeForWrites">;
type Clock = Pick<BatchClock, "beginBatch" | "now">;

/**
 * The clock for commands. Commands that arrive together share one reading, taken after all of them
 * were sent. The reading is discarded before any other command can arrive.
 */
export class BatchClock {
  readonly #clock: Pick<Driver, "now">;
  #shared: Now | undefined;

  constructor(clock: Pick<Driver, "now">) {
    this.#clock = clock;
  }

  beginBatch(): void {
    if (this.#shared === undefined) process.nextTick(this.#endBatch);
    this.#shared = this.#clock.now();
  }

  now(): Now {
    return this.#shared ?? this.#clock.now();
  }

  readonly #endBatch = (): void => {
    this.#shared = undefined;
  };
}

/** Exposes the replica's commands to the local servers, and wakes the driver after each write. */
export function sessionService(
  driver: ServiceHost,
  about: Pick<
    SessionService,
    "hello" | "stats" | "reloadKeys" | "exportState" | "importState" | "call" | "observe"
  >,
  clock: Clock = new BatchClock(driver),
): SessionService {
  const { replica } = driver;
  const { replacements } = replica;
  const keys = keyService(driver, clock);
  const written = wakingAfterWrites(driver);
  const host = { replica, now: () => clock.now(), wake: () => driver.wake() };
  return {
    ...about,
    ...consistencyService(driver, clock),
    undeferred: (run) => replica.renewals.suspend(run),
    conditionally: (condition, run) =>
      replica.renewals.suspend(() => replica.writer.conditionally(condition, run)),
    flushRenewals: () => {
      replica.renewals.flush(clock.now().wallMs);
      driver.wake();
    },
    knowsAll: () => replica.state !== "joining",
    needsOwnerSearch: () => replica.ownerSearch.isNeeded,
    searchOwner: (query, visit, done) => {
      replica.ownerSearch.start(query, clock.now().monotonicMs, visit, done);
      driver.wake();
    },
    reachesAll: () => !replica.partitions.isAnyPartitioned,
    leavesOut: () => replica.peers.up().some((peer) => peer.phase === "ready" && isLeftOut(peer)),
    beginBatch: () => clock.beginBatch(),
    monotonicMs: () => clock.now().monotonicMs,
    isOfPeerSince: (stamp, sinceMs) => {
      const { monotonicMs, wallMs } = clock.now();
      const sinceWallMs = Math.floor(wallMs - (monotonicMs - sinceMs));
      return !mayBeOfWriter(stamp, replica.writer.tag) && writtenMsOf(stamp) >= sinceWallMs;
    },
    get: (id) => replica.sessions.get(id, clock.now()),
    read: (id, readsBack) => written(replica.sessions.read(id, clock.now(), readsBack)),
    create: (id, attributes, lifetime) =>
      written(replica.sessions.create(id, attributes, lifetime, clock.now())),
    set: (id, attributes, lifetime) =>
      written(replica.sessions.set(id, attributes, lifetime, clock.now())),
    update: (id, attributes, lifetime, update) =>
      written(replica.sessions.update(id, attributes, lifetime, update, clock.now())),
    patch: (id, set, unset, terms) =>
      written(replica.sessions.patch(id, set, unset, clock.now(), terms)),
    touch: (id, idleMs) => written(replica.sessions.touch(id, idleMs, clock.now())),
    destroy: (id, ending) => written(replica.sessions.destroy(id, clock.now(), ending)),
    rotate: (id, newId) => written(replica.sessions.rotate(id, newId, clock.now())),
    replace: (id, attributes, lifetime, replacement, ending) =>
      written(replacements.replace(id, attributes, lifetime, replacement, clock.now(), ending)),
    logOut: (id, ending) => written(replacements.logOut(id, clock.now(), ending)),
    successorsOf: (id) => replacements.successorsOf(id),
    replacedAgoMs: (id) => replacements.replacedAgoMs(id, clock.now()),
    mayHaveImport: () => replica.store.live.hasImport || !keys.holdsAll(),
    destroyAll: (owner, except) => {
      if (except !== undefined) replacements.spared(except, clock.now());
      return written(replica.sessions.destroyAll(owner, except, clock.now()));
    },
    because: (cause, run) => replica.writer.because(cause, clock.now(), run),
    publish: (channel, text, done) => {
      if (isOfNodes(channel)) return done?.();
      replica.messages.publish(channel, text, clock.now().monotonicMs, done);
      driver.wake();
    },
    subscribe: (listener) => replica.messages.subscribe(listener),
    ask: (question, done) => {
      driver.wake();
      replica.messages.questions.ask(Topic.subscribers, question, clock.now().monotonicMs, done);
    },
    answerWith: (answer) => replica.messages.questions.answerWith(Topic.subscribers, answer),
    usage: () => {
      const { chargedBytes: bytes, bytesMax } = replica.store.memory;
      const { evicted, expired } = replica.counters.store;
      return { bytes, sessionBytes: replica.store.bytes, bytesMax, evicted, expired };
    },
    list: (query) => replica.sessions.list(query, clock.now()),
    count: (isNative) => (isNative ? replica.store.live.nativeSize : replica.store.live.size),
    countUnprefixed: () => replica.store.live.unprefixedSize,
    keys,
    ...(replica.backing && { backing: backingService(replica.backing, host) }),
  };
}

/** Returns a pass-through function that wakes the driver if there is data to send. */
function wakingAfterWrites(driver: Omit<ServiceHost, "now">): <T>(result: T) => T {
  const { writer, renewals } = driver.replica;
  let { writes } = writer;
  return (result) => {
    if (writes !== writer.writes || renewals.isFull) driver.wakeForWrites();
    writes = writer.writes;
    return result;
  };
}

export function keyService(
  driver: Omit<ServiceHost, "now">,
  clock: Pick<Clock, "now">,
): KeyService {
  const { replica } = driver;
  const { keyCommands, store, backing } = replica;
  const { largeIds } = store.memory;
  const written = wakingAfterWrites(driver);
  const mayBeBehind = () => replica.state !== "ready" || replica.partitions.mayBeBehind();
  return {
    nowMs: () => keyCommands.machineMs(clock.now()),
    ageMs: (stampTime) => clock.now().wallMs - stampWallMs(stampTime),
    lookUp: (id, isUse, mayBeStale) =>
      written(keyCommands.lookUp(id, isUse, clock.now(), mayBeStale)),
    edit: (id, held, edit) => written(keyCommands.edit(id, held, edit, clock.now())),
    renew: (held, edit) => {
      const undo = replica.renewals.checkpoint(held.record.id);
      return written(keyCommands.renew(held, edit, clock.now())) ? undo : undefined;
    },
    isOnAllPeers: (held) => keyCommands.isOnAllPeers(held, clock.now()),
    mayBackdateEnd: (held) => keyCommands.mayBackdateEnd(held, clock.now()),
    evictedUnsentBytes: () => store.records.evictedUnsentBytes,
    discard: (held, by) => written(keyCommands.discard(held, by, clock.now())),
    ids: (prefix, after, countMax) => {
      const ids: string[] = [];
      for (const id of store.live.ids(prefix, after, undefined)) {
        if (ids.push(id) >= countMax) break;
      }
      return ids;
    },
    count: (prefix) => store.live.countWith(prefix),
    isEvicted: (id) => {
      if (backing === undefined) return store.hasStub(id);
      if (backing.isUsable(id)) return false;
      backing.load(id, false, () => {});
      driver.wake();
      return true;
    },
    droppedTombstoneTime: (id) => store.droppedTombstoneTime(id),
    markInUse: () => store.inUse.begin(),
    holdsAll: () => backing === undefined && !store.isIncomplete && !mayBeBehind(),
    unsent: () => replica.dirtyRecords,
    sessionBytesMax: () => replica.sessions.sessionBytesMax,
    isLarge: (id) => largeIds.size > 0 && largeIds.has(id),
    isRoomy: () => store.canRefill,
    isCache: backing !== undefined,
    mayBeBehind,
  };
}

function consistencyService(
  driver: ServiceHost,
  clock: Clock,
): Pick<SessionService, "check" | "resolve" | "saves" | "mark" | "replicate" | "lease"> {
  const { reads, barrier, leases, writer } = driver.replica;
  const nowMs = () => clock.now().monotonicMs;
  const timed = (lease: KeyLease): Lease => ({
    isValid: () => {
      // The write gets this time as its stamp, so after a pause it cannot override later writes.
      clock.beginBatch();
      return lease.isValid(nowMs());
    },
    release: (done) => {
      lease.release(nowMs(), done);
      driver.wake();
    },
  });
  return {
    check: (id, need) => {
      // Reading the clock detects whether this process was paused.
      clock.now();
      return reads.check(id, need);
    },
    resolve: (ids, need, done) => {
      if (reads.resolve(ids, need, nowMs(), done)) driver.wake();
    },
    saves: () => writer.saves,
    mark: () => barrier.mark,
    replicate: (ack, done, since) => {
      driver.wakeForWrites();
      return barrier.wait(ack, nowMs(), done, since);
    },
    lease: (scopes, done) => {
      leases.acquire(scopes, nowMs(), (lease) => done(lease && timed(lease)));
      driver.wake();
    },
  };
}
