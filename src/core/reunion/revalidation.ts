import type { Now } from "../../base/now.ts";
import { rangesOf } from "../../protocol/datagram-room.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Hash64 } from "../../session/fingerprint.ts";
import { tombstone } from "../../session/tombstone.ts";
import type { Sessions } from "../commands/sessions.ts";
import type { Peer } from "../membership/peer.ts";
import type { Puller } from "../reconcile/puller.ts";
import { leafCount, leafLevel } from "../store/digest/digest-trie.ts";
import { isVisible } from "../store/expiry/lifetime.ts";
import type { Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import { limits } from "./limits.ts";

export interface RevalidationParts {
  readonly store: Store;
  readonly puller: Puller;
  readonly sessions: Pick<Sessions, "stamp" | "write" | "saves">;
}

/** One transfer: its leaves, and their old sessions that have not arrived yet (hash to id). */
interface Pull {
  readonly peer: Peer;
  readonly leaves: readonly number[];
  readonly unseen: Map<string, string>;
}

interface Reader {
  readonly id: string;
  readonly untilMs: number;
  readonly done: (isValid: boolean) => void;
}

/**
 * Compares this node's sessions from before a long split with a peer of the other side, leaf by
 * leaf, and destroys those that the peer lacks. It may have forgotten their logout. The others are
 * merged as after any partition, so their changes on this side are kept.
 *
 * Tombstones, unlike a local drop, also reach the nodes and disks of this side that are away now.
 */
export class Revalidation {
  /** The number of destroyed sessions and keys. */
  ended = 0;
  /** Sessions that began up to this stamp time are old. */
  readonly oldTime: number;
  /**
   * Sessions that were renewed after this stamp time are kept. The peer would still remember their
   * logout, so if it lacks one, that has merely expired there.
   */
  readonly #idleTime: number;
  /** The peer that the finished leaves were compared with. */
  peer: Peer | undefined;
  readonly #parts: RevalidationParts;
  readonly #isDone = new Uint8Array(leafCount);
  /** All leaves before this one are done. */
  #leaf = 0;
  #readers: Reader[] = [];
  /**
   * The running transfers. Leaves that clients wait for have their own, so that no large one delays
   * them.
   */
  readonly #pulls = new Map<"all" | "readers", Pull>();
  #retryMs = Number.NEGATIVE_INFINITY;
  #now: Now = { monotonicMs: 0, wallMs: 0 };

  constructor(parts: RevalidationParts, oldTime: number, idleTime: number) {
    this.#parts = parts;
    this.oldTime = oldTime;
    this.#idleTime = idleTime;
  }

  get isOver(): boolean {
    return this.#leaf === leafCount;
  }

  /** Whether this node holds an old session with this id that it has not compared yet. */
  doubts(id: string): boolean {
    const record = this.#parts.store.peek(id);
    return record !== undefined && this.#isDoubtful(record);
  }

  /** Compares a session before all others. Calls `done` later, with false after a timeout. */
  hurry(id: string, nowMs: number, done: Reader["done"]): void {
    this.#readers.push({ id, untilMs: nowMs + protocolLimits.readRepairMsMax, done });
  }

  /** A transfer from this peer has brought a record with a life, or the stub of a live one. */
  arrived(peer: Peer, idHash: Readonly<Hash64>): void {
    for (const pull of this.#pulls.values()) {
      if (pull.peer === peer) pull.unseen.delete(keyOf(idHash));
    }
  }

  /** `peer` is the one to ask, if there is one now. */
  tick(peer: Peer | undefined, now: Now): void {
    this.#now = now;
    const { monotonicMs } = now;
    this.#answer(({ id, untilMs }) => !this.doubts(id) || monotonicMs >= untilMs);
    if (peer === undefined || monotonicMs < this.#retryMs) return;
    if (peer !== this.peer) {
      this.peer = peer;
      this.#isDone.fill(0);
      this.#leaf = 0;
    }
    if (this.#readers.length > 0 && !this.#pulls.has("readers")) {
      const leaves = new Set(this.#readers.map(({ id }) => this.#parts.store.leafOf(id)));
      this.#pull("readers", peer, leaves);
    }
    if (!this.#pulls.has("all")) this.#pull("all", peer, this.#openLeaves());
  }

  /** Ends the revalidation, and answers the clients that still wait. */
  close(): void {
    this.#isDone.fill(1);
    this.#answer(() => true);
  }

  #answer(isDue: (reader: Reader) => boolean): void {
    const readers = this.#readers;
    this.#readers = [];
    for (const reader of readers) {
      if (isDue(reader)) reader.done(!this.doubts(reader.id));
      else this.#readers.push(reader);
    }
  }

  #isDoubtful(record: StoredRecord): boolean {
    const { leaf, row, life, expiry } = record;
    const isOld = life.stamp.time <= this.oldTime && expiry.stamp.time <= this.#idleTime;
    // What has expired during a long sleep needs no tombstone, even if the sweep has yet to reach it.
    return this.#isDone[leaf] === 0 && row > 0 && isOld && isVisible(record, this.#now.wallMs);
  }

  *#openLeaves(): Generator<number> {
    for (let leaf = this.#leaf; leaf < leafCount; leaf++) if (!this.#isDone[leaf]) yield leaf;
  }

  /** Pulls as many of these leaves as fit one request. Those without old sessions are done at once. */
  #pull(kind: "all" | "readers", peer: Peer, candidates: Iterable<number>): void {
    const { store, puller, sessions } = this.#parts;
    const leaves: number[] = [];
    const unseen = new Map<string, string>();
    let left: number = limits.revalidatedRecordsMax;
    for (const leaf of candidates) {
      const records = store.records.sessions.ofLeaf(leaf).map((row) => store.records.read(row));
      const old = records.filter((record) => this.#isDoubtful(record));
      for (const { id, idHash } of old) unseen.set(keyOf(idHash), id);
      if (old.length > 0) leaves.push(leaf);
      else this.#finish(leaf);
      left -= records.length;
      if (left <= 0 || leaves.length === rangesOf(peer.path.datagramBytes)) break;
    }
    if (leaves.length === 0) return;
    this.#pulls.set(kind, { peer, leaves, unseen });
    // A key that the other side creates after its answer has a later stamp, and so stays.
    const stamp = sessions.stamp(this.#now.wallMs);
    const ranges = leaves.map((prefix) => ({ level: leafLevel, prefix }));
    puller.read(peer, ranges, this.#now.monotonicMs, (isComplete) => {
      const { monotonicMs, wallMs } = this.#now;
      this.#pulls.delete(kind);
      if (!isComplete || peer !== this.peer) {
        this.#retryMs = monotonicMs + limits.revalidationRetryMs;
        return;
      }
      for (const id of unseen.values()) {
        const record = store.peek(id);
        if (record === undefined || !this.#isDoubtful(record)) continue;
        sessions.write(tombstone(id, stamp, { isMinor: !store.isSession(record) }), wallMs, stamp);
        this.ended += 1;
      }
      for (const leaf of leaves) this.#finish(leaf);
    });
  }

  #finish(leaf: number): void {
    this.#isDone[leaf] = 1;
    while (this.#isDone[this.#leaf] === 1) this.#leaf += 1;
  }

  /** When to tick again if there is a peer to ask. A running transfer causes its own ticks. */
  get dueMs(): number {
    const isWaiting =
      !this.#pulls.has("all") || (this.#readers.length > 0 && !this.#pulls.has("readers"));
    return isWaiting ? this.#retryMs : Number.POSITIVE_INFINITY;
  }
}

function keyOf({ high, low }: Readonly<Hash64>): string {
  return `${high >>> 0} ${low >>> 0}`;
}
