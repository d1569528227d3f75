import { limits } from "../../../protocol/limits.ts";
import { Field, type RecordRows } from "../packed/record-rows.ts";

/**
 * A timing wheel of sessions that may be due to expire. Its slots follow the wall clock, so that
 * all nodes drop a record from their digests together. A session is in one slot at a time. When its
 * lifetime is extended it stays there, and is rescheduled when the slot comes up. The sessions of a
 * slot form a linked list through their rows.
 */
export class ExpiryWheel {
  readonly #rows: RecordRows;
  /** The first row of each slot. */
  readonly #slots = new Map<number, number>();
  #swept = 0;
  /** The first row of each slot that is due, but not emptied yet. */
  readonly #dueSlots = new Map<number, number>();
  /** Since the last sweep: the earliest slot scheduled, and the clock's highest slot. */
  #earliest = Number.POSITIVE_INFINITY;
  #latest = 0;
  /** True if a slot became due again before it was emptied, because the clock was set back. */
  #isDueAgain = false;

  constructor(rows: RecordRows) {
    this.#rows = rows;
  }

  /** Schedules a session for `atMs` (0: never), unless it waits in an earlier slot. */
  schedule(row: number, atMs: number, wallMs: number): void {
    if (atMs === 0) return;
    // A session never enters a slot that is already due. That is judged by the clock, not by the
    // last sweep, since the clock may have been set back.
    const now = currentSlot(wallMs);
    this.#latest = Math.max(this.#latest, now);
    const slot = Math.max(slotOf(atMs), now + 1);
    const waitsIn = this.#rows.get(row, Field.slot);
    if (waitsIn > 0 && waitsIn <= slot) return;
    this.remove(row);
    this.#earliest = Math.min(this.#earliest, slot);
    this.#push(slot, row);
  }

  remove(row: number): void {
    const rows = this.#rows;
    const slot = rows.get(row, Field.slot);
    if (slot === 0) return;
    const before = rows.get(row, Field.slotBefore);
    const after = rows.get(row, Field.slotAfter);
    if (after > 0) rows.set(after, Field.slotBefore, before);
    if (before > 0) rows.set(before, Field.slotAfter, after);
    else {
      const slots = this.#slots.get(slot) === row ? this.#slots : this.#dueSlots;
      if (after > 0) slots.set(slot, after);
      else slots.delete(slot);
    }
    rows.set(row, Field.slot, 0);
  }

  /**
   * Removes and returns up to `countMax` sessions that were due by `untilMs`. Some may have been
   * renewed. `wallMs` must be the present, since an earlier time means that the clock was set back.
   */
  due(wallMs: number, countMax: number, untilMs = wallMs): number[] {
    this.#advanceTo(currentSlot(untilMs), currentSlot(wallMs) < this.#latest);
    this.#latest = currentSlot(wallMs);
    const found: number[] = [];
    for (const first of this.#dueSlots.values()) {
      for (let row = first; row > 0;) {
        if (found.length === countMax) return found;
        const after = this.#rows.get(row, Field.slotAfter);
        this.remove(row);
        found.push(row);
        row = after;
      }
    }
    return found;
  }

  /** Whether due slots may still hold sessions. */
  get behind(): boolean {
    return this.#dueSlots.size > 0 || this.#isDueAgain;
  }

  #push(slot: number, row: number): void {
    const rows = this.#rows;
    const first = this.#slots.get(slot) ?? 0;
    rows.set(row, Field.slot, slot);
    rows.set(row, Field.slotBefore, 0);
    rows.set(row, Field.slotAfter, first);
    if (first > 0) rows.set(first, Field.slotBefore, row);
    this.#slots.set(slot, row);
  }

  /** Moves due slots to `#dueSlots`, so that a session rescheduled into one is not taken twice. */
  #advanceTo(now: number, isSetBack: boolean): void {
    let earliest = Number.POSITIVE_INFINITY;
    for (const slot of this.#findDueSlots(now, isSetBack)) {
      const first = this.#slots.get(slot);
      if (first === undefined) continue;
      if (this.#dueSlots.has(slot)) {
        earliest = Math.min(earliest, slot);
        continue;
      }
      this.#slots.delete(slot);
      this.#dueSlots.set(slot, first);
    }
    this.#swept = now;
    this.#earliest = earliest;
    this.#isDueAgain = earliest <= now;
  }

  /**
   * Lists the due slots, by counting from the last sweep, or by a scan after a jump ahead. If the
   * clock was set back, all are due, since the wrong clock scheduled sessions too far ahead.
   */
  #findDueSlots(now: number, isSetBack: boolean): number[] {
    if (isSetBack) return [...this.#slots.keys()];
    // `#earliest` precedes the last sweep if the clock went back briefly between two sweeps.
    const first = Math.min(this.#swept + 1, this.#earliest);
    if (now - first >= this.#slots.size) {
      return [...this.#slots.keys()].filter((slot) => slot <= now);
    }
    const slots: number[] = [];
    for (let slot = first; slot <= now; slot++) {
      if (this.#slots.has(slot)) slots.push(slot);
    }
    return slots;
  }
}

/** Whether the expiry slot of `atMs` is due. */
export function isPast(atMs: number, wallMs: number): boolean {
  return atMs > 0 && slotOf(atMs) <= currentSlot(wallMs);
}

export function currentSlot(wallMs: number): number {
  return Math.floor(wallMs / limits.expirySlotMs);
}

/** The last slot is in 2106, long after the last possible stamp: stubs have 32 bits for a slot. */
const lastSlot = 0x7ffffffe;

/** The slot in which a record that expires at `atMs` is removed. For both, 0 means never. */
export function slotOf(atMs: number): number {
  return Math.min(Math.ceil(atMs / limits.expirySlotMs), lastSlot);
}
