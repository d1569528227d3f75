import type { Call } from "./command.ts";
import { integerOf, isInt64 } from "./numbers.ts";

/** How a time is given: in seconds or not, from now or from 1970. */
const units = {
  EX: { unitMs: 1_000, isTime: false },
  PX: { unitMs: 1, isTime: false },
  EXAT: { unitMs: 1_000, isTime: true },
  PXAT: { unitMs: 1, isTime: true },
} as const;

export type ExpiryUnit = keyof typeof units;

export function isExpiryUnit(word: string): word is ExpiryUnit {
  return Object.hasOwn(units, word);
}

/**
 * Returns the end that an argument names, in milliseconds since 1970, or refuses the command. The
 * end may be past, but is never 0. `mayBePast`: the number itself may be 0 or negative.
 */
export function readExpiry(
  { args, command, keyspace, reply }: Call,
  unit: ExpiryUnit,
  index: number,
  mayBePast = false,
): number | undefined {
  const { unitMs, isTime } = units[unit];
  const fromMs = isTime ? 0 : keyspace.keys.nowMs();
  const small = args.integer(index);
  if (small !== undefined && small > 0 && small < 2 ** 42) return fromMs + small * unitMs;
  const given = integerOf(args.raw(index));
  if (given === undefined) return void reply.refuse("notInteger");
  const ms = given * BigInt(unitMs);
  if ((given <= 0n && !mayBePast) || !isInt64(ms) || !isInt64(ms + BigInt(fromMs))) {
    return void reply.refuse("notTimeout", `ERR invalid expire time in '${command.name}' command`);
  }
  return Math.min(Math.max(1, Number(ms) + fromMs), Number.MAX_SAFE_INTEGER);
}
