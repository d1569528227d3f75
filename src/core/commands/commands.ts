import type { RecordReader } from "../../protocol/delta-codec.ts";
import type { Attribute, Value } from "../../session/record.ts";
import type { Stamp } from "../../session/stamp.ts";
import type { EndKind } from "../../session/tombstone.ts";

export interface NamedValue {
  readonly name: string;
  readonly value: Value;
}

export interface PatchTerms {
  /** The patch applies only if this is the latest write that the session holds here. */
  readonly ifStamp?: Stamp | undefined;
  /** With false, the idle timeout does not restart. */
  readonly touch?: boolean;
}

/** The condition of a write that replaces a live session. */
export interface Update {
  /** The owner mark that the writer has read; see owner-marks.ts. Undefined admits any mark. */
  readonly ifMark: string | undefined;
}

/**
 * What must be left of an old session, so that its successor may start:
 * - `nothing`: the new session holds nothing that depends on the old one;
 * - `noLogout`: the old session lives, or a login has replaced it;
 * - `user`: the old session lives, or a successor does, and none has another user;
 * - `session`: the old session itself lives.
 */
export type Needs = "nothing" | "noLogout" | "user" | "session";

/** The session that a new one replaces. `ifMark` and `ifStamp` count only if it `needs` something. */
export interface Replacement extends Update {
  readonly oldId: string;
  /** The time of the stamp with which the request has loaded its session, or 0 if it has loaded none. */
  readonly loadedTime: number;
  readonly needs: Needs;
  readonly ifStamp: Stamp | undefined;
}

/** In milliseconds. 0 means no limit; undefined means the default (create) or no change (set). */
export interface Lifetime {
  readonly idleMs: number | undefined;
  readonly absoluteMs: number | undefined;
}

export interface Ending extends EndKind {
  /** The client's writes wait for all peers, so a session created later is not destroyed. */
  readonly isConfirmed?: boolean;
  /** The tombstone lasts for the whole retention, even if the key is no session. */
  readonly isLasting?: boolean;
  /** The destroy is stamped just after the last known write, so it loses to a later create. */
  readonly isBackdated?: boolean;
  /** Whether a concurrent plain write may recreate a key that a conditional command deletes. */
  readonly mayYield?: boolean;
}

export interface SessionView {
  /** Attributes with an undefined value were removed and are not shown. */
  readonly attributes: readonly Attribute[];
  /** The latest write that the session includes. */
  readonly stamp: Stamp;
  /** Milliseconds since 1970; 0: never. */
  readonly expiresAtMs: number;
}

/** A view into a packed session in the store, valid until the next command. */
export interface PackedView {
  /** The reader is positioned at the first attribute. */
  readonly record: RecordReader;
  /** Milliseconds since 1970; 0: never. */
  readonly expiresAtMs: number;
}

/** `changed`: another write came first. `ended`: the session to replace is gone. */
export type Refusal =
  "exists" | "changed" | "ended" | "other_owner" | "too_large" | "too_many_attributes" | "bad_id";

export interface Excess {
  readonly size: number;
  readonly limit: number;
}

export interface WriteOutcome {
  /** Whether the session existed (create, set: is now stored). */
  readonly applied: boolean;
  /** The stamp of this write; undefined when nothing was written. */
  readonly stamp: Stamp | undefined;
  readonly refusal: Refusal | undefined;
  /** With `too_large` and `too_many_attributes`: what the session would have had, and the limit. */
  readonly excess?: Excess;
}

/** The peers that a write waits for. With "all", `timeoutMs` limits only the wait to be sent. */
export interface Ack {
  readonly peers: number | "all";
  readonly timeoutMs: number;
  /** With "all", the limit that includes the wait behind large sessions. By default there is none. */
  readonly behindLargeMsMax?: number;
}

export interface DestroyedAll {
  readonly count: number;
  /** The stamp of the last destroy, or undefined if no session was destroyed. */
  readonly stamp: Stamp | undefined;
  /** False if this node does not hold every session it knows of, so the owner may have more. */
  readonly complete: boolean;
  /** Whether the owner has more sessions; then call again. */
  readonly more: boolean;
}

export interface ListQuery {
  readonly prefix: string;
  /** If undefined, sessions of any owner match. */
  readonly owner: Value | undefined;
  readonly limit: number;
  /** The cursor of the page before; empty: from the start. */
  readonly cursor: string;
  readonly withOwners?: boolean;
  readonly withKinds?: boolean;
  /** Whether to search as `destroyAll` does, and to tell `startedAtMs` and `complete`. It needs an owner. */
  readonly ofLogins?: boolean;
}

export interface ListedSession {
  readonly id: string;
  readonly expiresAtMs: number;
  readonly owner?: Value | undefined;
  /** Whether the record belongs to a client of Redis. */
  readonly isKey?: boolean;
  /** When the id was created, in cluster time, so that all nodes put a user's sessions in one order. */
  readonly startedAtMs?: number;
}

export interface ListPage {
  readonly sessions: readonly ListedSession[];
  /** Empty: this was the last page. */
  readonly cursor: string;
  /** False if the search may have missed sessions. */
  readonly complete?: boolean;
}
