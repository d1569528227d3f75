import type { Loader, Lookup } from "../backing/seam.ts";
import type { Join } from "../lifecycle/join.ts";
import type { Evidence } from "../membership/evidence.ts";
import type { Uses } from "../membership/uses.ts";
import { mustBeAskedOnMiss } from "../peer-view.ts";
import type { Puller } from "../reconcile/puller.ts";
import type { Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import type { Doubt, Need, Resolved } from "./doubts.ts";
import { anyMayKnowMore, type Fetcher } from "./fetcher.ts";
import type { Freshness } from "./freshness.ts";
import { ReadRepair } from "./read-repair.ts";
import type { Receipts } from "./receipts.ts";
import { showsWrite } from "./shows-write.ts";

interface Parts extends Uses<"peers" | "counters"> {
  /** The tag in this node's stamps. */
  readonly tag: number;
  readonly store: Store;
  readonly evidence: Evidence;
  readonly join: Join;
  readonly puller: Puller;
  readonly freshness: Freshness;
  readonly receipts: Receipts;
  readonly fetcher: Fetcher;
  readonly loader: Loader;
}

/**
 * Decides whether a command may be answered from memory, and otherwise asks peers and the backing
 * store. Every command passes `check`; only those with a doubt go on to `resolve`.
 */
export class Reads {
  readonly #parts: Parts;
  readonly #repair: ReadRepair;
  #nowMs = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#repair = new ReadRepair(parts, parts.counters.consistency);
  }

  /** Returns the first doubt, or undefined if memory may answer. It allocates nothing. */
  check(id: string, need: Need = "read"): Doubt | undefined {
    return (
      this.#doubtOfPeers(id, need) ?? (this.#parts.loader.isHit(id) ? undefined : "cache_stale")
    );
  }

  /** Resolves the doubts about these ids and calls `done` once. Returns true if that is pending. */
  resolve(
    ids: readonly string[],
    need: Need,
    nowMs: number,
    done: Resolved,
    tries = 1,
    beganMs = nowMs,
  ): boolean {
    const { loader } = this.#parts;
    const staleMs = loader.staleMs;
    this.#nowMs = nowMs;
    const doubted = ids.filter((id) => this.check(id, need) !== undefined);
    let open = doubted.length;
    let failure: Doubt | undefined;
    if (open === 0) done();
    const ended: Resolved = (doubt) => {
      // A login may proceed if only the backing store failed, so other failures take precedence.
      if (failure === undefined || failure === "cache_stale") failure = doubt ?? failure;
      open -= 1;
      if (open > 0) return;
      // The cache may have evicted or invalidated one record while another was read.
      const hasLeft = failure === undefined && ids.some((id) => !loader.isUsable(id));
      if (hasLeft && loader.mayRetry(tries, loader.staleMs !== staleMs, this.#nowMs - beganMs)) {
        this.resolve(ids, need, this.#nowMs, done, tries + 1, beganMs);
      } else done(this.#verdict(ids, need, hasLeft ? "cache_stale" : failure));
    };
    for (const id of doubted) loader.lookUp(id, this.#lookupOf(id, need, ended));
    return open > 0;
  }

  /** Whether a peer or the backing store may have renewed this record, unknown to this node. */
  mayLackRenewal(record: StoredRecord): boolean {
    const { join, peers, store } = this.#parts;
    if (join.phase === "joining") return true;
    // A peer that starts has renewed nothing that a running node has missed.
    for (const peer of peers.all())
      if (peer.phase !== "joining" && mustBeAskedOnMiss(peer)) return true;
    return this.#doubtOfPeers(record.id, "read") !== undefined || store.backing.isStale(record);
  }

  /** Whether this node has all acknowledged writes, and no earlier command is still waiting. */
  get isFresh(): boolean {
    return this.#parts.freshness.sources?.length === 0 && this.#repair.isIdle;
  }

  /** Whether enough nodes are reachable for `nodesMin`, and answer if reads must ask them. */
  get hasMinimum(): boolean {
    return this.#parts.evidence.hasMinimum && !this.#parts.freshness.quorum.isLost;
  }

  /** Whether commands wait because this node may be behind. */
  get hasReaders(): boolean {
    return !this.#repair.isIdle;
  }

  get dueMs(): number {
    return this.#repair.dueMs;
  }

  resumed(_pausedMs: number, nowMs: number): void {
    this.#repair.resumed(nowMs);
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#repair.tick(this.#parts.freshness.sources, nowMs);
  }

  #doubtOfPeers(id: string, need: Need): Doubt | undefined {
    return this.#doubtOfRecord(id, need) ?? (this.isFresh ? undefined : "behind");
  }

  /** The doubts that a fetch removes. */
  #doubtOfRecord(id: string, need: Need): Doubt | undefined {
    const { store, peers, join, fetcher, tag, loader } = this.#parts;
    if (!this.hasMinimum) return "below_minimum";
    if (join.isDoubtful) return "restored";
    if (store.needsFetch(id)) return "evicted";
    // A cache asks the backing store first, which gets a new record later than the peers do.
    if (need === "linked" && !store.knows(id) && loader.isUsable(id)) return "evicted";
    // The store lookup comes last, since this node is nearly always ready and in sync.
    const isJoining = join.phase !== "ready";
    const mayBeElsewhere = isJoining || (need !== "create" && anyMayKnowMore(peers));
    if (mayBeElsewhere && !store.knows(id) && !fetcher.isAbsent(id)) {
      return isJoining ? "joining" : "maybe_elsewhere";
    }
    if (typeof need === "string") return undefined;
    const record = store.peek(id);
    const isOwn = need.tag === tag && record?.gaveUp !== true;
    return isOwn || (record !== undefined && showsWrite(record, need))
      ? undefined
      : "write_missing";
  }

  #lookupOf(id: string, need: Need, done: Resolved): Lookup {
    let hasAsked = false;
    const needsPeers = () => this.#doubtOfPeers(id, need) !== undefined;
    const askPeers = (then: () => void) => {
      hasAsked = true;
      this.#askPeers(id, need, (failure) => (failure ? done(failure) : then()));
    };
    return {
      done,
      needsPeers,
      askPeers,
      storeAnswered: (isLoaded, nowMs, then) => {
        this.#nowMs = Math.max(this.#nowMs, nowMs);
        if (isLoaded) then();
        // A lock is granted without the backing store, so only the peers can show that it is held.
        else if (need === "lock" && !hasAsked && needsPeers()) askPeers(() => done("cache_stale"));
        else done("cache_stale");
      },
    };
  }

  #askPeers(id: string, need: Need, done: Resolved): void {
    const repair = () =>
      this.#repair.read(id, (isRead) => (isRead ? this.#fetch(id, need, done) : done("behind")));
    if (!this.isFresh) repair();
    // A joining node may meet its first peer only during the fetch.
    else this.#fetch(id, need, (failure) => (failure || this.isFresh ? done(failure) : repair()));
  }

  #fetch(id: string, need: Need, done: Resolved): void {
    const doubt = this.#doubtOfRecord(id, need);
    if (doubt === "below_minimum") this.#parts.counters.membership.belowMinimum += 1;
    // The doubt is checked again, since a silent peer may have been replaced meanwhile.
    const ended = (isKnown: boolean) => done(isKnown ? undefined : this.#doubtOfRecord(id, need));
    const write = typeof need === "string" ? undefined : need;
    if (doubt === undefined || doubt === "below_minimum") done(doubt);
    else this.#parts.fetcher.start(id, write, this.#nowMs, ended);
  }

  #verdict(ids: readonly string[], need: Need, doubt: Doubt | undefined): Doubt | undefined {
    const { loader, store, join } = this.#parts;
    if (doubt !== undefined && !this.hasMinimum) return "below_minimum";
    if (doubt !== "cache_stale") return doubt;
    const isFreeLock =
      need === "lock" && !ids.some((id) => store.knows(id) && store.peek(id)?.life.alive);
    const isLogin =
      (need === "create" || need === "save" || isFreeLock) && join.phase !== "joining";
    return isLogin && loader.takesBlindWrites ? undefined : doubt;
  }
}
