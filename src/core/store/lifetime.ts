import { limits } from "../../protocol/limits.ts";
import type { Expiry, SessionDelta, SessionHead, SessionState } from "../../session/record.ts";
import { stampWallMs } from "../../session/stamp.ts";

/**
 * The window by which a session's deadline may lag. A touch is replicated only when it moves the
 * deadline by more than that. So any copy of the deadline may lag behind uses elsewhere, and every
 * node adds the window: none ends a session before its idle time has passed since its last use
 * anywhere.
 */
export function touchWindowMs(idleMs: number): number {
  const window = Math.max(limits.touchWindowMsMin, idleMs / limits.touchWindowIdleDivisor);
  return Math.floor(Math.min(window, idleMs / limits.touchWindowIdleShare));
}

/** Idle times that differ by no more than this count as one: a quarter of the least window. */
export function touchSlackMs(idleMs: number): number {
  return Math.min(touchWindowMs(idleMs), limits.touchWindowMsMin) / limits.touchWindowIdleShare;
}

/** What decides when a live session ends; see `Life` and `Expiry`. */
export interface Deadlines {
  readonly idleMs: number;
  readonly idleDeadlineMs: number;
  readonly absoluteDeadlineMs: number;
}

/** When the session is over, in milliseconds since 1970; 0: never. */
export function visibleUntilMs(deadlines: Deadlines): number {
  return earlier(idleEndMs(deadlines), deadlines.absoluteDeadlineMs);
}

/**
 * When the session ends, as clients are told: its idle time after the latest use that this node
 * knows of, replicated or local. Because of the window it may end a little later. 0: never.
 */
export function expiresAtMs(deadlines: Deadlines, ownDeadlineMs: number | undefined): number {
  const idleEnd = Math.max(deadlines.idleDeadlineMs, ownDeadlineMs ?? 0);
  return earlier(idleEnd, deadlines.absoluteDeadlineMs);
}

export function isVisible(state: SessionState, wallMs: number): boolean {
  return state.life.alive && isBefore(wallMs, deadlinesOf(state));
}

/** Whether a session with these deadlines is not over yet. */
export function isBefore(wallMs: number, deadlines: Deadlines): boolean {
  const end = visibleUntilMs(deadlines);
  return end === 0 || wallMs < end;
}

export function deadlinesOf({ life, expiry }: SessionHead): Deadlines {
  const { idleMs, idleDeadlineMs } = expiry;
  return { idleMs, idleDeadlineMs, absoluteDeadlineMs: life.absoluteDeadlineMs };
}

/**
 * When the record itself may be forgotten, in milliseconds since 1970; 0: never. This depends on
 * replicated fields only, so that all nodes forget together and their digests stay equal.
 */
export function forgetAtMs(state: SessionState, tombstoneRetentionMs: number): number {
  if (state.life.alive) return visibleUntilMs(deadlinesOf(state));
  if (state.life.stamp.time > 0) return tombstoneEndMs(state.life.stamp.time, tombstoneRetentionMs);
  let newest = Math.max(state.floor.time, state.expiry.stamp.time);
  for (const attribute of state.attributes) newest = Math.max(newest, attribute.stamp.time);
  return stampWallMs(newest) + limits.unbornRetentionMs;
}

/** The same, of a session that was destroyed at this stamp time. */
export function tombstoneEndMs(time: number, tombstoneRetentionMs: number): number {
  return stampWallMs(time) + tombstoneRetentionMs;
}

/**
 * The latest end that a live record can have once this delta is merged; 0: never; undefined: the
 * delta does not move the end.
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
