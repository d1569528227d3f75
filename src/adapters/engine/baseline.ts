import { Composite, Json, type Part, type Parts } from "./parts.ts";

/** The user that a session belongs to, or null for a guest. */
export type Owner = string | null;

export interface Changes {
  readonly set: Parts;
  readonly unset: readonly string[];
  /** Undefined if the owner has not changed. */
  readonly owner: Owner | undefined;
}

/**
 * The state of a request's session:
 * - `stored`: it was loaded or saved, and the baseline knows its content;
 * - `absent`: it was not loaded, so saving creates it;
 * - `lost`: loading failed, and the request's substitute must not be saved;
 * - `replaced`: a login has just replaced its id (see `Rotations`), so nothing is saved and no
 *   cookie is set.
 */
export type Standing = "stored" | "absent" | "lost" | "replaced";

export interface Regeneration {
  /** The id that was replaced. */
  readonly from: string;
  /** Whether the request saved the old session first, as logouts do to remove its user. */
  readonly isAfterSave: boolean;
  /** Whether an earlier request had stored the old session. */
  readonly isOfReturn: boolean;
  isConcluded: boolean;
}

/** Marks an attribute whose stored value is unknown. It equals no value, as JSON is never empty. */
const distrusted = new Json("");
/** Marks the stored owner as unknown. No real owner is an empty string. */
const distrustedOwner = "";

/**
 * Holds what one request knows to be stored of its session, so that a save sends only that
 * request's changes. Concurrent requests each have their own baseline.
 */
export class Baseline {
  readonly id: string;
  standing: Standing;
  /** The idle timeout that the session was stored with, if known. */
  idleMs: number | undefined;
  /** Settles when all saves that this request has started are finished. */
  saving: Promise<unknown> | undefined;
  /** Set if this request has created the session to replace another one. */
  regenerated: Regeneration | undefined;
  /** Whether this request has created the session. */
  isNew = false;
  /** Whether this request has asked for a save. */
  wasSaved = false;
  /** The expiry of the cookie that the request was given, if it has one. */
  cookieEndMs: number | undefined;
  readonly loadedAtMs = Date.now();
  /** Whether the response would resend the cookie, so that a save must determine `hasEnded`. */
  repeatsCookie = false;
  /** Whether a save has found that the session no longer exists. */
  hasEnded = false;
  #owner: Owner;
  readonly #parts: Map<string, Part>;

  /** Takes ownership of `known.attributes`, and modifies that map. */
  constructor(
    id: string,
    standing: Standing,
    known: {
      readonly parts?: Map<string, Part>;
      readonly idleMs?: number | undefined;
      readonly owner?: string | undefined;
    } = {},
  ) {
    this.id = id;
    this.standing = standing;
    this.idleMs = known.idleMs;
    this.#owner = known.owner ?? null;
    this.#parts = known.parts ?? new Map();
  }

  get owner(): Owner {
    return this.#owner;
  }

  /** Whether the response must not carry this id, which could overwrite the cookie of a login. */
  get isOutdated(): boolean {
    return this.standing === "replaced" || this.hasEnded;
  }

  /** Whether this request's changes are dropped instead of saved. */
  get isUnsaved(): boolean {
    return this.standing === "lost" || this.standing === "replaced";
  }

  /** A copy of the attributes that are known to be stored. */
  get parts(): Map<string, Part> {
    return new Map(this.#parts);
  }

  /** Returns a copy of this baseline for a session that has moved to `id`. */
  under(id: string): Baseline {
    const known = { parts: this.parts, idleMs: this.idleMs, owner: this.#owner ?? undefined };
    return Object.assign(new Baseline(id, this.standing, known), { isNew: this.isNew });
  }

  has(name: string): boolean {
    return this.#parts.has(name);
  }

  /** Whether this value, or an equivalent one, is known to be stored. */
  holds(name: string, part: Part): boolean {
    const before = this.#parts.get(name);
    if (before === part) return true;
    return before instanceof Composite && part instanceof Composite && part.isLike(before);
  }

  /** Call this for an attribute that the app does not get, so that saves do not remove it. */
  forget(name: string): void {
    this.#parts.delete(name);
  }

  /** Whether the owner is unchanged. Undefined means that the app does not name owners. */
  isOwnedBy(owner: Owner | undefined): boolean {
    return owner === undefined || owner === this.#owner;
  }

  changesTo(parts: Parts, owner?: Owner): Changes {
    const set = [...parts].filter(([name, part]) => !this.holds(name, part));
    const unset = [...this.#parts.keys()].filter((name) => !parts.has(name));
    return { set: new Map(set), unset, owner: this.isOwnedBy(owner) ? undefined : owner };
  }

  /** Records changes as sent, so that a second save of this request does not repeat them. */
  sent({ set, unset, owner }: Changes): void {
    if (owner !== undefined) this.#owner = owner;
    for (const [name, part] of set) this.#parts.set(name, part);
    for (const name of unset) this.#parts.delete(name);
  }

  /** Records that the changes may not have arrived, so that the next save sends them again. */
  failed({ set, unset, owner }: Changes): void {
    if (owner !== undefined) this.#owner = distrustedOwner;
    for (const name of [...set.keys(), ...unset]) this.#parts.set(name, distrusted);
  }
}
