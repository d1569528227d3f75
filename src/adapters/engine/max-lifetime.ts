import { sinceName } from "../../base/stored-names.ts";
import type { Session } from "../../client/connect.ts";
import { ignoreTooLarge } from "../../client/ignored-errors.ts";
import { durationOption } from "../../client/option-values.ts";
import { ackLocal } from "./acks.ts";
import { type Attributes, valuesOf } from "./attributes.ts";
import { tagOf } from "./digests.ts";
import { withoutOverflow } from "./overflow.ts";
import { revocation, type SessionSource, type SourceParts } from "./session-source.ts";
import type { Owner, Snapshot } from "./snapshot.ts";
import type { StoreSettings } from "./store-options.ts";

type Parts = SourceParts & { readonly source: SessionSource };
type Held = { readonly id: string; readonly snapshot: Snapshot };
type Save = { attributes: Attributes; idleMs: number; owner: Owner | undefined };
const never = Number.POSITIVE_INFINITY;

/**
 * The store option `absoluteMs`. The sidecar's own maximum lifetime is fixed at a session's creation,
 * which is before an app says "remember me", and would replace the operator's cap.
 *
 * So a session holds the time from which it counts, and each load checks that. Renewals are also cut
 * to the time that is left, so that the sidecar lets the session expire, and tells its watches.
 */
export class MaxLifetime {
  readonly #option: StoreSettings["absoluteMs"];
  readonly #parts: Parts;

  constructor(option: StoreSettings["absoluteMs"], parts: Parts) {
    this.#option = option;
    this.#parts = parts;
  }

  /** Returns when a stored session ends, or undefined if it does not count yet. */
  endOf(id: string, { attributes }: Session): number | undefined {
    return this.#endOf(id, attributes[sinceName], () => withoutOverflow(attributes));
  }

  /** Returns a loaded session unless its time is over. One that does not count yet counts from now. */
  async admit(id: string, stored: Session): Promise<Session | undefined> {
    const { client, sessions, source } = this.#parts;
    const endMs = this.endOf(id, stored);
    if (endMs === undefined) {
      const set = { [sinceName]: `${Date.now()} ${tagOf(id)}` };
      await client.patch(sessions.idOf(id), { set, ...ackLocal }).catch(ignoreTooLarge);
      Object.assign(stored.attributes, set);
    } else if (endMs <= Date.now()) {
      // A store without the option may have renewed the session, and would go on serving it.
      await source.destroy(id, revocation);
      return undefined;
    }
    return stored;
  }

  /** Returns the save with its idle timeout cut. A new session counts from now, and so does a new user. */
  limitSave<S extends Save>({ id, snapshot }: Held, wanted: S): S {
    const isLogin = wanted.owner && this.#parts.owners.isChanged(snapshot, wanted.owner);
    if (isLogin || snapshot.since === undefined) snapshot.since = `${Date.now()} ${tagOf(id)}`;
    const endMs = this.#endOf(id, snapshot.since, () => valuesOf(wanted.attributes)) ?? never;
    return { ...wanted, idleMs: Math.min(wanted.idleMs, endMs - Date.now()) };
  }

  limitTouch({ id, snapshot }: Held, idleMs: number): number {
    const endMs = this.#endOf(id, snapshot.since, () => snapshot.values) ?? never;
    return Math.min(idleMs, endMs - Date.now());
  }

  /** Call this before a save overwrites a session that it has not loaded, as a copy of the app's does. */
  async carryOver({ id, snapshot }: Held, { owner }: Save): Promise<void> {
    const stored = await this.#parts.client.get(this.#parts.sessions.idOf(id));
    if (owner && owner !== stored?.owner) return;
    snapshot.since = stored?.attributes[sinceName] ?? snapshot.since;
  }

  #endOf(id: string, since: unknown, values: () => object): number | undefined {
    if (typeof since !== "string" || !since.endsWith(tagOf(id))) return undefined;
    const [option, startMs] = [this.#option, Number.parseInt(since, 10)];
    if (typeof option === "number") return startMs + option;
    // The app's function may call Fastify's `session.get`.
    const session: object = { get: (name: string) => Reflect.get(session, name), ...values() };
    return startMs + (durationOption("the result of absoluteMs()", option(session)) || never);
  }
}
