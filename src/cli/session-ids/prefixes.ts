/**
 * Catches an id or an owner that lacks its prefix. The app and its cookies show both without it, and
 * a command that took them as they are would succeed on the wrong session, or on none.
 */

import { OperatorError } from "../../base/operator-error.ts";
import { printable } from "../../base/shown-text.ts";
import { storeMarkName } from "../../base/stored-names.ts";
import type { Client } from "../../client/connect.ts";
import { defaultKindOf, randomIdAt } from "../../local/redis/key-facts.ts";
import type { Survey } from "../operator-requests.ts";
import { shortId } from "../output/short-id.ts";
import { listWithOwners } from "../sidecar-client.ts";
import { findSession, findStory, type Sought } from "./find-session.ts";
import { ownerNamesOf, type User } from "./owner-names.ts";

const sampledSessions = 1_000;

/** Returns the id of the session that `logout` is to keep, which may have ended. */
export async function findKept(client: Client, sought: Sought): Promise<string> {
  const { id: typed, prefix } = sought;
  const isWhole = prefix && typed.startsWith(prefix);
  const { id, advice } = await findStory(
    client,
    isWhole ? { ...sought, prefix: undefined } : sought,
  );
  if (advice === undefined) return id;
  throw refusal(
    "nothing was ended: --except names no single session",
    `${advice}\nIf the session is gone, leave out --except`,
  );
}

/** Throws if `set` would miss the session, or would hide the session from its user's logout. */
export async function checkSet(client: Client, sought: Sought, owner?: string): Promise<void> {
  const session = await client.get(sought.id);
  const prefix = session?.attributes[storeMarkName];
  if (prefix && owner !== undefined && !owner.startsWith(`${prefix}:`)) {
    const whole = printable(`${prefix}:${owner}`);
    throw refusal("the owner lacks the prefix of the session's store", `Pass --owner '${whole}'`);
  }
  if (session !== undefined || randomIdAt(sought.id) < 0) return;
  const { id, choices = [] } = await findSession(client, sought);
  const others = await Promise.all(choices.map((each) => client.get(each)));
  const meant = others.find((other) => other?.attributes[storeMarkName])?.id ?? id;
  if (meant !== sought.id)
    throw refusal(`the id lacks the prefix of ${shortId(meant)}`, "Give that short id");
}

/** Throws if the app could not find the session under its new id. */
export async function checkNewId(client: Client, id: string, newId: string): Promise<void> {
  const ofLibrary = defaultKindOf(id) === "session" ? id.slice(0, Math.max(0, randomIdAt(id))) : "";
  const prefix = String((await client.get(id))?.attributes[storeMarkName] ?? ofLibrary);
  if (!newId.startsWith(prefix))
    throw refusal(`the new id lacks the prefix ${printable(prefix)}`, "Put that in front of it");
}

/**
 * Says which `--prefix` leads to sessions of this user, if it was left out or lacks its colon. It tries
 * the prefixes of recent writes, and those of the first owners in the list.
 */
export async function adviceOnPrefix(user: User, survey: Survey): Promise<string | undefined> {
  const { owner, socket, prefix: given } = user;
  // The logout has found nothing and is complete, so a list that fails only costs this advice.
  const list = async (filter: { owner?: string }, limit: number) =>
    (await listWithOwners(socket, filter, limit).catch(() => undefined))?.sessions ?? [];
  const sample = given === undefined ? await list({}, sampledSessions) : [];
  const ofOwners = sample.flatMap(({ id, owner = "" }) =>
    [...owner.matchAll(/:/g)]
      .map(({ index }) => owner.slice(0, index))
      .filter((start) => id.startsWith(start)),
  );
  const tried = given === undefined ? [...ofOwners, ...survey.prefixes] : [`${given}:`];
  for (const prefix of new Set(given === "" ? [] : tried)) {
    const [name = owner] = ownerNamesOf({ owner, prefix });
    if (ownerNamesOf(user).includes(name) || (await list({ owner: name }, 1)).length === 0)
      continue;
    return (
      `An app with a prefix has a user of this id. Pass --prefix '${printable(prefix)}' if you mean that app, ` +
      "or --prefix '' if you mean an app without one"
    );
  }
  return undefined;
}

function refusal(fact: string, remedy: string): OperatorError {
  return new OperatorError("E_SESSION_ID", fact, remedy);
}
