import type { OldSession } from "../../client/store-calls.ts";
import type { ReadonlySnapshot } from "./snapshot.ts";

/**
 * The state of a request's session:
 * - `absent`: it was not loaded, so saving creates it;
 * - `stored`: it was loaded or saved, and the snapshot has its content;
 * - `suspended`: it has expired during this request, which may still save it (see `keepAlive`);
 * - `ended`: it was stored, but a write or a check has found that it no longer exists;
 * - `lost`: loading or saving has failed, so nothing more is saved;
 * - `replaced`: its id is in its grace period, its further step was refused, or it is both ended and lost.
 *   Nothing is saved, and no cookie is set.
 */
export type State = "absent" | "stored" | "suspended" | "ended" | "lost" | "replaced";

/** How a store wants a session to replace another one. */
export interface RegenerationTerms {
  /** What must be left of the old session; by default nothing. Otherwise the save fails with SESSIONCAST_CONFLICT. */
  readonly needs?: OldSession["needs"];
  /** The same if the old session lives, and has another stamp. */
  readonly ifStamp?: string | undefined;
  readonly alias?: OldSession["alias"];
  /** Whether the store has ended the old id already. */
  readonly isEnded?: boolean;
  /** Whether the store holds the response for `SessionEngine.confirm`, so that the end of the old id needs no wait. */
  readonly isHeld?: boolean;
}

/** How a session has come to replace another one. Its first save sends this along. */
export interface Regeneration {
  /** The id that is replaced. */
  readonly from: string;
  /** The stamp of the session that the request has loaded, whose values the new one may have. */
  readonly loadedStamp: string | undefined;
  readonly ifMark: string | undefined;
  /** Whether the old session is still the string that an import has brought. */
  readonly isImported: boolean;
  readonly terms: RegenerationTerms;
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
  /** Whether no write has yet asked the other nodes to confirm the end of the id that this one replaces. */
  readonly owesConfirmation: boolean;
}
