import type { Now } from "../../base/now.ts";
import { limits } from "../../protocol/limits.ts";
import { stampEpochMs, stampTimeOf } from "../../session/stamp.ts";

/** When something was written to disk, by cluster time and by the host's clock. */
export interface Written {
  readonly wallMs: number;
  readonly machineMs: number;
}

/** Small offsets are slewed, as in NTP, at 10 ms per second. */
const slewShare = 0.01;
const yearMs = 31_557_600_000;
/** A host clock outside this range counts as not set: stamps begin in 2020 and end in 2089. */
const earliestMs = stampEpochMs + 86_400_000;
const latestMs = stampEpochMs + 60 * yearMs;
/** The start of 2089, eight months before the last stamp. */
const adoptedMsMax = stampEpochMs + 69 * yearMs;

/**
 * The cluster's time, as this node follows it. Sessions need durations and an order of writes that
 * all nodes measure alike; they do not need the true date. So the time starts from the host's clock
 * and then advances with the monotonic clock. After that only peers can adjust it; see
 * `TimeAgreement`. A host clock that is wrong or is reset can neither expire a session nor make
 * peers refuse a write. After a restart a node uses its host's clock.
 *
 * The cluster's time may differ from the true date for as long as the cluster runs. Correcting it
 * gradually would let the sides of a partition drift apart, and they would hold the same sessions
 * with different expiry times.
 */
export class ClusterTime {
  /** The offset from the monotonic clock, or undefined until the time is first read. */
  #offsetMs: number | undefined;
  #seenMs = 0;
  #slewLeftMs = 0;
  #machineAheadMs = 0;
  #machineSetMs = 0;

  /** Returns the cluster time for these readings of the host's monotonic and wall clocks. */
  at(monotonicMs: number, machineMs: number): Now {
    this.#offsetMs ??= initialTimeMs(machineMs) - monotonicMs;
    const slewMs = Math.max(0, monotonicMs - this.#seenMs) * slewShare;
    const appliedMs = Math.max(-slewMs, Math.min(slewMs, this.#slewLeftMs));
    this.#slewLeftMs -= appliedMs;
    this.#offsetMs += appliedMs;
    this.#seenMs = monotonicMs;
    const wallMs = monotonicMs + this.#offsetMs;
    const aheadMs = machineMs - wallMs;
    if (Math.abs(aheadMs - this.#machineAheadMs) > limits.timeApartMs) this.#machineSetMs = wallMs;
    this.#machineAheadMs = aheadMs;
    return { monotonicMs, wallMs };
  }

  /** How far the host's clock was ahead of cluster time when it was last read. */
  get machineAheadMs(): number {
    return this.#machineAheadMs;
  }

  /** When `machineAheadMs` last jumped, because the clock was set or the host was suspended. */
  get machineSetMs(): number {
    return this.#machineSetMs;
  }

  /**
   * Extrapolates a stored cluster time to the present, by the time elapsed on the host's clock. It
   * never goes back, and does not advance if that clock is not set.
   */
  since({ wallMs, machineMs }: Written, now: Now): number {
    const shownMs = now.wallMs + this.#machineAheadMs;
    const isMeasurable = isPlausible(machineMs) && isPlausible(shownMs);
    return wallMs + (isMeasurable ? Math.max(0, shownMs - machineMs) : 0);
  }

  /** Corrects the time gradually. This replaces the rest of any earlier correction. */
  slew(ms: number): void {
    this.#slewLeftMs = ms;
  }

  /** Steps the time at once. */
  move(byMs: number): void {
    this.#offsetMs = (this.#offsetMs ?? 0) + byMs;
    this.#machineAheadMs -= byMs;
    this.#slewLeftMs = 0;
  }

  /**
   * Converts a cluster time to the host's clock. The offset is rounded to seconds, so that clients
   * always get the same expiry time for a session. 0 means never.
   */
  onMachine(wallMs: number): number {
    if (wallMs === 0) return 0;
    return Math.max(1, wallMs + Math.round(this.#machineAheadMs / 1_000) * 1_000);
  }
}

/** The cluster time of a node that knows only its host's clock. */
export function initialTimeMs(machineMs: number): number {
  return isPlausible(machineMs) ? machineMs : earliestMs;
}

/** Whether stamps can represent this time, and some years after it. */
export function isPlausible(wallMs: number): boolean {
  return wallMs >= earliestMs && wallMs <= latestMs && stampTimeOf(wallMs) > 0;
}

/** Whether a node may adopt this time from a peer or from its disk. */
export function isAdoptable(wallMs: number): boolean {
  return wallMs >= earliestMs && wallMs <= adoptedMsMax;
}
