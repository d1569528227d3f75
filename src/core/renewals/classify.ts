import type { Now } from "../../base/now.ts";
import { ownerName } from "../../base/stored-names.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "../../session/limits.ts";
import { type Attribute, type Expiry, isFixed } from "../../session/record.ts";
import { stampWallMs } from "../../session/stamp.ts";
import { idleEndMs, touchSlackMs } from "../store/expiry/lifetime.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import type { Renewals } from "./renewals.ts";
import type { ReplicationProgress } from "./replication-progress.ts";

/** The result of an edit. Only for `saved` does the reply wait for peers. */
export type Effect = "unchanged" | "deferred" | "touched" | "saved";

export function isDue(effect: Effect): boolean {
  return effect === "touched" || effect === "saved";
}

export interface RenewalParts {
  readonly renewals: Pick<Renewals, "isOpen" | "of" | "extend" | "access" | "noteReturn">;
  readonly replication: Pick<ReplicationProgress, "isOnAllPeers">;
}

export interface RecordEdit {
  /** Which of the other attributes stay; see `Edit`. A whole save of a session keeps its owner. */
  readonly keeps: "all" | "concurrent" | "none" | "owner";
  /** A value of undefined removes an attribute. */
  readonly attributes: readonly Pick<Attribute, "name" | "value">[];
  /** Whether the write may be deferred or skipped if it changes no value. */
  readonly mayRenew?: boolean;
  /** The attributes that hold access times. Changing only these is a renewal too. */
  readonly accessNames?: readonly string[] | undefined;
  /** Whether the record has an idle timeout, as sessions do, instead of a fixed deadline. */
  readonly isSliding?: true;
}

/** Decides whether an edit of a visible record is a renewal, and defers it if it can wait. */
export function classify(
  parts: RenewalParts,
  record: StoredRecord,
  edit: RecordEdit,
  expiry: Expiry | undefined,
  now: Now,
): Effect {
  const { renewals } = parts;
  const { attributes, accessNames, isSliding } = edit;
  const hasContent = edit.keeps !== "all" || attributes.length > 0;
  if (isSliding && !hasContent && expiry === undefined) return "unchanged";
  if (edit.mayRenew && renewals.isOpen && keepsValues(parts, record, edit, now)) {
    const times = accessNames && attributes.filter(({ name }) => accessNames.includes(name));
    if (times?.length) {
      return !expiry && renewals.access(record, times, now.wallMs) ? "deferred" : "saved";
    }
    if (expiry === undefined) return "unchanged";
    const isEndless = expiry.idleDeadlineMs === 0;
    if (!isSliding && isEndless && record.expiry.idleDeadlineMs === 0) return "unchanged";
    const mayWait = isSliding
      ? !isOtherIdleTime(record, expiry.idleMs)
      : !isEndless && isFixed(record.expiry);
    if (mayWait && renewals.extend(record, expiry, now.wallMs)) return "deferred";
    if (mayWait && isSliding && isFarOff(record.expiry, now)) return "touched";
  }
  if (hasContent) return "saved";
  if (expiry === undefined) return "touched";
  const isSame = isSliding
    ? !isOtherIdleTime(record, expiry.idleMs)
    : isSameTtl(record, expiry, now);
  return isSame ? "touched" : "saved";
}

/** Whether every node already has the values that the edit would leave. */
function keepsValues(
  parts: RenewalParts,
  record: StoredRecord,
  edit: RecordEdit,
  now: Now,
): boolean {
  const { attributes, accessNames, keeps } = edit;
  if (keeps === "owner") {
    if (!parts.replication.isOnAllPeers(record, now.monotonicMs)) return false;
    const isOwned = record.attribute(ownerName) !== undefined;
    const staysOwned = isOwned && !attributes.some(({ name }) => name === ownerName);
    return record.count === attributes.length + Number(staysOwned) && record.holds(attributes);
  }
  if (keeps !== "all" && record.count !== attributes.length) return false;
  if (attributes.length === 0) return true;
  const others = accessNames
    ? attributes.filter(({ name }) => !accessNames.includes(name))
    : attributes;
  if (others.length === 0) return true;
  if (!record.holds(others)) return false;
  // This write cannot be skipped if a deferred value would later overwrite the stored one.
  const deferred = parts.renewals.of(record)?.access;
  if (deferred?.some(({ name }) => others.some((other) => other.name === name))) return false;
  const hasValue = others.some(({ value }) => value !== undefined);
  return !hasValue || parts.replication.isOnAllPeers(record, now.monotonicMs);
}

/** Allows some slack, since a TTL that a client derives from a deadline varies with each use. */
export function isOtherIdleTime({ expiry }: StoredRecord, idleMs: number): boolean {
  return isFixed(expiry) || Math.abs(idleMs - expiry.idleMs) > touchSlackMs(idleMs);
}

/** Whether the edit repeats the same TTL, well before the record could expire on any node. */
function isSameTtl({ expiry }: StoredRecord, next: Expiry, now: Now): boolean {
  const [beforeMs, afterMs] = [ttlMsOf(expiry), ttlMsOf(next)];
  // The stamp of a deferred renewal makes its time to live look longer.
  const isLater = next.idleDeadlineMs >= expiry.idleDeadlineMs;
  const leastMs = beforeMs - (isLater ? limits.renewalBackdatedMs : 0);
  const slackMs = touchSlackMs(beforeMs);
  return isFarOff(expiry, now) && afterMs >= leastMs - slackMs && afterMs <= beforeMs + slackMs;
}

/** Whether a renewal reaches every node before the record expires there. */
function isFarOff(expiry: Expiry, { wallMs }: Now): boolean {
  return idleEndMs(expiry) > wallMs + protocolLimits.underWayMs;
}

function ttlMsOf({ stamp, idleDeadlineMs }: Expiry): number {
  return idleDeadlineMs - stampWallMs(stamp.time);
}
