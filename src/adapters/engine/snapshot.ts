import {
  type Attribute,
  type Attributes,
  type Composite,
  isComposite,
  valuesOf,
} from "./attributes.ts";

/** The user that a session belongs to, or null for a guest. */
export type Owner = string | null;

export interface Changes {
  readonly set: Attributes;
  readonly unset: readonly string[];
  /** Undefined if the owner has not changed. */
  readonly owner: Owner | undefined;
}

/** A snapshot as everything but the engine sees it. */
export type ReadonlySnapshot = Readonly<Omit<Snapshot, "sent" | "failed" | "add" | "forget">>;

/** Marks an attribute whose stored value is unknown. It equals no value, and cannot be stored. */
const unknownValue: Composite = { isLike: () => false, toJSON: () => undefined };
/** Stands for an owner who is unknown, or only a guess. No real owner is an empty string. */
export const unknownOwner = "";

/** What one request knows to be stored of its session: what it has loaded, and then saved. */
export class Snapshot {
  owner: Owner;
  ownerMarks: readonly string[];
  /** The idle timeout that the session was stored with, if known. */
  idleMs: number | undefined;
  /**
   * False while the session is stored as one value with a deadline. No changed attribute can be
   * merged into such a value, and it has no idle timeout. A whole save makes the session mergeable.
   */
  isMergeable: boolean;
  /** Whether some keys are stored in one shared attribute; see overflow.ts. */
  hasOverflow: boolean;
  /** The value of `sinceName`, which a whole save stores again. */
  since: unknown;
  readonly loadedAtMs = Date.now();
  /** The session's stamp when it was loaded. */
  readonly loadedStamp: string | undefined;
  /** When the session expires, by its load or by this request's last write. */
  expiresAt: number | undefined;
  readonly #attributes: Map<string, Attribute>;

  /** Takes ownership of `known.attributes`, and modifies that map. */
  constructor(known: Partial<Snapshot> = {}) {
    this.loadedStamp = known.loadedStamp;
    this.owner = known.owner ?? null;
    this.ownerMarks = known.ownerMarks ?? [];
    this.idleMs = known.idleMs;
    this.isMergeable = known.isMergeable ?? true;
    this.hasOverflow = known.hasOverflow ?? false;
    this.since = known.since;
    this.expiresAt = known.expiresAt;
    this.#attributes = known.attributes ?? new Map();
  }

  /** A copy of the attributes that are known to be stored. */
  get attributes(): Map<string, Attribute> {
    return new Map(this.#attributes);
  }

  /** The values that are known to be stored, as the next request would load them. */
  get values(): object {
    return valuesOf(new Map([...this.#attributes].filter(([, each]) => each !== unknownValue)));
  }

  has(name: string): boolean {
    return this.#attributes.has(name);
  }

  /** Whether this value, or an equivalent one, is known to be stored. */
  holds(name: string, attribute: Attribute): boolean {
    const before = this.#attributes.get(name);
    if (before === attribute) return true;
    return isComposite(before) && isComposite(attribute) && attribute.isLike(before);
  }

  /** Whether the owner is unchanged. Undefined means that the app does not name owners. */
  isOwnedBy(owner: Owner | undefined): boolean {
    return owner === undefined || owner === this.owner;
  }

  changesTo(attributes: Attributes, owner?: Owner): Changes {
    const set = new Map<string, Attribute>();
    const unset: string[] = [];
    for (const [name, attribute] of attributes)
      if (!this.holds(name, attribute)) set.set(name, attribute);
    for (const name of this.#attributes.keys()) if (!attributes.has(name)) unset.push(name);
    return { set, unset, owner: this.isOwnedBy(owner) ? undefined : owner };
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

  /** Adds an attribute that was stored without a save, so that the next save removes it. */
  add(name: string): void {
    this.#attributes.set(name, 0);
  }

  /** Drops an attribute from the snapshot, so that saves leave it stored. */
  forget(name: string): void {
    this.#attributes.delete(name);
  }
}
