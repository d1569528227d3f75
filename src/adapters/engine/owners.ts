import { warnOnce } from "../../client/option-values.ts";
import { limits } from "../limits.ts";
import { valuesOf } from "./attributes.ts";
import type { Namespace } from "./namespace.ts";
import { ownerIn, usualOwnerIn } from "./owner-id.ts";
import { ownerMarkOf } from "./owner-marks.ts";
import type { Owner, ReadonlySnapshot } from "./snapshot.ts";
import type { StoreOptions } from "./store-options.ts";

/**
 * Decides who the user of a session is: by the app's `owner` option, or else by a guess from the
 * usual places. A wrong guess must cost no more than a plain store would, so a guess never makes a
 * save fail, and a session in which it finds nobody is saved as if there were no users.
 */
export class Owners {
  /** Whether the app has set no `owner` option. */
  readonly areGuessed: boolean;
  readonly #option: StoreOptions["owner"];
  readonly #sessions: Namespace;

  constructor(option: StoreOptions["owner"], sessions: Namespace) {
    this.areGuessed = option === undefined;
    this.#option = option;
    this.#sessions = sessions;
  }

  /** Returns the user of a session with the store's prefix, or null if it names nobody. */
  of(session: object): Owner {
    const id = this.#option === undefined ? usualOwnerIn(session) : ownerIn(session, this.#option);
    if (id === null) return null;
    const owner = this.#sessions.ownerOf(id);
    return this.areGuessed && Buffer.byteLength(owner) > limits.ownerBytesMax ? null : owner;
  }

  /** False also if the `owner` option throws, as `data.user.id` does for partial values. */
  isNamedIn(values: object): boolean {
    try {
      return this.of(values) !== null;
    } catch {
      return false;
    }
  }

  /** Returns the owner to save a session with, or undefined to leave the stored owner as it is. */
  toSave(snapshot: ReadonlySnapshot, session: object): Owner | undefined {
    const [owner, stored] = [this.of(session), snapshot.owner];
    if (!this.areGuessed) return this.#isLost(snapshot, session, owner) ? stored : owner;
    if (stored === null) return owner ?? undefined;
    // If this request has kept the user, another program has named the owner, and knows better.
    return stored && owner !== stored && owner === this.of(snapshot.values) ? undefined : owner;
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

  /** Whether the guess has found nobody in this session so far. */
  isUnclaimed(snapshot: ReadonlySnapshot): boolean {
    return this.areGuessed && snapshot.ownerMarks.length === 0 && this.of(snapshot.values) === null;
  }
}
