import { parseJson } from "./parse-json.ts";

/** An import records each key that it has copied under this prefix; see migration/notes.ts. */
export const importNotePrefix = "sessioncast:moved:";

/**
 * An import that copies sessions of connect-redis leaves marks, which are keys beside its notes. They
 * tell the stores for Node that those sessions have moved in, and are not another app's.
 */
export const importMarkPrefix = `${importNotePrefix}sessions:`;
export const importMarksDatabase = 15;
export const connectRedisPrefix = "sess:";

/**
 * Keys that begin with the same word and a colon share a mark, and so do all others of a database.
 * The word has no digits, so that ids do not each get a mark.
 */
export function importMarkOf(database: number, key: string): string {
  return `${importMarkPrefix}${database}:${/^[a-z_.-]{1,32}(?=:)/i.exec(key) ?? ""}`;
}

/** Returns the id of a mark if the sidecar's databases are separate, and if they are shared. */
export function importMarkIds(database: number, key: string): string[] {
  const mark = importMarkOf(database, key);
  return [idOfKey(importMarksDatabase, mark), mark];
}

export function idOfKey(database: number, key: string): string {
  return database === 0 ? key : `sessioncast.db${database}:${key}`;
}

/** Returns the session in a value of connect-redis, or undefined if the value is something else. */
export function parseSession(value: unknown): Record<string, unknown> | undefined {
  if (typeof value !== "string" || !value.includes('"cookie":{')) return undefined;
  const session = Object(parseJson(value));
  return typeof session.cookie === "object" ? session : undefined;
}
