import { type Attribute, type Attributes, Composite, Json, valuesOf } from "./attributes.ts";

/** The user that a session belongs to, or null for a guest. */
export type Owner = string | null;

export interface Changes {
  readonly set: Attributes;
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
  isAfterSave: boolean;
  /** Whether an earlier request had stored the old session. */
  readonly isReturningUser: boolean;
  isConcluded: boolean;
}

/** Marks an attribute whose stored value is unknown. It equals no value, as JSON is never empty. */
const unknownValue = new Json("");
/** Marks the stored owner as unknown. No real owner is an empty string. */
const unknownOwner = "";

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
  /** express-session's latest save while it runs, "failed" after an error, and otherwise undefined. */
  lastSave: Promise<void> | "failed" | undefined;
  /** Resolves when the touch that is under way has set `hasEnded`. */
  touching: Promise<void> | undefined;
  /** Set if this request has created the session to replace another one. */
  regenerated: Regeneration | undefined;
  /** Whether this request has created the session. */
  isNew = false;
  /** Whether the session is still the string of connect-redis; see `ImportedSessions`. */
  isImported = false;
  /** Whether the session has expired during this request, which may still save it; see `keepAlive`. */
  isSuspended = false;
  /** Whether this request has asked for a save. */
  wasSaved = false;
  /** The expiry of the cookie that the request was given, if it has one. */
  cookieEndMs: number | undefined;
  /** When the session was going to expire as it was loaded. */
  expiresAt: number | undefined;
  readonly loadedAtMs = Date.now();
  /** Whether the response would resend the cookie, so that a save must determine `hasEnded`. */
  repeatsCookie = false;
  /** Whether a save has found that the session no longer exists. */
  hasEnded = false;
  /** The owner marks that the session is known to have. */
  ownerMarks: readonly string[] = [];
  owner: Owner;
  readonly #attributes: Map<string, Attribute>;

  /** Takes ownership of `known.attributes`, and modifies that map. */
  constructor(
    id: string,
    standing: Standing,
    known: {
      readonly attributes?: Map<string, Attribute>;
      readonly idleMs?: number | undefined;
      readonly owner?: string | undefined;
    } = {},
  ) {
    this.id = id;
    this.standing = standing;
    this.idleMs = known.idleMs;
    this.owner = known.owner ?? null;
    this.#attributes = known.attributes ?? new Map();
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
  get attributes(): Map<string, Attribute> {
    return new Map(this.#attributes);
  }

  /** The values that are known to be stored, as the next request would load them. */
  get values(): object {
    return valuesOf(new Map([...this.#attributes].filter(([, each]) => each !== unknownValue)));
  }

  /** Returns a copy of this baseline for a session that has moved to `id`. */
  under(id: string): Baseline {
    const known = {
      attributes: this.attributes,
      idleMs: this.idleMs,
      owner: this.owner ?? undefined,
    };
    const { isNew, ownerMarks } = this;
    return Object.assign(new Baseline(id, this.standing, known), { isNew, ownerMarks });
  }

  has(name: string): boolean {
    return this.#attributes.has(name);
  }

  /** Whether this value, or an equivalent one, is known to be stored. */
  holds(name: string, attribute: Attribute): boolean {
    const before = this.#attributes.get(name);
    if (before === attribute) return true;
    return (
      before instanceof Composite && attribute instanceof Composite && attribute.isLike(before)
    );
  }

  /** Call this for an attribute that the app does not get, so that saves do not remove it. */
  forget(name: string): void {
    this.#attributes.delete(name);
  }

  /** Makes the next save remove the attribute that has suspended the session. */
  resume(name: string): void {
    this.isSuspended = false;
    this.#attributes.set(name, 0);
  }

  /** Whether the owner is unchanged. Undefined means that the app does not name owners. */
  isOwnedBy(owner: Owner | undefined): boolean {
    return owner === undefined || owner === this.owner;
  }

  changesTo(attributes: Attributes, owner?: Owner): Changes {
    const set = [...attributes].filter(([name, attribute]) => !this.holds(name, attribute));
    const unset = [...this.#attributes.keys()].filter((name) => !attributes.has(name));
    return { set: new Map(set), unset, owner: this.isOwnedBy(owner) ? undefined : owner };
  }

  /** Records changes as sent, so that a second save of this request does not repeat them. */
  sent({ set, unset, owner }: Changes): void {
    if (owner !== undefined) this.owner = owner;
    for (const [name, attribute] of set) this.#attributes.set(name, attribute);
    for (const name of unset) this.#attributes.delete(name);
  }

  /** Records that the changes may not have arrived, so that the next save sends them again. */
  failed({ set, unset, owner }: Changes): void {
    if (owner !== undefined) this.owner = unknownOwner;
    for (const name of [...set.keys(), ...unset]) this.#attributes.set(name, unknownValue);
  }
}
