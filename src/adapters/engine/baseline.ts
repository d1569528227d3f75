import type { ReadonlySnapshot } from "./snapshot.ts";

/**
 * The state of a request's session:
 * - `absent`: it was not loaded, so saving creates it;
 * - `stored`: it was loaded or saved, and the snapshot has its content;
 * - `suspended`: it has expired during this request, which may still save it (see `keepAlive`);
 * - `ended`: it was stored, but a write or a check has found that it no longer exists;
 * - `lost`: loading or saving has failed, so nothing more is saved;
 * - `replaced`: a login has just replaced its id (see `Rotations`), or it is both ended and lost.
 *   Nothing is saved, and no cookie is set.
 */
export type State = "absent" | "stored" | "suspended" | "ended" | "lost" | "replaced";

/** How a session has come to replace another one. `Rotations` makes and changes this record. */
export interface Regeneration {
  /** The id that was replaced. */
  readonly from: string;
  /** The stamp of the session that the request has loaded, whose values the new one may have. */
  readonly loadedStamp: string | undefined;
  /** Whether the request saved the old session first, as logouts do to remove its user. */
  isAfterSave: boolean;
  /** Whether an earlier request had stored the old session. */
  readonly isReturningUser: boolean;
  /** Whether `Rotations.conclude` has decided if this was a login or a logout. */
  isConcluded: boolean;
}

/**
 * What one request knows of its session: a snapshot of the stored content, and a state. A save writes
 * only if the session differs from the snapshot. Concurrent requests each have their own baseline.
 *
 * Only the engine makes and changes a baseline; see `TrackedBaseline`.
 */
export interface Baseline {
  readonly id: string;
  readonly snapshot: ReadonlySnapshot;
  readonly state: State;
  /** Whether the session was loaded or saved, even if it has expired or ended since. */
  readonly wasStored: boolean;
  /** Whether the response must not carry this id, which could overwrite the cookie of a login. */
  readonly isOutdated: boolean;
  /** Whether this request's changes are dropped instead of saved. */
  readonly isUnsaved: boolean;
  /** Whether this request has created the session. */
  readonly isNew: boolean;
  /** Set if this request has begun the session to replace another one. */
  readonly regenerated: Regeneration | undefined;
}
