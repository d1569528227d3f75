import { codeOf } from "../base/error-code.ts";
import { parseJson } from "../base/parse-json.ts";
import type { Client } from "../client/connect.ts";
import { durationMsMax } from "./engine/durations.ts";
import { KeyValues } from "./engine/key-values.ts";
import { type SharedOptions, sharedEngine } from "./engine/shared-engine.ts";

export type SessioncastStorageOptions = SharedOptions;

/** Better Auth's `SecondaryStorage`. Times are in seconds. */
export interface SessioncastStorage {
  readonly client: Client;
  get(key: string): Promise<string | null>;
  set(key: string, value: string, ttl?: number): Promise<void>;
  delete(key: string): Promise<void>;
  getAndDelete(key: string): Promise<string | null>;
  increment(key: string, ttl: number): Promise<number>;
}

/** An item of the list that Better Auth keeps of each user's sessions. */
interface Listed {
  readonly token: string;
  readonly expiresAt: number | undefined;
}

const listPrefix = "active-sessions-";

/**
 * Returns a `secondaryStorage` for Better Auth. A deleted session stays deleted. Other keys can be
 * written again, as Better Auth does with a user's session list after each logout.
 */
export function sessioncastStorage(options: SessioncastStorageOptions = {}): SessioncastStorage {
  const settings = { ...options, prefix: options?.prefix ?? "better-auth:" };
  const engine = sharedEngine("sessioncastStorage()", settings, []);
  const entries = new KeyValues(engine, durationMsMax);
  // Better Auth calls some of these methods unbound, so they must not use `this`.
  return {
    client: engine.client,
    async get(key) {
      const value = await entries.get(key);
      const user = key.startsWith(listPrefix) ? key.slice(listPrefix.length) : "";
      return user === "" ? value : completedList(entries, user, value);
    },
    async set(key, value, ttl) {
      const owner = userOfSession(key, value);
      await entries.set(key, value, { ttl, owner, isRemovalFinal: owner !== undefined });
    },
    delete: (key) => entries.remove(key),
    getAndDelete: (key) => entries.take(key),
    increment: (key, ttl) => entries.increment(key, ttl),
  };
}

/** Returns the id of the user if the entry is a session, which is stored under its own token. */
function userOfSession(key: string, value: string): string | undefined {
  const { session } = Object(parseJson(value)) as {
    session?: { token?: unknown; userId?: unknown };
  };
  return session?.token === key ? String(session.userId) : undefined;
}

/**
 * Adds missing sessions to a user's list. Better Auth updates the list by read-modify-write, so one
 * of two parallel logins can drop out of it, and could then not be revoked. The sidecar knows each
 * session's user.
 */
async function completedList(
  entries: KeyValues,
  user: string,
  stored: string | null,
): Promise<string | null> {
  const list = stored === null ? [] : parseJson(stored);
  if (!Array.isArray(list)) return stored;
  const tokens = new Set(list.map((item: Listed | null) => item?.token));
  const missing: Listed[] = [];
  try {
    for await (const page of entries.pagesOf(user, tokens)) {
      for (const { key, endMs } of page) missing.push({ token: key, expiresAt: endMs });
    }
  } catch (error) {
    // A sidecar that has just started cannot list yet, which is no reason to refuse a login.
    if (codeOf(error) !== "SESSIONCAST_UNAVAILABLE") throw error;
  }
  return missing.length === 0 ? stored : JSON.stringify([...list, ...missing]);
}
