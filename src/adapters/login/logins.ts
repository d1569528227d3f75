/** Shows a user's sessions without their ids, which are credentials, and ends one of them. */
import { reservedPrefix } from "../../base/stored-names.ts";
import { checkNames } from "../../client/option-values.ts";
import { reserving, withAttributes } from "../engine/attributes.ts";
import { endOf, isOver } from "../engine/fixed-end.ts";
import { isOwnerId, type OwnerId } from "../engine/owner-id.ts";
import type { SessionEngine } from "../engine/session-engine.ts";
import type { SessionValues } from "../engine/store-options.ts";
import { metadataName } from "./fastify-generations.ts";
import { digestOf } from "./rotations.ts";

export interface Login<Values> {
  /** Names the session for `destroyLogin`. It is safe to show, and changes with the session's id. */
  readonly handle: string;
  readonly data: Values;
  /** When the session got its id, in milliseconds since 1970. */
  readonly startedAt: number;
  /** When it ends unless it is renewed, or undefined for never. */
  readonly expiresAt: number | undefined;
  readonly isCurrent: boolean;
}

/** `complete` is false if sessions may be missing, for the same reasons as in `destroyAll`. */
export type LoginList<Data> = { logins: Login<SessionValues<Data>>[]; complete: boolean };
export type ListOptions = { readonly current?: string | undefined };
/** `count` is 0 if the user has no session with the handle. Unless `complete`, it may remain somewhere. */
export type Ended = { count: number; complete: boolean };

/** Fastify's metadata may hold the session's id. */
const hidden = reserving(null, "__proto__", metadataName);
const never = Number.POSITIVE_INFINITY;

export async function listLogins(
  engine: SessionEngine,
  owner: OwnerId,
  options: ListOptions,
): Promise<LoginList<unknown>> {
  checkNames("listLogins()", options, ["current"]);
  const { sessions, complete } = await find(engine, owner, "listLogins()");
  const [{ prefix }, logins] = [engine.sessions, new Map<string, Login<object>>()];
  for (const session of sessions) {
    const { id, startedAt, expiresAt = never, attributes } = session;
    const limitMs = engine.maxLifetime?.endOf(id.slice(prefix.length), session) ?? never;
    if (isOver(session) || limitMs <= Date.now()) continue;
    const endMs = Math.min(expiresAt, endOf(session) ?? never, limitMs);
    const values = Object.entries(withAttributes(attributes, hidden).session);
    logins.set(id, {
      handle: handleOf(id),
      data: Object.fromEntries(values.filter(([name]) => !name.startsWith(reservedPrefix))),
      startedAt,
      expiresAt: endMs === never ? undefined : endMs,
      isCurrent: engine.sessions.canHold(options.current) && id === prefix + options.current,
    });
  }
  // Servers that limit a user's logins at the same time must agree on which are the newest.
  const byHandle = [...logins.values()].sort((one, other) => (one.handle < other.handle ? -1 : 1));
  return { logins: byHandle.sort((one, other) => other.startedAt - one.startedAt), complete };
}

export async function destroyLogin(
  engine: SessionEngine,
  owner: OwnerId,
  handle: string,
): Promise<Ended> {
  const before = await find(engine, owner, "destroyLogin()");
  const id = before.sessions.find((each) => handleOf(each.id) === handle)?.id;
  if (id === undefined) return { count: 0, complete: before.complete };
  const { prefix } = engine.sessions;
  // A logout would also end the twin of a double click, which may be the caller's own session.
  if (id.startsWith(prefix)) await engine.destroy(id.slice(prefix.length));
  else await engine.client.destroy(id, engine.ack);
  // The wait for peers may be what shows that one of them is out of reach.
  return { count: 1, complete: (await find(engine, owner, "destroyLogin()")).complete };
}

async function find(engine: SessionEngine, owner: OwnerId, call: string) {
  const { sessions, complete } = await engine.source.ofOwners(engine.owners.textsOf(owner, call));
  return { sessions, complete: complete && (sessions.length > 0 || isOwnerId(owner)) };
}

function handleOf(id: string): string {
  return digestOf(`handle ${id}`).slice(0, 22);
}
