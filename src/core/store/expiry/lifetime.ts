import { limits } from "../../../protocol/limits.ts";
import { keptFromMs, keptUntilMs, longestKeepMs } from "../../../session/keep-mark.ts";
import { limits as sessionLimits } from "../../../session/limits.ts";
import {
  type Expiry,
  hasLife,
  latestTime,
  type SessionDelta,
  type SessionHead,
  type SessionState,
} from "../../../session/record.ts";
import { stampWallMs } from "../../../session/stamp.ts";
import { briefTermOf, lastsByExpiry } from "../../../session/tombstone.ts";
import { limits as storeLimits } from "../limits.ts";

/**
 * Returns the touch window, which every release adds to a replicated idle deadline. Releases up to
 * 0.10.0 replicate a touch only when it moves the deadline by more than this, so a session that they
 * have written needs the whole window.
 */
export function touchWindowMs(idleMs: number): number {
  const window = Math.max(limits.touchWindowMsMin, idleMs / limits.touchWindowIdleDivisor);
  return Math.floor(Math.min(window, idleMs / limits.touchWindowIdleShare));
}

/**
 * How long a session that this node writes outlives its idle timeout. A touch that moves its end by
 * less is not replicated, and still no node expires the session early.
 */
export function touchMarginMs(idleMs: number): number {
  return Math.min(touchWindowMs(idleMs), storeLimits.touchMarginMsMax);
}

/**
 * Returns the idle deadline to replicate for a use at `usedMs`. It is early by the part of the touch
 * window that this node does not need. So all releases end the session at the same, exact time.
 */
export function idleDeadlineOf(idleMs: number, usedMs: number): number {
  // The idle time may come from a peer, so the deadline is limited to a number that can be sent.
  return Math.min(Math.floor(usedMs) + (idleMs - leadMs(idleMs)), Number.MAX_SAFE_INTEGER);
}

/** Whether a session with the expiry `held` would end before the idle timeout of the use `next`. */
export function endsTooEarly(held: Expiry, next: Expiry): boolean {
  return idleEndMs(next) - touchMarginMs(next.idleMs) > idleEndMs(held);
}

/**
 * Returns the last replicated use plus the idle time, or 0 for never. No flag says whether the
 * deadline is early, but a use cannot lie further after its stamp than stamps are backdated.
 */
export function idleTimeoutAtMs({ idleMs, idleDeadlineMs, expiryTime }: Deadlines): number {
  if (idleMs === 0 || idleDeadlineMs === 0) return idleDeadlineMs;
  const timeoutMs = Math.min(idleDeadlineMs + leadMs(idleMs), Number.MAX_SAFE_INTEGER);
  const latestUseMs = stampWallMs(expiryTime) + sessionLimits.renewalBackdatedMs + 1;
  return timeoutMs - idleMs <= latestUseMs ? timeoutMs : idleDeadlineMs;
}

/** When the idle timeout began to count, as far as peers know. */
export function lastUseMs(head: SessionHead): number {
  return idleTimeoutAtMs(deadlinesOf(head)) - head.expiry.idleMs;
}

/** Idle timeouts that differ by at most this count as equal: a quarter of the least window. */
export function touchSlackMs(idleMs: number): number {
  return Math.min(touchWindowMs(idleMs), limits.touchWindowMsMin) / limits.touchWindowIdleShare;
}

/** The fields that decide when a live session expires; see `Life` and `Expiry`. */
export interface Deadlines {
  readonly idleMs: number;
  readonly idleDeadlineMs: number;
  readonly absoluteDeadlineMs: number;
  /** The stamp time of the expiry. */
  readonly expiryTime: number;
}

/** When the session expires, in milliseconds since 1970, or 0 for never. */
export function visibleUntilMs(deadlines: Deadlines): number {
  return earlier(idleEndMs(deadlines), deadlines.absoluteDeadlineMs);
}

/**
 * Returns the expiry time reported to clients, or 0 for never: the idle time after the latest use
 * that this node knows of, replicated or local. The session may expire a little later.
 */
export function expiresAtMs(deadlines: Deadlines, ownDeadlineMs: number | undefined): number {
  const idleEnd = Math.max(idleTimeoutAtMs(deadlines), ownDeadlineMs ?? 0);
  return earlier(idleEnd, deadlines.absoluteDeadlineMs);
}

