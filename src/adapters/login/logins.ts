/** Shows a user's sessions without their ids, which are credentials, and ends one of them. */
import { fastifyMetadataName, reservedPrefix, storeMarkName } from "../../base/stored-names.ts";
import type { Session } from "../../client/connect.ts";
import { checkNames } from "../../client/option-values.ts";
import { reserving, withAttributes } from "../engine/attributes.ts";
import { digestOf } from "../engine/digests.ts";
import { endOf, isOver } from "../engine/fixed-end.ts";
import { isOwnerId, type OwnerId } from "../engine/owner-id.ts";
import { hasGuessedOwner, ownerMarksIn } from "../engine/owner-marks.ts";
import type { SessionEngine } from "../engine/session-engine.ts";
import type { SessionValues } from "../engine/store-options.ts";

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
export type Handles = string | readonly string[];
/** `count` is 0 if the user has no session with the handle. Unless `complete`, it may remain somewhere. */
export type Ended = { count: number; complete: boolean };

/** Fastify's metadata may hold the session's id. */
const hidden = reserving(null, "__proto__", fastifyMetadataName);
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

/** It takes several handles, since each call reads all sessions of the user. */
export async function destroyLogin(
  engine: SessionEngine,
  owner: OwnerId,
  handles: Handles,
): Promise<Ended> {
  const { sessions, complete } = await find(engine, owner, "destroyLogin()");
  const [{ prefix }, wanted] = [engine.sessions, new Set([handles].flat())];
  const ids = [...new Set(sessions.map(({ id }) => id))].filter((id) => wanted.has(handleOf(id)));
  if (ids.length === 0) return { count: 0, complete };
  const destroy = (id: string) =>
    id.startsWith(prefix)
      ? engine.destroy(id.slice(prefix.length))
      : engine.client.destroy(id, engine.ack);
  await Promise.all(ids.map(destroy));
  // The wait for peers may be what shows that one of them is out of reach.
  const after = await find(engine, owner, "destroyLogin()");
  return {
    count: ids.length,
    complete: after.complete && (complete || ids.length === wanted.size),
  };
}

async function find(engine: SessionEngine, owner: OwnerId, call: string) {
  const found = await engine.source.ofOwners(engine.owners.textsOf(owner, call));
  const sessions = found.sessions.filter((session) => isOfUser(engine, session));
  return { sessions, complete: found.complete && (sessions.length > 0 || isOwnerId(owner)) };
}

/** 0.11.0 may have guessed the owner, and the user "shop:ada" has the same as "ada" under the prefix "shop". */
function isOfUser({ owners, sessions: { prefix } }: SessionEngine, session: Session): boolean {
  const { id, attributes, owner } = session;
  if (hasGuessedOwner(session) && owners.ofStored(attributes) !== owner) return false;
  if (storeMarkName in attributes) return attributes[storeMarkName] === prefix;
  // A token has neither the prefix nor a mark.
  return id.startsWith(prefix) || ownerMarksIn(session).size === 0;
}

function handleOf(id: string): string {
  return digestOf(`handle ${id}`).slice(0, 22);
}
