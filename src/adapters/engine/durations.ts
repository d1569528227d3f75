/** The longest duration that the client accepts. A test keeps the two limits equal. */
export const durationMsMax = 315_360_000_000;

/** Rounds a duration up to whole milliseconds, and caps it at what the client accepts. */
export function asDuration(ms: number): number {
  return Math.min(Math.ceil(ms), durationMsMax);
}
