import { limits as protocolLimits } from "../../../protocol/limits.ts";
import { keepMark, keepMsOf, keptFromMs, keptUntilMs } from "../../../session/keep-mark.ts";
import { headAfter } from "../../../session/merge.ts";
import {
  emptyState,
  hasLife,
  isFixed,
  latestTime,
  type SessionDelta,
  type SessionHead,
} from "../../../session/record.ts";
import { compareStamps, stampWallMs } from "../../../session/stamp.ts";
import {
  briefTermOf,
  briefTerms,
  capped,
  isMinorEnd,
  isYielding,
  type Term,
  tombstone,
} from "../../../session/tombstone.ts";
import { successorStamp } from "../../../session/write-stamps.ts";
import { limits } from "../limits.ts";
import type { Store } from "../store.ts";
import type { StoredRecord } from "../stored-record.ts";
import {
  deadlinesOf,
  deletedEndMs,
  expiresAtMs,
  idleEndMs,
  idleTimeoutAtMs,
  isBefore,
  renewedEndMs,
  termMs,
  tombstoneEndMs,
  visibleUntilMs,
} from "./lifetime.ts";

const never = Number.POSITIVE_INFINITY;
/** Clients round TTLs to seconds and clocks differ, so smaller changes of expiry are ignored. */
const slackMs = protocolLimits.expirySlotMs;

interface LateTtl extends SessionHead {
  readonly id: string;
  /** When the key was written without a TTL. */
  readonly writtenMs: number;
}

/**
 * Decides how long a deletion or expiry is remembered: while an older copy could be alive, or for
 * `endlessKeptMs` if that has no expiry. The copy may be on a disk, in a backing store or behind a
 * partition. Most tombstones need nothing for this, since they keep their session's expiry.
 *
 * Any other change that ends a record before its older copies gets a keep mark. The store keeps a
 * marked record after it has expired, so an older copy that is merged into it expires too. It does
 * not become a tombstone: a node that has missed renewals would then log an active user out.
 *
 * Rate limits and many libraries write a key without a TTL, and set one with the next command. That
 * gets no mark, unless a node is lost at about that time and so may have only the first write.
 * These late TTLs are tracked because a crashed node would otherwise bring an expired counter back.
 */
export class OlderCopies {
  readonly #store: Store;
  readonly #mayBeBehind: () => boolean;
  /** The keys that have just got their TTL in a second command, oldest first. */
  readonly #lateTtls: LateTtl[] = [];

  /** `mayBeBehind` says whether a member may be cut off, and go on renewing its copies. */
  constructor(store: Store, mayBeBehind: () => boolean) {
    this.#store = store;
    this.#mayBeBehind = mayBeBehind;
  }

  /** The shortest tombstone term that outlasts all copies of the deleted value. */
  termFor(deleted: StoredRecord, wallMs: number): Term {
    const endMs = (deleted.life.alive && visibleUntilMs(deadlinesOf(deleted))) || never;
    const keptMs = keptUntilMs(deleted, deleted.keepMs) - slackMs;
    const neededMs = Math.max(endMs + protocolLimits.briefTombstoneMarginMs, keptMs) - wallMs;
    const term = briefTerms.find((each) => termMs(each) >= neededMs);
    return term === undefined || this.#mayBeBehind() ? 0 : term;
  }

