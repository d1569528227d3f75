/**
 * Maps the keys of the 16 databases to record ids. A key of database 0 is its own id where
 * possible, so that operators and the client library find it. All other ids begin with
 * `reservedPrefix`.
 *
 * In the code a key is text. If it is not UTF-8, each byte above 127 becomes a lone surrogate,
 * which no valid text has. A "byte string" or "raw" string has one character for each byte.
 */

import { isUtf8 } from "node:buffer";
import { createHash } from "node:crypto";
import { reservedPrefix } from "../../../base/stored-names.ts";
import { limits } from "../../../protocol/limits.ts";
import { isNote } from "../../../session/record.ts";

export const databaseCount = 16;

/** The record with the times of the last flushes, and the prefixes of pages; see pages.ts. */
export const flushesId = `${reservedPrefix}flushes`;
export const treePrefix = `${reservedPrefix}tree:`;
export const pagePrefix = `${reservedPrefix}page:`;
export const chainMark = "\0page";

const ownIds = /^sessioncast\.(?:db(\d\d?)([:#])|tree:|page:|flushes$)/;
const surrogateBase = 0xdc00;
const loneSurrogate = /\p{Surrogate}/u;
const nonAscii = /[\x80-\uffff]/;

export function isPageId(id: string): boolean {
  return id.startsWith(pagePrefix) || id.startsWith(treePrefix);
}

export function keyOfBytes(raw: string): string {
  if (!nonAscii.test(raw)) return raw;
  const bytes = Buffer.from(raw, "latin1");
  if (isUtf8(bytes)) return bytes.toString();
  return raw.replace(/[\x80-\xff]/g, (byte) =>
    String.fromCharCode(surrogateBase + byte.charCodeAt(0)),
  );
}

export function bytesOfKey(key: string): string {
  if (!nonAscii.test(key)) return key;
  // Latin-1 keeps the low byte of each surrogate.
  return Buffer.from(key, loneSurrogate.test(key) ? "latin1" : "utf8").toString("latin1");
}

/** Whether the key is valid text of 1 to `bytesMax` bytes. */
export function isShortText(key: string, bytesMax: number): boolean {
  if (key === "" || key.length > bytesMax) return false;
  return !nonAscii.test(key) || (!loneSurrogate.test(key) && Buffer.byteLength(key) <= bytesMax);
}

/** Whether the key can be its own id. */
export function isPlain(key: string): boolean {
  if (!isShortText(key, limits.sessionIdBytesMax) || key.includes(chainMark)) return false;
  return !key.startsWith(reservedPrefix) || !(ownIds.test(key) || isNote(key));
}

/** Returns the id prefixes of a database: one is followed by the key, the other by its hash. */
export function prefixesOf(database: number): readonly [named: string, hashed: string] {
  return [`${reservedPrefix}db${database}:`, `${reservedPrefix}db${database}#`];
}

export function idOf(database: number, key: string): string {
  const isText = isPlain(key);
  if (isText && database === 0) return key;
  const [named, hashed] = prefixesOf(database);
  const id = named + key;
  return isText && isShortText(id, limits.sessionIdBytesMax)
    ? id
    : hashed + hashOf(bytesOfKey(key));
}

/** Parses an id that is not plain. A hashed id has no `key`, and a page yields undefined. */
export function parseId(id: string): { database: number; key: string | undefined } | undefined {
  if (!id.startsWith(reservedPrefix)) return undefined;
  const [prefix = "", database, kind] = ownIds.exec(id) ?? [];
  if (database === undefined) return undefined;
  return { database: Number(database), key: kind === ":" ? id.slice(prefix.length) : undefined };
}

/** Clients choose keys and members, so the hash has to resist collisions. */
export function hashOf(raw: string): string {
  return createHash("sha256").update(raw, "latin1").digest("base64url");
}
