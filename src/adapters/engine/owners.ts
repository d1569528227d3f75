import { invalid } from "../../client/errors.ts";
import { warnOnce } from "../../client/option-values.ts";
import { valuesOf } from "./attributes.ts";
import type { Namespace } from "./namespace.ts";
import { type OwnerId, ownerIn, ownerTexts } from "./owner-id.ts";
import { ownerMarkOf } from "./owner-marks.ts";
import type { Owner, ReadonlySnapshot } from "./snapshot.ts";
import type { StoreOptions } from "./store-options.ts";

/** Decides who the user of a session is. Without the app's `owner` option, no session has a user. */
export class Owners {
  /** Whether the app has set the `owner` option. */
  readonly areNamed: boolean;
  readonly #option: StoreOptions["owner"];
  readonly #sessions: Namespace;

  constructor(option: StoreOptions["owner"], sessions: Namespace) {
    this.areNamed = Boolean(option);
    this.#option = option;
    this.#sessions = sessions;
  }

  /** Returns the user of a session with the store's prefix, or null if it names nobody. */
  of(session: object): Owner {
    const id = this.#option ? ownerIn(session, this.#option) : null;
    return id === null ? null : this.#sessions.ownerOf(id);
  }

  /** Returns the texts under which a call by owner seeks this user. */
  textsOf(owner: OwnerId, call: string): string[] {
    if (this.areNamed) return ownerTexts(owner, call);
    throw invalid(
      `${call} cannot find a user's sessions, because the store has no owner option: set it to a ` +
        "function that returns the user of a session, such as owner: (session) => session.userId",
    );
  }

  /** False also if the `owner` option throws, as `data.user.id` does for partial values. */
  isNamedIn(values: object): boolean {
    try {
      return this.of(values) !== null;
    } catch {
      return false;
    }
  }

  /** Returns the user that stored values name. The option may call Fastify's `session.get`. */
  ofStored(attributes: Readonly<Record<string, unknown>>): string | undefined {
    const values = { ...attributes, get: (name: string) => attributes[name] };
    return (this.isNamedIn(values) && this.of(values)) || undefined;
  }

  /** Returns the owner to save a session with, or undefined without the `owner` option. */
  toSave(snapshot: ReadonlySnapshot, session: object): Owner | undefined {
    if (!this.areNamed) return undefined;
    const owner = this.of(session);
    return this.#isLost(snapshot, session, owner) ? snapshot.owner : owner;
  }

  /**
   * JSON drops a getter such as Mongoose's `id`, so the option may find nothing in a loaded session,
   * or make a text of `undefined`. That is no logout.
   */
  #isLost(snapshot: ReadonlySnapshot, session: object, owner: Owner): boolean {
    const stored = snapshot.owner;
    const mayBeLost = stored && owner !== stored && (owner === null || owner.includes("undefined"));
    if (!mayBeLost || snapshot.ownerMarks[0] !== ownerMarkOf(stored)) return false;
    try {
      // The option may call a method, such as Fastify's `session.get`.
      const loaded = Object.setPrototypeOf(snapshot.values, Object.getPrototypeOf(session));
      if (this.of(loaded) !== owner) return false;
    } catch {
      return false;
    }
    warnOnce(
      "owner() misses the user of a loaded session: return a field that JSON keeps, such as _id",
    );
    return true;
  }

  /**
   * Whether this request has changed the user. The loaded values decide if the stored owner
   * differs, since that may be missing or outdated, as when the app has only just set the option.
   */
  isChanged(snapshot: ReadonlySnapshot, owner: Owner | undefined): boolean {
    if (owner === undefined) return false;
    if (snapshot.isOwnedBy(owner) && snapshot.ownerMarks[0] === ownerMarkOf(owner)) return false;
    try {
      return owner !== this.of(valuesOf(snapshot.attributes));
    } catch {
      return true;
    }
  }
}
