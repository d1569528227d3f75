/** Decides which sessions a user's name means, so that `list` and `why` find all that `logout` ends. */
import { refusals } from "../../local/protocol/messages.ts";
import { betterAuthPrefix } from "../../local/redis/key-facts.ts";
import { type Listing, listSessions, listWithOwners, withClient } from "../sidecar-client.ts";
import { springAppsOf } from "./spring-users.ts";

/** The arguments of the command. */
export interface User {
  readonly owner: string;
  readonly prefix?: string | undefined;
  readonly socket?: string | undefined;
}

export interface UserListing extends Listing {
  /** Whether a full node's peers have not answered, so that its evicted sessions are missing. */
  readonly localOnly?: true;
}

export const localOnlyAdvice =
  "These are only the sessions in this node's memory. It has evicted sessions, and its peers have not " +
  "answered. Try again in some seconds; sessioncast peers shows which are in reach";

const betterAuthIdLengthMax = 64;
const ownerBytesMax = 255;

/** Returns the owners under which a store may keep the user's sessions, the likeliest first. */
export function ownerNamesOf({ owner, prefix }: User): string[] {
  if (prefix !== undefined) return [prefix === "" ? owner : `${prefix}:${owner}`];
  // Better Auth's store has a default prefix. Its user ids are random, so trying it hits no other user.
  return owner.length > betterAuthIdLengthMax ? [owner] : [owner, `${betterAuthPrefix}:${owner}`];
}

/** Lists the sessions of those owners, the ids with the prefix that have the very name, and Spring's. */
export async function listOfUser(user: User, limit: number): Promise<UserListing> {
  const { owner, prefix, socket } = user;
  // With the prefix, a name may be longer than any owner.
  const names = ownerNamesOf(user).filter(
    (name) => name === owner || Buffer.byteLength(name) <= ownerBytesMax,
  );
  const filters = [
    ...names.map((name) => ({ owner: name })),
    ...(prefix ? [{ owner, prefix }] : []),
  ];
  const listings = await Promise.all(filters.map((each) => listOfOwner(socket, each, limit)));
  const apps = await springAppsOf(owner, user).catch((error: unknown) => {
    // The index concerns no user of a Node store, and `localOnly` already tells of the outage.
    if (listings.some((each) => each.sessions.length > 0 || each.localOnly)) return [];
    throw error;
  });
  const sessions = [...listings, ...apps].flatMap((listing) => listing.sessions);
  const more = sessions.length > limit || listings.some((listing) => listing.more);
  const localOnly = listings.some((listing) => listing.localOnly);
  return { sessions: sessions.slice(0, limit), more, ...(localOnly && { localOnly }) };
}

async function listOfOwner(
  socket: string | undefined,
  filter: { readonly owner: string; readonly prefix?: string },
  limit: number,
): Promise<UserListing> {
  try {
    return await listWithOwners(socket, filter, limit);
  } catch (error) {
    // Other refusals have the same code, so only the text tells this one.
    const [, peersSilent] = refusals.peersSilent;
    if (!(error instanceof Error) || error.message !== peersSilent) throw error;
    // An app's list does not ask peers for evicted sessions.
    const { sessions, more } = await withClient(socket, (client) =>
      listSessions(client, filter, limit),
    );
    const owned = sessions.map((session) => ({ ...session, owner: filter.owner }));
    return { sessions: owned, more, localOnly: true };
  }
}