  /** Adds a keep mark to a local write if it needs one. */
  markWrite(held: StoredRecord | undefined, delta: SessionDelta, wallMs: number): SessionDelta {
    if (held === undefined)
      return delta.life?.alive === false ? this.#markLost(delta, wallMs) : delta;
    const next = changedHead(held, delta);
    if (next === undefined) return delta;
    const retainedMs = wallMs + this.#store.tombstoneRetentionMs;
    const capMs = (held.life.alive && held.life.absoluteDeadlineMs) || never;
    if (!isMinorEnd(next.life) && deletedEndMs(next) > Math.max(capMs, retainedMs)) {
      const life = capped(next.life);
      return this.#mark(held, { ...delta, life }, { ...next, life }, capMs, wallMs);
    }
    let copiesMs = this.#isExempt(held, next, wallMs) ? 0 : this.#endOf(held);
    const isShortened = held.life.alive && copiesMs > deadlineOf(next) + slackMs;
    if (isShortened && this.#mayBeBehind())
      copiesMs = Math.max(copiesMs, retainedMs, Math.min(capMs, renewedEndMs(held.expiry, wallMs)));
    return this.#mark(held, delta, next, copiesMs, wallMs);
  }

  /** No record gives this tombstone its expiry, so the end of the stub counts. */
  #markLost(end: SessionDelta, wallMs: number): SessionDelta {
    const lostMs = this.#store.lostEnds.peek(end.id) ?? wallMs;
    const keepMs = (lostMs || this.#endlessUntilMs(wallMs)) - wallMs;
    if (keepMs <= this.#store.tombstoneRetentionMs) return end;
    return { ...end, attributes: [keepMark(headAfter(emptyState(end.id), end), keepMs)] };
  }

  /**
   * Like `markWrite`, for a peer's delta: its writer may not have seen our copy. The mark is not
   * streamed. Peers that do not add it themselves get it by anti-entropy.
   */
  markArrival(held: StoredRecord | undefined, delta: SessionDelta, wallMs: number): SessionDelta {
    const next = held && changedHead(held, delta);
    if (held === undefined || next === undefined) return delta;
    const isLasting = !next.life.alive && briefTermOf(next.life) === 0;
    // Locks and keys without an expiry get no mark here. Marks that their writer has not set would
    // keep anti-entropy busy.
    if (!isLasting && (briefTermOf(held.life) === 1 || deadlineOf(next) === never)) return delta;
    const isExempt = this.#isExempt(held, next, stampWallMs(latestTime(delta)));
    // Only its writer knows whether a record that expires at once is mere garbage.
    if (!isLasting && deadlineOf(next) <= wallMs + protocolLimits.clockDriftMsMax) return delta;
    return this.#mark(held, delta, next, isExempt ? 0 : this.#endOf(held), keptFromMs(next));
  }

  /** A peer that was last heard at `heardMs` is gone, and may return with keys that lack their TTL. */
  peerLost(heardMs: number, hasLeft: boolean, wallMs: number): void {
    if (heardMs < wallMs - limits.lateTtlNotedMs) return;
    for (const noted of this.#lateTtls.splice(0)) {
      // Restarts are frequent, and a peer that has left has saved all that it received.
      const apartMs = Math.max(noted.writtenMs - heardMs, heardMs - keptFromMs(noted));
      if (Math.abs(keptFromMs(noted) - heardMs) > limits.lateTtlLostMs) this.#lateTtls.push(noted);
      else this.#remember(noted, !hasLeft || apartMs <= protocolLimits.barrierMsMax, wallMs);
    }
  }

  /** Until when the end of a copy without an expiry is kept. The horizon notes that it is not for ever. */
  #endlessUntilMs(wallMs: number): number {
    this.#store.horizon.note("endless", wallMs);
    return wallMs + Math.max(protocolLimits.endlessKeptMs, this.#store.tombstoneRetentionMs);
  }

  /** Keeps a key for the retention at least. Every node that tracked its late TTL does the same. */
  #remember(noted: LateTtl, isLikely: boolean, wallMs: number): void {
    const [store, { id }] = [this.#store, noted];
    const held = store.peek(id);
    const isExpired =
      !(noted.life.alive && isBefore(wallMs, deadlinesOf(noted))) && !store.hasStub(id);
    const fromMs = keptFromMs(noted);
    const keepMs = isLikely ? this.#endlessUntilMs(fromMs) - fromMs : store.tombstoneRetentionMs;
    const attributes = [keepMark(held ?? noted, keepMs)];
    if (held === undefined ? isExpired : held.life.alive)
      store.apply({ ...noted, attributes }, wallMs);
    else if (held !== undefined && mayBeRevived(held, wallMs)) this.#lateTtls.push(noted);
    else if (held?.hasEnded) {
      // The next holder of a lock may have a write in flight, so keep the floor and stamp time.
      const stamp = briefTermOf(held.life) > 0 ? successorStamp(held.life.stamp) : undefined;
      const life = stamp && tombstone(id, stamp, { isMinor: true }).life;
      store.apply({ id, life, floor: undefined, attributes, expiry: undefined }, wallMs);
    }
  }

  /** Whether the key was just written without a TTL, and this change sets it, leaves it or releases a lock. */
  #isExempt(held: StoredRecord, next: SessionHead, wallMs: number): boolean {
    if (!awaitsTtl(held, wallMs)) return false;
    if (!next.life.alive && !this.#store.isLock(held)) return false;
    if (next.life.alive && !isFixed(next.expiry)) return next.expiry === held.expiry;
    // The commands of one turn are sent and stored together.
    if (held.expiry.stamp.time >= (held.backdated?.time ?? held.dirtySince ?? never)) return true;
    const noted = this.#lateTtls;
    const writtenMs = stampWallMs(held.expiry.stamp.time);
    noted.push({ id: held.id, writtenMs, life: next.life, floor: next.floor, expiry: next.expiry });
    if (noted.length > limits.lateTtlsMax) noted.shift();
    while (noted[0] && keptFromMs(noted[0]) < wallMs - limits.lateTtlNotedMs) noted.shift();
    return true;
  }

  /** When the record's value expires; for a tombstone, when the deleted value would have. */
  #endOf(held: SessionHead): number {
    const { life } = held;
    if (life.alive) return deadlineOf(held);
    const term = briefTermOf(life);
    const endMs = tombstoneEndMs(life.stamp.time, term, this.#store.tombstoneRetentionMs);
    return term === 0 ? Math.max(endMs, deletedEndMs(held)) : Math.min(endMs, deadlineOf(held));
  }

  /** Adds a keep mark, unless the changed record outlasts `copiesMs` and its previous marks. */
  #mark(
    held: StoredRecord,
    delta: SessionDelta,
    next: SessionHead,
    copiesMs: number,
    wallMs: number,
  ): SessionDelta {
    const endMs = awaitsTtl(next, wallMs) ? 0 : this.#endOf(next);
    if (endMs === never) return delta;
    const lastMs = wallMs + protocolLimits.durationMsMax;
    const wantedMs = copiesMs === never ? this.#endlessUntilMs(wallMs) : copiesMs;
    const neededMs = Math.min(Math.max(wantedMs, keptUntilMs(held, held.keepMs)), lastMs);
    if (neededMs <= Math.max(wallMs, endMs) + slackMs) return delta;
    const keepMs = keepMsAfter(held, delta, next);
    if (neededMs <= keptUntilMs(next, keepMs) + slackMs) return delta;
    const fromMs = keptFromMs(next);
    const shownMs = wantedMs + (idleEndMs(held.expiry) - idleTimeoutAtMs(deadlinesOf(held)));
    const untilMs = Math.max(neededMs, shownMs, fromMs + keepMs * limits.keepGrowthFactor);
    const mark = keepMark(next, Math.min(untilMs, lastMs) - fromMs);
    const { id, life, floor, expiry } = delta;
    return { id, life, floor, attributes: [...delta.attributes, mark], expiry };
  }
}

/** Returns the head after a change, or undefined if the change cannot need a mark. */
function changedHead(held: StoredRecord, delta: SessionDelta): SessionHead | undefined {
  const next = hasLife(held) ? headAfter(held, delta) : held;
  return next !== held ? next : undefined;
}

/** The longest mark that is left after a change. A new floor removes the old ones. */
function keepMsAfter(held: StoredRecord, delta: SessionDelta, { floor }: SessionHead): number {
  let keepMs = floor === held.floor ? held.keepMs : 0;
  for (const each of delta.attributes) {
    if (compareStamps(each.stamp, floor) >= 0) keepMs = Math.max(keepMs, keepMsOf(each));
  }
  return keepMs;
}

/** The expiry time that clients are told. A tombstone keeps that of the deleted value. */
function deadlineOf(head: SessionHead): number {
  const deadlines = deadlinesOf(head);
  return (head.life.alive ? expiresAtMs(deadlines, 0) : idleTimeoutAtMs(deadlines)) || never;
}

/** Whether a record was just written without a TTL, which the next command may set. */
function awaitsTtl({ life, expiry }: SessionHead, wallMs: number): boolean {
  if (!life.alive || expiry.idleDeadlineMs > 0) return false;
  return wallMs < stampWallMs(expiry.stamp.time) + protocolLimits.underWayMs;
}

/** Whether a plain write that has raced with this tombstone may still arrive and win. */
function mayBeRevived({ life }: SessionHead, wallMs: number): boolean {
  return isYielding(life) && wallMs < stampWallMs(life.stamp.time) + protocolLimits.underWayMs;
}
