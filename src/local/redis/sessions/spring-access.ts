/** Spring Session saves the time of each request in a field, and expires a session by that field. */
import type { Held } from "../../../core/commands/key-commands.ts";
import { isFarFromEnd } from "../../../core/renewals/renewals.ts";
import type { Value } from "../../../session/record.ts";
import { type Change, valueIn } from "../keyspace/record-layout.ts";
import { rawOf } from "../keyspace/stored-value.ts";

export const accessField = "lastAccessedTime";
const intervalField = "maxInactiveInterval";

/** This matches a `Long` or an `Integer` in Java's serialization. The last bytes hold the number. */
const javaNumber = /^\xac\xed.{6}java\.lang\.(?:Long.{52}(.{8})|Integer.{52}(.{4}))$/s;
/** Jackson writes the digits, and may put the type before them. */
const jsonNumber = /^(?:\["java\.lang\.(?:Long|Integer)",)?(-?\d{1,16})\]?$/;

/** Whether these fields advance the last access time of a session that is far from expiring. */
export function isSpringRenewal({ record, access }: Held, fields: readonly Change[]): boolean {
  const written = fields.find(({ name }) => name === accessField);
  if (written === undefined) return false;
  const nextMs = numberOf(written.value);
  const lastMs = numberOf(valueIn(record, accessField));
  const intervalMs = 1_000 * numberOf(valueIn(record, intervalField));
  if (!(nextMs >= (access === undefined ? lastMs : numberOf(access.value)))) return false;
  // A negative interval means that the session never expires.
  return intervalMs < 0 || isFarFromEnd(lastMs + intervalMs - nextMs, intervalMs);
}

/** Returns NaN if the value was written by another serializer. */
function numberOf(value: Value | undefined): number {
  const raw = value === undefined ? "" : rawOf(value);
  const [, long, integer] = javaNumber.exec(raw) ?? [];
  if (long !== undefined) return Number(Buffer.from(long, "latin1").readBigInt64BE());
  if (integer !== undefined) return Buffer.from(integer, "latin1").readInt32BE();
  return Number(jsonNumber.exec(raw)?.[1]);
}
