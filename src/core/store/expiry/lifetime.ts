import { limits } from "../../../protocol/limits.ts";
import { keptFromMs, keptUntilMs, longestKeepMs } from "../../../session/keep-mark.ts";
import {
  type Expiry,
  hasLife,
  type SessionDelta,
  type SessionHead,
  type SessionState,
} from "../../../session/record.ts";
import { stampWallMs } from "../../../session/stamp.ts";
import { briefTermOf, lastsByExpiry } from "../../../session/tombstone.ts";

/**
 * Returns the touch window: how far a session's replicated deadline may lag. A touch is replicated
 * only when it moves the deadline by more than this. So any copy of the deadline may lag behind
 * uses on other nodes, and every node adds the window: none expires a session before its idle time
 * has passed since its last use anywhere.
 */
export function touchWindowMs(idleMs: number): number {
  const window = Math.max(limits.touchWindowMsMin, idleMs / limits.touchWindowIdleDivisor);
  return Math.floor(Math.min(window, idleMs / limits.touchWindowIdleShare));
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
}

/** When the session expires, in milliseconds since 1970, or 0 for never. */
export function visibleUntilMs(deadlines: Deadlines): number {
  return earlier(idleEndMs(deadlines), deadlines.absoluteDeadlineMs);
}

/**
 * Returns the expiry time reported to clients, or 0 for never: the idle time after the latest use
 * that this node knows of, replicated or local. Because of the touch window, the session may expire
 * a little later.
 */
export function expiresAtMs(deadlines: Deadlines, ownDeadlineMs: number | undefined): number {
  const idleEnd = Math.max(deadlines.idleDeadlineMs, ownDeadlineMs ?? 0);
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

export function deadlinesOf({ life, expiry }: SessionHead): Deadlines {
  const { idleMs, idleDeadlineMs } = expiry;
  return { idleMs, idleDeadlineMs, absoluteDeadlineMs: life.absoluteDeadlineMs };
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
  let newest = Math.max(state.floor.time, state.expiry.stamp.time);
  for (const attribute of state.attributes) newest = Math.max(newest, attribute.stamp.time);
  return stampWallMs(newest) + limits.unbornRetentionMs;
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

function idleEndMs({ idleMs, idleDeadlineMs }: Pick<Expiry, "idleMs" | "idleDeadlineMs">): number {
  return idleDeadlineMs > 0 ? idleDeadlineMs + touchWindowMs(idleMs) : 0;
}

function earlier(left: number, right: number): number {
  if (left === 0) return right;
  return right === 0 ? left : Math.min(left, right);
}
