import type { Now } from "../../base/now.ts";
import type { DeltaCodec, DeltaPacker } from "../../protocol/delta-codec.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { HybridClock } from "../../session/hybrid-clock.ts";
import { hasLife, latestTime, type SessionDelta, wholeDelta } from "../../session/record.ts";
import { stampsPerMs, stampTimeOf } from "../../session/stamp.ts";
import type { Sessions } from "../commands/sessions.ts";
import type { Counters } from "../counters.ts";
import { isAfterEnd } from "../store/expiry/lifetime.ts";
import type { Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import type { Audit } from "./audit.ts";
import type { Backlog } from "./backlog.ts";
import { limits } from "./limits.ts";
import { hasEndedBefore, mergeStored, stateOf } from "./merge-stored.ts";
import type { Copies } from "./notice.ts";
import type { Mark, Validity } from "./validity.ts";

export interface CacheParts {
  readonly store: Store;
  readonly codec: DeltaCodec;
  readonly clock: HybridClock;
  readonly sessions: Pick<Sessions, "arrived">;
  readonly counters: Counters;
}

/** What the parts of `Backing` share. */
export interface SharedParts extends CacheParts {
  readonly backlog: Backlog;
  readonly validity: Validity;
  readonly audit: Audit;
}

/**
 * Loads records from the backing store into memory and forwards them to peers. Behind a round-robin
 * load balancer a returning user reaches every node, so one node reads the record and the others
 * get copies.
 */
export class Cache {
  readonly #parts: SharedParts;
  readonly #copies: DeltaPacker;

  constructor(parts: SharedParts) {
    this.#parts = parts;
    this.#copies = parts.codec.packer();
  }

  /**
   * Merges the record that the backing store had for this id after `mark`. `stored` is undefined if
   * it had nothing that this node lacks. Returns whether the id is now valid.
   */
  take(id: string, stored: SessionDelta | undefined, mark: Mark, now: Now): boolean {
    const isComplete = this.#parts.validity.isComplete(id, mark);
    if (!this.#merge(id, stored, now) || !isComplete) return false;
    this.#validate(id, mark.atMs, now);
    return true;
  }

  /** Merges a record without applying pending destroys, so that the caller can count its own. */
  takeFor(stored: SessionDelta, now: Now): void {
    this.#merge(stored.id, stored, now, false);
  }

  /** Merges a record. Returns true if that succeeded without adding a record to memory. */
  keep(stored: SessionDelta, now: Now): boolean {
    const { store } = this.#parts;
    const wasHeld = store.has(stored.id);
    return this.#merge(stored.id, stored, now) && (wasHeld || !store.has(stored.id));
  }

  /** Queues a copy of the record for the peers. */
  share(id: string): void {
    const record = this.#parts.store.peek(id);
    if (record === undefined || this.#copies.bytes >= limits.backingCopiesBytesMax) return;
    this.#copies.add(wholeDelta(record), Number.POSITIVE_INFINITY);
  }

  get hasShared(): boolean {
    return this.#copies.count > 0;
  }

  takeShared({ wallMs }: Now): Copies {
    return { kind: "copies", time: stampTimeOf(wallMs), block: this.#copies.take() };
  }

  /**
   * Merges a peer's copies. A copy lacks at most the writes then in flight to that peer, so it is
   * valid if this node has kept all writes since. Otherwise it only updates an existing record.
   */
  takeCopies({ time, block }: Copies, mayValidate: boolean, now: Now): void {
    const { store, codec, counters } = this.#parts;
    const sinceTime = time - protocolLimits.underWayMs * stampsPerMs;
    const records = codec.open(block);
    if (records === undefined) counters.stream.badBlocks += 1;
    for (const record of records ?? []) {
      const { id } = record;
      const atMs = mayValidate
        ? this.#parts.validity.validationTimeOf(id, sinceTime, now)
        : undefined;
      if (atMs === undefined && !store.has(id)) continue;
      if (!this.#merge(id, record, now) || atMs === undefined) continue;
      store.protect(id);
      this.#validate(id, atMs, now);
    }
  }

  #validate(id: string, atMs: number, { wallMs }: Now): void {
    if (this.#recentPart(id, wallMs) === undefined) this.#parts.store.records.settle(id);
    this.#parts.validity.validate(id, atMs);
  }

  /** A recent update may have overtaken its create, which only peers have so far. */
  #recentPart(id: string, wallMs: number): StoredRecord | undefined {
    const { store } = this.#parts;
    const part = store.isPartial(id) ? store.peek(id) : undefined;
    const sinceTime = stampTimeOf(wallMs - protocolLimits.underWayMs);
    return part && !hasLife(part) && part.newest.time >= sinceTime ? part : undefined;
  }

  /** Returns false if the record is stamped in the future, or is too large for this node. */
  #merge(id: string, stored: SessionDelta | undefined, now: Now, mayEnd = true): boolean {
    const { store, clock, sessions } = this.#parts;
    const spilled = this.#parts.backlog.spilled(id);
    const base = stored && spilled && mergeStored(stateOf(stored), wholeDelta(spilled)).state;
    const rest = base ?? spilled;
    const delta = rest === undefined ? stored : wholeDelta(rest);
    if (delta === undefined) return true;
    if (!clock.observe(latestTime(delta), now.wallMs)) return false;
    const held = store.peek(id);
    if (held?.life.alive && hasEndedBefore(stateOf(delta), held)) return true;
    // The stored end may be that of an earlier life. The record stays partial, so that peers are asked.
    const part = this.#recentPart(id, now.wallMs);
    if (part !== undefined && isAfterEnd(wholeDelta(part), stateOf(delta))) return true;
    const applied = store.load(delta, now.wallMs);
    if (applied && held === undefined && spilled === undefined)
      this.#parts.audit.exempt(applied.record);
    if (applied?.changed && mayEnd) sessions.arrived(applied.record, delta, now);
    return applied?.record.isEvicted !== true;
  }
}
