/**
 * The requests that only the stores send; see `load`, `replace` and `end` in the local PROTOCOL.md. These are
 * functions and no methods, since an app may give a store the client of another copy of the package.
 */
import { codeOf } from "../base/error-code.ts";
import type { EndReason } from "../local/protocol/messages.ts";
import type { Miss } from "../local/protocol/reply-codec.ts";
import type { Replaces } from "../local/protocol/requests.ts";
import type { Client } from "./client.ts";
import type { OldSession } from "./old-session.ts";
import { replaceOnOlderSidecar } from "./older-sidecar.ts";
import type { AckOptions, GetOptions, SessionOptions, WriteResult } from "./options.ts";
import type { Session } from "./session.ts";
import { parseStamp } from "./stamp-text.ts";
import { asEnd, asLoad, asReplacement, asUpdate, hasStoreVerbs } from "./store-switches.ts";

export type { EndReason, OldSession };
export type Found = Session | Miss;
export type Ended = WriteResult & Pick<Miss, "mayBeImported">;
type SaveOptions = Pick<SessionOptions, "idleMs" | "owner" | "ack">;

/** A miss of which nothing more is known. */
export const plainMiss: Miss = { replacedAgoMs: undefined, mayBeImported: true };

export function isSession(found: Found | undefined): found is Session {
  return found !== undefined && "attributes" in found;
}

/** `options` must have `asLoad`. The session's `expiresAt` shows whether the read has renewed it. */
export function load(client: Client, id: string, options: GetOptions): Promise<Found> {
  return bySidecar(
    client,
    () => client.get(id, options) as Promise<Found>,
    async () => (await client.get(id, { ...options, [asLoad]: undefined } as object)) ?? plainMiss,
  );
}

/**
 * Replaces the attributes and the owner of a live session. With `ifMark`, it rejects with
 * SESSIONCAST_CONFLICT if the session has an owner mark other than that one and the one in `values`.
 */
export function update(
  client: Client,
  id: string,
  values: object,
  options: SaveOptions,
  ifMark: string | undefined,
): Promise<WriteResult> {
  return client.set(id, values, withSwitch(options, asUpdate, { ifMark }));
}

/**
 * Starts a session and ends the one that it replaces. It rejects with SESSIONCAST_CONFLICT if the old
 * session is not as needed, or the id is taken. `applied` is false if `logout --all` has come first.
 */
export function replace(
  client: Client,
  id: string,
  values: object,
  options: SaveOptions,
  old: OldSession,
): Promise<WriteResult> {
  const { oldId, loadedStamp, needs, ifMark, alias } = old;
  const loadedTime = loadedStamp === undefined ? 0 : parseStamp("the stamp", loadedStamp).time;
  const ifStamp = old.ifStamp === undefined ? undefined : parseStamp("the stamp", old.ifStamp);
  const replaces: Replaces = { oldId, loadedTime, needs, ifMark, ifStamp, alias };
  return bySidecar(
    client,
    () => client.create(id, values, withSwitch(options, asReplacement, replaces)),
    () => replaceOnOlderSidecar(client, id, values, options, old),
  );
}

export function end(
  client: Client,
  id: string,
  reason: EndReason,
  { ack }: AckOptions,
): Promise<Ended> {
  return bySidecar(
    client,
    () => client.destroy(id, { ack, [asEnd]: reason } as AckOptions) as Promise<Ended>,
    async () => ({ ...(await client.destroy(id, { ack })), mayBeImported: true }),
  );
}

function withSwitch({ idleMs, owner, ack }: SaveOptions, name: symbol, value: object): SaveOptions {
  // A spread that gains a property would get a new shape each time.
  const options = { idleMs, owner, ack };
  Object(options)[name] = value;
  return options;
}

/** Before the greeting, a request is sent as for this release, so that it keeps its place among others. */
function bySidecar<T>(
  client: Client,
  current: () => Promise<T>,
  older: () => Promise<T>,
): Promise<T> {
  const hasVerbs: unknown = Reflect.get(client, hasStoreVerbs);
  if (hasVerbs !== "unknown") return hasVerbs ? current() : older();
  return current().catch((error: unknown) => {
    const isOlder = Reflect.get(client, hasStoreVerbs) === false;
    if (isOlder && codeOf(error) === "SESSIONCAST_PROTOCOL") return older();
    throw error;
  });
}
