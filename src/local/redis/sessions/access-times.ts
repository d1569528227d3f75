/**
 * Spring Session and Redisson for Tomcat save the time of each request in fields, and expire a session
 * by these. Such a write is a renewal as long as the stored time is far from ending the session.
 */
import type { Held } from "../../../core/commands/key-commands.ts";
import { isFarFromEnd } from "../../../core/renewals/renewals.ts";
import type { Value } from "../../../session/record.ts";
import { stampWallMs } from "../../../session/stamp.ts";
import type { KeyService } from "../../service.ts";
import { type Change, valueIn } from "../keyspace/record-layout.ts";
import { rawOf } from "../resp/stored-value.ts";
import { javaNumberOf } from "./java-numbers.ts";

const accessField = "lastAccessedTime";
const intervalField = "maxInactiveInterval";
const springFields: readonly string[] = [accessField];
const tomcatFields: readonly string[] = ["session:thisAccessedTime", "session:lastAccessedTime"];
/** Redisson gives a key this much more time than its session. */
const tomcatGraceMs = 60_000;

export function isAccessTime(field: string): boolean {
  return field === accessField || tomcatFields.includes(field);
}

/** Returns the names of the access times, if these fields set some that peers can do without. */
export function accessNamesOf(
  held: Held,
  fields: readonly Change[],
  clock: Pick<KeyService, "nowMs">,
): readonly string[] | undefined {
  if (isSpringRenewal(held, fields)) return springFields;
  const written = fields.filter(({ name }) => tomcatFields.includes(name));
  const isRenewal =
    written.length > 0 && written.every(({ name }) => mayLag(held, name, clock.nowMs()));
  return isRenewal ? tomcatFields : undefined;
}

/**
 * Whether the write of this field may be deferred. The app chooses Redisson's codec, so the fields
 * cannot be decoded. The last access and the timeout are inferred from the times of writes.
 */
function mayLag({ record }: Held, name: string, nowMs: number): boolean {
  const { stamp, idleDeadlineMs } = record.expiry;
  if (idleDeadlineMs === 0) return true;
  const intervalMs = idleDeadlineMs - stampWallMs(stamp.time) - tomcatGraceMs;
  const lastMs = stampWallMs(record.attribute(name)?.stamp.time ?? 0);
  return isFarFromEnd(lastMs + intervalMs - nowMs, intervalMs);
}

/** Whether these fields advance the last access time of a session that is far from expiring. */
function isSpringRenewal({ record, access }: Held, fields: readonly Change[]): boolean {
  const written = fields.find(({ name }) => name === accessField);
  if (written === undefined) return false;
  const nextMs = numberOf(written.value);
  const lastMs = numberOf(valueIn(record, accessField));
  const intervalMs = 1_000 * numberOf(valueIn(record, intervalField));
  const deferred = access?.find(({ name }) => name === accessField);
  if (!(nextMs >= (deferred === undefined ? lastMs : numberOf(deferred.value)))) return false;
  // A negative interval means that the session never expires.
  return intervalMs < 0 || isFarFromEnd(lastMs + intervalMs - nextMs, intervalMs);
}

function numberOf(value: Value = ""): number {
  return javaNumberOf(rawOf(value));
}
