/**
 * A stamp orders the writes of the whole cluster. It is a hybrid logical clock (Kulkarni et al.
 * 2014, "Logical Physical Clocks"), packed into one exact JavaScript number, and the tag of the
 * writer's boot, which breaks ties:
 *
 *     time = (milliseconds since 2020-01-01 UTC) * 4096 + counter     exact until 2089
 *
 * The tag is drawn anew at each start, so a node that restarts with a clock set back can never
 * issue one stamp twice.
 */
export interface Stamp {
  readonly time: number;
  readonly tag: number;
}

/** The tag of a boot: half of its random part. Numbers of 31 bits stay unboxed in memory. */
export function tagOf(boot: string): number {
  return Number.parseInt(boot.slice(-8), 16) >>> 1;
}

/** Stands in for the id of a boot of which only the tag is known. */
export function bootWithTag(tag: number): string {
  return (tag * 2).toString(16).padStart(24, "0");
}

/** When a boot began, by its host's clock. */
export function startMsOf(boot: string): number {
  return Number.parseInt(boot.slice(0, 12), 16);
}

export const tagMax = 2 ** 31 - 1;

/** 2020-01-01T00:00:00Z in milliseconds since 1970. */
export const stampEpochMs = 1_577_836_800_000;
export const stampsPerMs = 4096;

/** Earlier than every stamp that a node issues; it means "never written". */
export const zeroStamp: Stamp = Object.freeze({ time: 0, tag: 0 });

/** Negative when `left` is earlier, positive when later, 0 when they are the same write. */
export function compareStamps(left: Stamp, right: Stamp): number {
  return left.time - right.time || left.tag - right.tag;
}

export function laterStamp(left: Stamp, right: Stamp): Stamp {
  return compareStamps(left, right) >= 0 ? left : right;
}

/** The time of a stamp in milliseconds since 1970. */
export function stampWallMs(time: number): number {
  return Math.floor(time / stampsPerMs) + stampEpochMs;
}

/** The smallest stamp time that a clock which shows `wallMs` may issue. */
export function stampTimeOf(wallMs: number): number {
  return (Math.floor(wallMs) - stampEpochMs) * stampsPerMs;
}
