import { randomUUID } from "node:crypto";
import { assign } from "../../base/assign.ts";
import { formerOwnerName, guestValuesName, reservedPrefix } from "../../base/stored-names.ts";
import type { Session } from "../../client/connect.ts";
import { type Attribute, attributeOf } from "../engine/attributes.ts";
import type { Baseline } from "../engine/baseline.ts";
import { digestOf } from "../engine/digests.ts";
import { hasGuessedOwner } from "../engine/owner-marks.ts";
import { type Owner, type ReadonlySnapshot, Snapshot } from "../engine/snapshot.ts";

const noncePattern = /\n[0-9a-f-]{36}$/;
const inspectKey = Symbol.for("nodejs.util.inspect.custom");

/**
 * Distinguishes the values that a request has loaded from those that it has assigned, so that one
 * user inherits nothing from another. Comparing values is not enough: an app sets `needsCode =
 * true` for each user, and removing that as the previous user's value would skip the second factor.
 * So loaded values are accessor properties, and an assignment turns one into a plain property.
 */
export class Inheritance {
  /** The user whose values the session holds, or undefined if it never had one. */
  lastOwner: string | undefined;
  /** The id and the content that the request has loaded. Its saves change neither. */
  readonly #loadedId: string | undefined;
  readonly #loaded: ReadonlySnapshot;
  /** The value of `formerOwnerName`. Undefined once there is a user. */
  #former: string | undefined;
  /** The names of the loaded values that guests have stored. Undefined once there is a user. */
  #ofGuests: ReadonlySet<string> | undefined;

  /** `owner` is the user that the loaded values name. */
  constructor(baseline?: Baseline, lastOwner?: string, owner?: Owner) {
    this.#loadedId = baseline?.id;
    this.#loaded = new Snapshot(baseline && { attributes: baseline.snapshot.attributes });
    this.lastOwner = lastOwner;
    if (owner || !baseline?.snapshot.has(formerOwnerName)) return;
    this.#former = String(baseline.snapshot.attributes.get(formerOwnerName));
    if (owner === null) this.#ofGuests = guestNamesIn(baseline, this.#former);
  }

  /** Call this before the app gets the data. A copy keeps the assigned values of its `original`. */
  watch(data: object, original?: object): void {
    for (const [name, value] of Object.entries(data)) {
      if (original !== undefined && !isWatched(original, name)) continue;
      Object.defineProperty(data, name, {
        get: () => value,
        set: (given: unknown) => assign(data, name, given),
      });
    }
    // Without this, `console.log` would print "[Getter/Setter]" for each value.
    Object.defineProperty(data, inspectKey, { value: plainCopy, configurable: true });
  }

  /** Whether this request has neither assigned, changed nor removed a value. */
  isAsLoaded(data: object, name: string): boolean {
    if (!isWatched(data, name)) return !Object.hasOwn(data, name) && !this.#loaded.has(name);
    const attribute = attributeOf(name, Reflect.get(data, name));
    return attribute !== undefined && this.#loaded.holds(name, attribute);
  }

  /** Removes and returns the loaded values that this request has not touched. */
  strip(data: object, except?: ReadonlySet<string>): Record<string, unknown> {
    const inherited = Object.entries(data).filter(
      ([name]) => !except?.has(name) && this.isAsLoaded(data, name),
    );
    for (const [name] of inherited) Reflect.deleteProperty(data, name);
    return Object.fromEntries(inherited);
  }

  /** If the session now belongs to another user, removes the inherited values and returns true. */
  handOver(data: object, owner: Owner | undefined): boolean {
    if (!owner) return false;
    const isOther = this.lastOwner !== undefined && this.lastOwner !== owner;
    this.lastOwner = owner;
    if (isOther) this.strip(data, this.#ofGuests);
    this.#former = undefined;
    this.#ofGuests = undefined;
    return isOther;
  }

  /**
   * Adds the last user and the guests' digests to a save without a user. A key of the last user
   * never becomes a guest's, since its new value may be made from the old one. A request that
   * stores values with a new id may begin somebody's login, so it ends the time of guests.
   */
  record(id: string, attributes: Map<string, Attribute>): void {
    if (this.lastOwner === undefined) return;
    if (this.#former === undefined || userIn(this.#former) !== this.lastOwner) {
      this.#former = `${this.lastOwner}\n${randomUUID()}`;
      this.#ofGuests = undefined;
    }
    if (id !== this.#loadedId && this.#hasNewValues(attributes)) {
      // Without a nonce, later requests count nothing as a guest's until the next logout. This one
      // may still name its user, since Koa saves during `regenerate`.
      this.#former = this.lastOwner;
    }
    attributes.set(formerOwnerName, this.#former);
    const known = this.#ofGuests;
    if (known === undefined || !noncePattern.test(this.#former)) return;
    const digests = [...attributes].flatMap(([name, attribute]) => {
      const isOfGuest = known.has(name) || !this.#loaded.has(name);
      return isOfGuest ? valueDigestOf(name, attribute, id + this.#former) : [];
    });
    if (digests.length > 0) attributes.set(guestValuesName, digests.sort().join(" "));
  }

  #hasNewValues(attributes: ReadonlyMap<string, Attribute>): boolean {
    return [...attributes].some(
      ([name, value]) => !name.startsWith(reservedPrefix) && !this.#loaded.holds(name, value),
    );
  }
}

function guestNamesIn({ id, snapshot: { attributes } }: Baseline, former: string): Set<string> {
  const digests = new Set(String(attributes.get(guestValuesName)).split(" "));
  const ofGuests = [...attributes].filter((each) =>
    digests.has(valueDigestOf(...each, id + former)),
  );
  return new Set(ofGuests.map(([name]) => name));
}

/** `scope` ties a guest's digest to one id and one logout, so that a stale one matches nothing. */
function valueDigestOf(name: string, attribute: Attribute, scope: string): string {
  return digestOf(scope + JSON.stringify(name) + JSON.stringify(attribute));
}

/** `ownerNow` is what the `owner` option returns for the session's values. */
export function lastOwnerOf(stored: Session, ownerNow: Owner | undefined): string | undefined {
  const named = hasGuessedOwner(stored) ? undefined : stored.owner;
  return ownerNow ?? named ?? formerOwnerOf(stored);
}

export function formerOwnerOf({ attributes }: Session): string | undefined {
  const former = attributes[formerOwnerName];
  return typeof former === "string" ? userIn(former) : undefined;
}

function userIn(former: string): string {
  return former.replace(noncePattern, "");
}

/** React reports an error in development if a client component is given an object with a symbol. */
export function removeSymbols(data: object): void {
  Reflect.deleteProperty(data, inspectKey);
}

function isWatched(data: object, name: string): boolean {
  return Object.getOwnPropertyDescriptor(data, name)?.get !== undefined;
}

function plainCopy(this: object): object {
  return { ...this };
}