export function isVisible(state: SessionState, wallMs: number): boolean {
  return state.life.alive && isBefore(wallMs, deadlinesOf(state));
}

/** Whether a session with these deadlines has not expired yet. */
export function isBefore(wallMs: number, deadlines: Deadlines): boolean {
  const end = visibleUntilMs(deadlines);
  return end === 0 || wallMs < end;
}

/**
 * Whether an update was written after a record had ended. The writer may have
 * changed a later life, whose create has not arrived. A merge would hide the update, or would revive
 * the values of the earlier life.
 */
export function isAfterEnd(delta: SessionDelta, held: SessionHead): boolean {
  if (delta.life !== undefined || !hasLife(held)) return false;
  if (!held.life.alive) return latestTime(delta) > held.life.stamp.time;
  const endMs = visibleUntilMs(deadlinesOf(held));
  return endMs > 0 && stampWallMs(latestTime(delta)) >= endMs;
}

export function deadlinesOf({ life, expiry }: SessionHead): Deadlines {
  const { idleMs, idleDeadlineMs, stamp } = expiry;
  const { absoluteDeadlineMs } = life;
  return { idleMs, idleDeadlineMs, absoluteDeadlineMs, expiryTime: stamp.time };
}

/**
 * Returns when the record itself may be removed, in milliseconds since 1970, or 0 for never. This
 * depends only on replicated fields, so that all nodes remove it together and their digests stay
 * equal.
 */
export function forgetAtMs(state: SessionState, retentionMs: number): number {
  const dueMs = dueAtMs(state, retentionMs);
  const keptMs = dueMs > 0 && hasLife(state) ? copiesEndMs(state) : 0;
  return keptMs > dueMs + limits.expirySlotMs ? keptMs : dueMs;
}

/** When clients stop seeing a session or its tombstone, or 0 for never. */
export function dueAtMs(state: SessionState, retentionMs: number): number {
  const { life } = state;
  if (life.alive) return visibleUntilMs(deadlinesOf(state));
  if (life.stamp.time > 0) {
    return tombstoneEndMs(life.stamp.time, briefTermOf(life), retentionMs);
  }
  return stampWallMs(latestTime(state)) + limits.unbornRetentionMs;
}

/** Until when an older copy of the record could be alive, or 0 if none outlives it. */
export function copiesEndMs(state: SessionState): number {
  const markedMs = keptUntilMs(state, state.keepMs ?? longestKeepMs(state.attributes));
  return Math.max(markedMs, deletedEndMs(state));
}

/** When a tombstone's session would expire if it had been renewed instead, or 0 if that is unknown. */
export function deletedEndMs(head: SessionHead): number {
  const isKnown = !head.life.alive && lastsByExpiry(head.life);
  return isKnown ? renewedEndMs(head.expiry, keptFromMs(head)) : 0;
}

/** When a record would expire if its TTL were renewed at `wallMs`, or 0 if it has none. */
export function renewedEndMs(expiry: Expiry, wallMs: number): number {
  const endMs = idleEndMs(expiry);
  return endMs && wallMs + Math.min(endMs - stampWallMs(expiry.stamp.time), limits.durationMsMax);
}

/** `dueAtMs` of a session destroyed at this stamp time. For `term`, see `briefTermOf`. */
export function tombstoneEndMs(time: number, term: number, retentionMs: number): number {
  return stampWallMs(time) + (term === 0 ? retentionMs : Math.min(termMs(term), retentionMs));
}

export function termMs(term: number): number {
  return limits.briefTombstoneMs * limits.briefTombstoneFactor ** (term - 1);
}

/**
 * Returns the latest time at which a live record can expire once this delta is merged, 0 for never,
 * or undefined if the delta does not change the expiry.
 */
export function latestEndMs({ expiry }: SessionDelta): number | undefined {
  return expiry === undefined ? undefined : idleEndMs(expiry);
}

/** When the idle deadline ends a session, or 0 for never. */
export function idleEndMs({
  idleMs,
  idleDeadlineMs,
}: Pick<Expiry, "idleMs" | "idleDeadlineMs">): number {
  return idleDeadlineMs > 0 ? idleDeadlineMs + touchWindowMs(idleMs) : 0;
}

function leadMs(idleMs: number): number {
  return touchWindowMs(idleMs) - touchMarginMs(idleMs);
}

function earlier(left: number, right: number): number {
  if (left === 0) return right;
  return right === 0 ? left : Math.min(left, right);
}
