import type { Now } from "../../base/now.ts";
import type { HybridClock } from "../../session/hybrid-clock.ts";
import type { SessionDelta } from "../../session/record.ts";
import { earliestTime } from "../../session/restamp.ts";
import { type Stamp, stampTimeOf } from "../../session/stamp.ts";
import type { Effect } from "../renewals/classify.ts";
import { isUse } from "../store/change.ts";
import type { OlderCopies } from "../store/expiry/older-copies.ts";
import type { Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import { type Cause, Causes } from "./causes.ts";
import type { WriteOutcome } from "./commands.ts";
import { Backdating } from "./conditional-writes.ts";
import { limits } from "./limits.ts";
import type { PendingDestroys } from "./pending-destroys.ts";

/**
 * What a command under a lease depends on: the values of its keys, or only that they exist. A
 * `transaction` depends on the values of several keys, and its writes reach a peer together.
 */
export type Condition = "values" | "existence" | "transaction";

interface Parts {
  readonly store: Store;
  readonly olderCopies: OlderCopies;
  readonly clock: HybridClock;
  readonly pendingDestroys: PendingDestroys;
}

export interface WriterHooks {
  /** A write is about to be merged into this record. */
  willChange(record: StoredRecord, delta: SessionDelta): void;
  /** A write is to be sent to the peers. */
  changed(record: StoredRecord, stamp: Stamp, delta?: SessionDelta): void;
  /** One command has changed both records, and no peer must learn of one without the other. */
  movedTogether(source: StoredRecord, target: StoredRecord): void;
}

/**
 * Makes the writes of this node, for `Sessions` and `KeyCommands`. Each gets one stamp, is merged into
 * the store like a delta from a peer, and is then queued for sending.
 */
export class Writer {
  /** Counts writes other than touches, so that a caller can tell whether it made one. */
  saves = 0;
  /** Counts the deletions that may be logouts, which are all but the releases of locks. */
  deletions = 0;
  /** Counts all writes that are to be sent in this turn. */
  writes = 0;
  /** The condition and the cause of the running command. */
  condition: Condition | undefined;
  cause: Cause = "app";
  readonly causes = new Causes();
  /** The tag of this boot in stamps. */
  readonly tag: number;
  readonly hooks: WriterHooks;
  readonly #parts: Parts;
  readonly #store: Store;
  readonly #clock: HybridClock;
  /** The first record that the running transaction has written. */
  #firstOfTransaction: StoredRecord | undefined;

  constructor(tag: number, parts: Parts, hooks: WriterHooks) {
    this.tag = tag;
    this.hooks = hooks;
    this.#parts = parts;
    this.#store = parts.store;
    this.#clock = parts.clock;
  }

  /** Runs a command that holds a lease, so that plain writes which it has not seen win. */
  conditionally<T>(condition: Condition, run: () => T): T {
    const outer = this.condition;
    this.condition = condition;
    try {
      return run();
    } finally {
      this.condition = outer;
      if (outer === undefined) this.#firstOfTransaction = undefined;
    }
  }

  /** Runs commands, and records their cause for `sessioncast why`. Of nested calls, the outermost counts. */
  because<T>(cause: Cause, { wallMs }: Now, run: () => T): T {
    if (this.cause !== "app") return run();
    const before = this.#clock.time;
    this.cause = cause;
    try {
      return run();
    } finally {
      this.cause = "app";
      const [first, last] = [Math.max(before + 1, stampTimeOf(wallMs)), this.#clock.time];
      if (last >= first) this.causes.note(first, last, cause, before);
    }
  }

  /** Call it when a step of the cluster time has shifted stamps. */
  restamped(): void {
    this.causes.restamped(this.#clock.time);
  }

  /** Returns the backdated stamps for a write, or undefined outside a conditional command. */
  backdating(id: string, present: Stamp, wallMs: number, begins = false): Backdating | undefined {
    return this.condition && new Backdating(this.#store, id, present, wallMs, begins);
  }

  /**
   * Keeps writes before a coming cutoff, until `adoptCutoff` or a peer's stamp moves the clock past it.
   * So the cutoff never falls within a command. Returns false if a later stamp was issued already.
   */
  expectCutoff(time: number): boolean {
    this.#clock.ceiling = time - limits.stampsBeforeCutoff;
    return this.#clock.issuedTime < time;
  }

  /**
   * Makes each write from now on later than a cutoff for `destroyAsOf`, which may be a peer's. Returns
   * false if that stamp time is too far ahead.
   */
  adoptCutoff(time: number, { wallMs }: Now): boolean {
    this.#clock.ceiling = Number.POSITIVE_INFINITY;
    if (!this.#clock.observe(time, wallMs)) return false;
    this.causes.note(time, time, "operator_all");
    return true;
  }

  /**
   * Merges a write, and queues all changes from `stamp` on for sending. `held` saves a lookup. With
   * `hidden`, no client can see any copy of the record, so its expiry is not remembered.
   */
  write(
    delta: SessionDelta,
    wallMs: number,
    stamp: Stamp,
    held?: StoredRecord,
    effect: Effect | "hidden" = isUse(delta) ? "touched" : "saved",
  ): WriteOutcome {
    if (delta.life?.alive === true) this.#parts.pendingDestroys.cancel(delta.id);
    this.writes += 1;
    if (effect === "saved") this.saves += 1;
    if (held !== undefined) this.hooks.willChange(held, delta);
    const found = held && this.#store.records.isCurrent(held) ? held : this.#store.find(delta.id);
    const marked =
      effect === "hidden" ? delta : this.#parts.olderCopies.markWrite(found, delta, wallMs);
    const applied = this.#store.apply(marked, wallMs, found);
    // A session that ends the moment it starts is not worth keeping.
    if (applied === undefined) return { applied: true, stamp, refusal: undefined };
    const { record } = applied;
    if (record.dirtySince === undefined) {
      record.queuedTime = stampTimeOf(wallMs);
      this.#store.records.cacheWrite(record, marked.attributes);
    }
    if (this.condition !== undefined) record.noteBackdated(delta);
    this.hooks.changed(record, stamp, delta);
    if (this.condition === "transaction") {
      this.#firstOfTransaction ??= record;
      const first = this.#firstOfTransaction;
      if (first !== record) this.hooks.movedTogether(first, record);
    }
    return { applied: true, stamp, refusal: undefined };
  }

  /** Resends a record, whoever wrote it. An old create is omitted, since peers would refuse it. */
  resend(id: string, { wallMs }: Now): void {
    const held = this.#store.peek(id);
    if (held === undefined) return;
    if (held.dirtySince === undefined) held.queuedTime = stampTimeOf(wallMs);
    const oldTime = stampTimeOf(wallMs - this.#store.tombstoneRetentionMs / 2);
    const time = held.life.stamp.time < oldTime ? oldTime : earliestTime(held);
    this.hooks.changed(held, { time, tag: this.tag });
  }

  stamp(wallMs: number): Stamp {
    return { time: this.#clock.issue(wallMs), tag: this.tag };
  }
}
