/** Shows a user's sessions without their ids, which are credentials, and ends one of them. */
import { reservedPrefix } from "../../base/stored-names.ts";
import type { Session } from "../../client/connect.ts";
import { checkNames } from "../../client/option-values.ts";
import { reserving, withAttributes } from "../engine/attributes.ts";
import { endOf, isOver } from "../engine/fixed-end.ts";
import { isOwnerId, type OwnerId } from "../engine/owner-id.ts";
import type { SessionEngine } from "../engine/session-engine.ts";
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
  /** Whether its id is the option `current`. */
  readonly isCurrent: boolean;
}

export interface LoginList<Values> {
  readonly logins: Login<Values>[];
  /** False if sessions may be missing, for the same reasons as in `destroyAll`. */
  readonly complete: boolean;
}

export interface ListLoginsOptions {
  readonly current?: string | undefined;
}

export interface DestroyLoginResult {
  /** 0 if no session of this user was found with the handle. */
  readonly count: number;
  /** False if the session may remain somewhere. Repeat the call later then. */
  readonly complete: boolean;
}

/** Fastify's metadata may hold the session's id. */
const hidden = reserving(null, "__proto__", metadataName);

export async function listLogins<Values>(
  engine: SessionEngine,
  owner: OwnerId,
  options: ListLoginsOptions,
): Promise<LoginList<Values>> {
  checkNames("listLogins()", options, ["current"]);
  const { sessions, complete } = await find(engine, owner, "listLogins()");
  const { current } = options;
  const currentId = engine.sessions.canHold(current) && engine.sessions.idOf(current);
  const logins = new Map<string, Login<Values>>();
  for (const session of sessions) {
    const { id, startedAt } = session;
    const limitMs = engine.maxLifetime?.endOf(id.slice(engine.sessions.prefix.length), session);
    if (isOver(session) || (limitMs ?? Number.POSITIVE_INFINITY) <= Date.now()) continue;
    const ends = [session.expiresAt, endOf(session), limitMs].filter((each) =>
      Number.isFinite(each),
    );
    logins.set(id, {
      handle: handleOf(id),
      data: dataOf(session) as Values,
      startedAt,
      expiresAt: ends.length > 0 ? Math.min(...ends.map(Number)) : undefined,
      isCurrent: id === currentId,
    });
  }
  // Servers that limit a user's logins at the same time must agree on which are the newest.
  const newestFirst = (one: Login<Values>, other: Login<Values>) =>
    other.startedAt - one.startedAt || (one.handle < other.handle ? -1 : 1);
  return { logins: [...logins.values()].sort(newestFirst), complete };
}

export async function destroyLogin(
  engine: SessionEngine,
  owner: OwnerId,
  handle: string,
): Promise<DestroyLoginResult> {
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

function dataOf({ attributes }: Session): object {
  const entries = Object.entries(withAttributes(attributes, hidden).session);
  return Object.fromEntries(entries.filter(([name]) => !name.startsWith(reservedPrefix)));
}
