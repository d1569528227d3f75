import type { Call } from "../call/command.ts";
import { integerOf, isInt64 } from "../resp/numbers.ts";

/** `isTime` means a time since 1970 instead of a duration. */
const units = {
  EX: { unitMs: 1_000, isTime: false },
  PX: { unitMs: 1, isTime: false },
  EXAT: { unitMs: 1_000, isTime: true },
  PXAT: { unitMs: 1, isTime: true },
} as const;

/** This value stands for any expiry time that is not in the future. */
export const pastMs = 1;

export type ExpiryUnit = keyof typeof units;

export function isExpiryUnit(word: string): word is ExpiryUnit {
  return Object.hasOwn(units, word);
}

/**
 * Parses an expiry time into milliseconds since 1970, or refuses the command. The result may be
 * `pastMs`, but is never 0. With `mayBePast` the argument may be 0 or negative.
 */
export function readExpiry(
  { args, command, keyspace, reply }: Call,
  unit: ExpiryUnit,
  index: number,
  mayBePast = false,
): number | undefined {
  const { unitMs, isTime } = units[unit];
  const nowMs = keyspace.keys.nowMs();
  const fromMs = isTime ? 0 : nowMs;
  const small = args.integer(index) ?? 0;
  // Such a time is exact without the slower 64-bit integers.
  if (small > 0 && small < 2 ** 42) return orPast(fromMs + small * unitMs, nowMs);
  const given = integerOf(args.raw(index));
  if (given === undefined) return void reply.refuse("notInteger");
  const ms = given * BigInt(unitMs);
  if ((given <= 0n && !mayBePast) || !isInt64(ms) || !isInt64(ms + BigInt(fromMs))) {
    return void reply.refuse("notTimeout", `ERR invalid expire time in '${command.name}' command`);
  }
  return orPast(Math.min(Number(ms) + fromMs, Number.MAX_SAFE_INTEGER), nowMs);
}

function orPast(endMs: number, nowMs: number): number {
  return endMs > nowMs ? endMs : pastMs;
}
