const units: readonly (readonly [ms: number, names: readonly string[]])[] = [
  [1, ["ms", "millisecond", "milliseconds"]],
  [1_000, ["s", "sec", "secs", "second", "seconds"]],
  [60_000, ["m", "min", "mins", "minute", "minutes"]],
  [3_600_000, ["h", "hr", "hrs", "hour", "hours"]],
  [86_400_000, ["d", "day", "days"]],
  [604_800_000, ["w", "week", "weeks"]],
];

/**
 * Parses a duration such as `500ms`, `30m`, `1.5 hours` or `1h30m` into milliseconds. Returns
 * undefined for any other text, also for a bare number.
 */
export function parseDuration(text: string): number | undefined {
  if (!/^(?:\d{1,15}(?:\.\d{1,9})? ?[a-z]+ ?){1,6}$/.test(text)) return undefined;
  let sumMs = 0;
  for (const [, amount, name = ""] of text.matchAll(/([\d.]+) ?([a-z]+)/g)) {
    const [unitMs] = units.find(([, names]) => names.includes(name)) ?? [Number.NaN];
    sumMs += Number(amount) * unitMs;
  }
  // A part of a millisecond does not become 0, which often stands for "never".
  const durationMs = Math.max(Math.round(sumMs), Math.sign(sumMs));
  return Number.isSafeInteger(durationMs) ? durationMs : undefined;
}
