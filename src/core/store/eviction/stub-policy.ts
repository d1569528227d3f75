import { limits } from "../../../protocol/limits.ts";
import { isKeepMark, keptFromMs } from "../../../session/keep-mark.ts";
import { merge } from "../../../session/merge.ts";
import { isNote, type SessionDelta } from "../../../session/record.ts";
import { isMinorEnd } from "../../../session/tombstone.ts";
import type { Counters } from "../../counters.ts";
import {
  compareHashes,
  isDead,
  type Stub,
  type Stubs,
  stubOf,
  stubVersionMax,
} from "../digest/stubs.ts";
import type { ExpiryQueue } from "../expiry/expiry-queue.ts";
import { currentSlot, isPast, slotOf } from "../expiry/expiry-wheel.ts";
import type { Horizon } from "../expiry/horizon.ts";
import type { Records } from "../packed/records.ts";
import { measureBytes, StoredRecord } from "../stored-record.ts";
import type { StoreCapacity } from "./capacity.ts";
import type { EvictionPolicy } from "./policy.ts";
import { countEviction, type Segment } from "./segments.ts";

interface Parts {
  readonly records: Records;
  readonly stubs: Stubs;
  readonly capacity: StoreCapacity;
  readonly expiryQueue: ExpiryQueue;
  readonly horizon: Horizon;
  readonly counters: Counters["store"];
}

/** Keeps a stub of each record that does not fit, so that the digest still equals those of peers. */
export class StubPolicy implements EvictionPolicy {
  hasEvicted = false;
  logoutDroppedMs = 0;
  logoutMissedUntilMs = 0;
  hasDroppedAged = false;
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** A record is admitted if it fits without evicting one of equal or higher priority. */
  admits(whole: SessionDelta, wallMs: number): boolean {
    const { capacity, expiryQueue } = this.#parts;
    if (
      whole.attributes.some(isKeepMark) &&
      expiryQueue.isKeptExpired(this.#recordOf(whole), wallMs)
    ) {
      return capacity.fitsExpired(measureBytes(whole));
    }
    if (capacity.fits(whole.life?.alive === false ? 0 : measureBytes(whole))) return true;
    // An aged tombstone has no stub, so the limits decide on it once it is stored.
    if (whole.life?.alive === false) return expiryQueue.isAged(this.#recordOf(whole), wallMs);
    return whole.life !== undefined && capacity.outranks(this.#recordOf(whole));
  }

  storeAsStub(whole: SessionDelta, wallMs: number): boolean | undefined {
    const { stubs, expiryQueue } = this.#parts;
    const record = this.#recordOf(whole);
    if (isPast(expiryQueue.forgetAtMs(record), wallMs)) return false;
    const stub = this.#stubOf(record, expiryQueue.isKeptExpired(record, wallMs));
    if (isDead(stub)) this.#noteDropped(record);
    else if (stubs.full && !stubs.has(record.idHash)) {
      stubs.markIncomplete(stub.endSlot);
      return undefined;
    }
    const own = stubs.find(record.idHash);
    if (own === undefined) return stubs.put(stub);
    const isSame = compareHashes(own.fingerprint, stub.fingerprint) === 0;
    const version = isSame ? own.version : Math.min(own.version + 1, stubVersionMax);
    return stubs.put({ ...stub, version });
  }

  mergeStub(stub: Stub, wallMs: number, isJoining = false): boolean | undefined {
    const { records, stubs, expiryQueue } = this.#parts;
    if (stub.endSlot > 0 && stub.endSlot <= currentSlot(wallMs)) return false;
    if (isJoining) records.markIfDifferent(stub.idHash, stub.fingerprint);
    if (records.holds(stub.idHash)) return false;
    // The peer may not know yet that the tombstone retention was lowered.
    const isCapped = isDead(stub) && wallMs < expiryQueue.loweredMs + limits.freshMs;
    const endSlot = Math.min(stub.endSlot, slotOf(wallMs + expiryQueue.retentionMs));
    return stubs.merge(isCapped ? { ...stub, endSlot } : stub);
  }

  evicting(record: StoredRecord, from: Segment): void {
    const { expiryQueue, horizon } = this.#parts;
    if (record.keepMs > expiryQueue.retentionMs) horizon.note("unaged", keptFromMs(record));
    this.hasEvicted = true;
    if (!isNote(record.id)) countEviction(this.#parts.counters, from);
  }

  dropping(ended: StoredRecord): void {
    const counter = this.#isMinor(ended) ? "minorTombstonesDropped" : "tombstonesDropped";
    this.#parts.counters[counter] += 1;
    this.#noteDropped(ended);
  }

  removed(record: StoredRecord, from: StoredRecord["place"]): void {
    if (from === "aged") this.hasDroppedAged = true;
    else this.#parts.stubs.put(this.#stubOf(record, from === "expired"));
  }

  /** Builds a record without storing it. */
  #recordOf(whole: SessionDelta): StoredRecord {
    const record = new StoredRecord(whole.id, this.#parts.records.hashOf(whole.id));
    merge(record, whole, record.idHash, { high: 0, low: 0 });
    return record;
  }

  /** The stub of a session or a tombstone ends when clients would stop seeing that record. */
  #stubOf(record: StoredRecord, isExpired: boolean): Stub {
    const queue = this.#parts.expiryQueue;
    return stubOf(record, isExpired ? queue.forgetAtMs(record) : queue.dueAtMs(record), isExpired);
  }

  #isMinor(ended: StoredRecord): boolean {
    return ended.life.alive ? !this.#parts.capacity.isSession(ended) : isMinorEnd(ended.life);
  }

  #noteDropped(ended: StoredRecord): void {
    const { expiryQueue: queue, horizon } = this.#parts;
    const [endedMs, untilMs] = [keptFromMs(ended), queue.forgetAtMs(ended)];
    if (untilMs > endedMs + queue.retentionMs + limits.expirySlotMs)
      horizon.note("unaged", endedMs);
    if (this.#isMinor(ended)) return;
    if (!ended.life.alive) horizon.note("dropped", endedMs);
    // A short keep mark counts like a logout that would have been kept until the same time.
    const logoutMs = Math.min(endedMs, untilMs - queue.retentionMs);
    this.logoutDroppedMs = Math.max(this.logoutDroppedMs, logoutMs);
    this.logoutMissedUntilMs = Math.max(this.logoutMissedUntilMs, untilMs);
  }
}
