import { Composite, Json, type Part, type Parts } from "./parts.ts";

/** Whose a session is; null: nobody's. */
export type Owner = string | null;

export interface Changes {
  readonly set: Parts;
  readonly unset: readonly string[];
  /** Undefined: it stays whose it is. */
  readonly owner: Owner | undefined;
}

/**
 * - `stored`: it was loaded or saved, and the baseline knows what it held;
 * - `absent`: it was not loaded, so that to save it begins a session;
 * - `lost`: it could not be loaded, and what the request holds instead must not be saved;
 * - `replaced`: the request's id is in grace (see `Rotations`), so nothing is saved and no cookie set.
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

/** No JSON text is empty, so this differs from each. */
const distrusted = new Json("");
/** No owner is without a name. */
const distrustedOwner = "";

/**
 * What one request knows to be stored of its session, so that it can send what it changed and
 * nothing else. Requests that run at the same time each have their own.
 */
export class Baseline {
  readonly id: string;
  standing: Standing;
  /** The idle time that the session was stored with, as far as it is known. */
  idleMs: number | undefined;
  /** Settles when the saves that this request has begun are over. */
  saving: Promise<unknown> | undefined;
  /** Set if this request has begun the session in place of another one. */
  regenerated: Regeneration | undefined;
  /** Whether this request has begun the session. */
  isNew = false;
  /** Whether this request has asked for a save. */
  wasSaved = false;
  /** The expiry of the cookie that the request was given, if it has one. */
  cookieEndMs: number | undefined;
  readonly loadedAtMs = Date.now();
  /** Whether the response would repeat the cookie, so that a save has to find out `hasEnded`. */
  repeatsCookie = false;
  /** A save has found that the session is gone. */
  hasEnded = false;
  #owner: Owner;
  readonly #parts: Map<string, Part>;

  /** Keeps the `parts` that are known, and changes them. */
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

  /** Whether the response must not carry this id, which could replace that of a login. */
  get isOutdated(): boolean {
    return this.standing === "replaced" || this.hasEnded;
  }

  /** Whether what the request holds is dropped. */
  get isUnsaved(): boolean {
    return this.standing === "lost" || this.standing === "replaced";
  }

  /** What is known to be stored. */
  get parts(): Map<string, Part> {
    return new Map(this.#parts);
  }

  /** The same knowledge, after the session was moved to another id. */
  under(id: string): Baseline {
    const known = { parts: this.parts, idleMs: this.idleMs, owner: this.#owner ?? undefined };
    return Object.assign(new Baseline(id, this.standing, known), { isNew: this.isNew });
  }

  has(name: string): boolean {
    return this.#parts.has(name);
  }

  /** Whether the attribute is stored as it is now, or says the same. */
  holds(name: string, part: Part): boolean {
    const before = this.#parts.get(name);
    if (before === part) return true;
    return before instanceof Composite && part instanceof Composite && part.isLike(before);
  }

  /** The request is not given this attribute, so its saves must not remove it. */
  forget(name: string): void {
    this.#parts.delete(name);
  }

  /** Undefined: the app does not say whose it is. */
  isOwnedBy(owner: Owner | undefined): boolean {
    return owner === undefined || owner === this.#owner;
  }

  changesTo(parts: Parts, owner?: Owner): Changes {
    const set = [...parts].filter(([name, part]) => !this.holds(name, part));
    const unset = [...this.#parts.keys()].filter((name) => !parts.has(name));
    return { set: new Map(set), unset, owner: this.isOwnedBy(owner) ? undefined : owner };
  }

  /** The changes are on their way; a second save of this request need not send them again. */
  sent({ set, unset, owner }: Changes): void {
    if (owner !== undefined) this.#owner = owner;
    for (const [name, part] of set) this.#parts.set(name, part);
    for (const name of unset) this.#parts.delete(name);
  }

  /** Nobody knows whether the changes arrived: the next save sends them again. */
  failed({ set, unset, owner }: Changes): void {
    if (owner !== undefined) this.#owner = distrustedOwner;
    for (const name of [...set.keys(), ...unset]) this.#parts.set(name, distrusted);
  }
}
