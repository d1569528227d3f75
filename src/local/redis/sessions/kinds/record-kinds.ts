/**
 * Says what a record is, and what each kind gets. A consumer reads its column of `treatments`, and has
 * no pattern of its own. Only the record and the settings count, so all nodes agree.
 *
 * What is declared may change an answer: a library's own form, an operator's rule, a Node app's calls.
 * A guess only decides the order of eviction, a size limit, how long a tombstone stays, and which keys
 * the operator's `logout --all` counts as sessions.
 */
import { importMarkPrefix, importNotePrefix } from "../../../../base/import-marks.ts";
import { stringName } from "../../../../base/stored-names.ts";
import type { EvictionClass } from "../../../../core/store/eviction/eviction-class.ts";
import type { StoredRecord } from "../../../../core/store/stored-record.ts";
import { isFixed } from "../../../../session/record.ts";
import { flushesId } from "../../keyspace/key-ids.ts";
import { firstItemOf } from "../../keyspace/list-value.ts";
import { type KeyType, keyOfRecord, typeOf } from "../../keyspace/record-layout.ts";
import { isLock } from "../lock-keys.ts";
import type { LogoutRules } from "../logout-rules.ts";
import { isOfNodeApp } from "../record-origins.ts";
import { isKeyRing, mayNameSession, namesIndex, namesLock } from "./key-words.ts";
import {
  firstMemberOf,
  holdsBareSession,
  isDeclaredSession,
  isNodeLock,
  isOfThing,
  isRenewedLikeSession,
} from "./record-signs.ts";

export type RecordKind =
  /** A key of a known library or under a logout rule, or a session of a Node app. */
  | "session"
  /** A set with the name of a session. It may never be read until its user logs out everywhere. */
  | "index"
  /** Any other record of a Node app or in a library's namespace, such as `settings` or `product:<id>`. */
  | "companion"
  /** It was created like a lock, with NX or in a script, and is named like one. */
  | "lock"
  /** A key ring, an import's mark, or the times of flushes. */
  | "vital"
  /** It keeps a later import from bringing a session back. */
  | "importNote"
  // The other kinds are guesses.
  /** It has a random id in a library's namespace, or was created with NX under a bare one, as by tower-sessions. */
  | "unruledSession"
  /** It has a random id, and its TTL is renewed. */
  | "probableSession"
  /** It has a random id, and nothing else shows yet that it is a session. */
  | "possibleSession"
  /** A collection whose name or members suggest an index of sessions, or a list without a TTL. */
  | "probableIndex"
  /** It was created like a lock and is named like a session, as `SET reset:<id> … NX` does. */
  | "token"
  /** Any other key that was created like a lock. */
  | "claim"
  | "other";

export interface Treatment {
  /** The eviction class; see eviction-class.ts. `first` is the class of caches, and `lock` goes last. */
  readonly evicted: Exclude<EvictionClass, number> | "first";
  /**
   * Whether it may be as large as a session, or else 1 MiB. The size is checked before the write, so
   * `kindOfName` decides.
   */
  readonly mayBeLarge: boolean;
  /**
   * What a Redis client's deletion leaves. The tombstone of a `logout` stays for the whole retention. So
   * does a `lasting` one, but it is dropped first if memory is short, because a guess must not displace
   * real logouts. A `brief` one stays until soon after the value would have expired.
   */
  readonly tombstone: "logout" | "lasting" | "brief";
  /**
   * Whether a running request may be about to save it. A drain waits for that save, and `logout --all`
   * counts the record as a session.
   */
  readonly isSession: boolean;
  /**
   * What `logout --all` does. It deletes a `guarded` record too, and then drops a running request's save;
   * see ended-by-operator.ts. A random id alone is no reason for that: it may be a user's id, under
   * which each new login writes a code or a token without reading the key first.
   */
  readonly atLogoutAll: "guarded" | "deleted" | "stays";
}

// biome-ignore format: a table is easier to read in columns.
export const treatments: Readonly<Record<RecordKind, Treatment>> = {
  session:         { evicted: "session",  mayBeLarge: true,  tombstone: "logout",  isSession: true,  atLogoutAll: "guarded" },
  index:           { evicted: "kept",     mayBeLarge: true,  tombstone: "lasting", isSession: false, atLogoutAll: "deleted" },
  companion:       { evicted: "session",  mayBeLarge: true,  tombstone: "brief",   isSession: false, atLogoutAll: "deleted" },
  lock:            { evicted: "lock",     mayBeLarge: false, tombstone: "brief",   isSession: false, atLogoutAll: "stays" },
  vital:           { evicted: "kept",     mayBeLarge: false, tombstone: "brief",   isSession: false, atLogoutAll: "stays" },
  importNote:      { evicted: "first",    mayBeLarge: false, tombstone: "brief",   isSession: false, atLogoutAll: "stays" },
  unruledSession:  { evicted: "session",  mayBeLarge: true,  tombstone: "lasting", isSession: true,  atLogoutAll: "guarded" },
  probableSession: { evicted: "probable", mayBeLarge: true,  tombstone: "lasting", isSession: true,  atLogoutAll: "deleted" },
  possibleSession: { evicted: "first",    mayBeLarge: true,  tombstone: "brief",   isSession: true,  atLogoutAll: "deleted" },
  probableIndex:   { evicted: "probable", mayBeLarge: false, tombstone: "brief",   isSession: false, atLogoutAll: "deleted" },
  token:           { evicted: "lock",     mayBeLarge: true,  tombstone: "brief",   isSession: true,  atLogoutAll: "deleted" },
  claim:           { evicted: "lock",     mayBeLarge: false, tombstone: "brief",   isSession: false, atLogoutAll: "deleted" },
  other:           { evicted: "first",    mayBeLarge: false, tombstone: "brief",   isSession: false, atLogoutAll: "deleted" },
};

/** Says what a live record is, unless it is the page of a large key. */
export function kindOf(record: StoredRecord, rules: LogoutRules): RecordKind {
  return evidentKindOf(record, rules) ?? kindOfId(keyOfRecord(record) ?? "");
}

/** Says what a Redis key is before it is written, as far as its name and type show. */
export function kindOfName(key: string, rules: LogoutRules, type: KeyType = "string"): RecordKind {
  return kindOfForm(key, rules, type) ?? kindOfId(key);
}

/**
 * Returns undefined if only the key's id is left to decide. Eviction stops there, because it runs for
 * every write, and treats a `possibleSession` like any `other` key.
 */
export function evidentKindOf(record: StoredRecord, rules: LogoutRules): RecordKind | undefined {
  if (record.id === flushesId) return "vital";
  if (isOfNodeApp(record)) return kindOfNodeRecord(record, rules);
  const [key, type] = [keyOfRecord(record) ?? "", typeOf(record)];
  if (type === "list" && isKeyRing(key, firstItemOf(record.peek(stringName)))) return "vital";
  const form = kindOfForm(key, rules, type);
  if (form === "vital" || form === "importNote") return form;
  if (form === undefined && holdsBareSession(key, record)) return "unruledSession";
  if (isLock(record)) {
    if (form === "lock" || namesLock(key)) return "lock";
    return treatments[form ?? kindOfId(key)].isSession ? "token" : "claim";
  }
  if (form !== undefined) return form === "lock" ? "claim" : form;
  const isValue = type === "string" || type === "hash";
  if (isValue && isRenewedLikeSession(record) && mayNameSession(key)) return "probableSession";
  // A list without a TTL is no cache entry.
  if (type === "list") return isFixed(record.expiry) ? undefined : "probableIndex";
  return !isValue && isSessionKey(firstMemberOf(record), rules) ? "probableIndex" : undefined;
}

/** The forms are our own, those of the libraries, the operator's patterns, and the names of indexes. */
function kindOfForm(key: string, rules: LogoutRules, type: KeyType): RecordKind | undefined {
  if (key.startsWith(importNotePrefix))
    return key.startsWith(importMarkPrefix) ? "vital" : "importNote";
  if (type === "list" && isKeyRing(key, "")) return "vital";
  if (rules.isSessionLock(key)) return "lock";
  if (rules.belongsToSessions(key)) {
    if (type === "set" || type === "zset") return "index";
    if (!rules.isOnlyRelated(key)) return "session";
    return mayNameSession(key) ? "unruledSession" : "companion";
  }
  if (rules.isOff(key)) return "other";
  return type !== "string" && namesIndex(key, type === "hash") ? "probableIndex" : undefined;
}

function kindOfId(key: string): RecordKind {
  return mayNameSession(key) ? "possibleSession" : "other";
}

/** Says what a page of this key is. A page may reach a node before its key does. */
export function kindOfPage(page: StoredRecord, key: string, rules: LogoutRules): RecordKind {
  const member = firstMemberOf(page);
  const named = kindOfName(key, rules, member === "" ? "hash" : "set");
  if (named === "index" || treatments[named].evicted === "session") return "index";
  const isIndex = named === "probableIndex" || (isSessionKey(member, rules) && !rules.isOff(key));
  return isIndex ? "probableIndex" : "other";
}

function kindOfNodeRecord(record: StoredRecord, rules: LogoutRules): RecordKind {
  const { id } = record;
  if (isNodeLock(record)) {
    if (namesLock(id)) return "lock";
    // A token has the form of a lock if its one attribute happens to have that name.
    return mayNameSession(id) ? "token" : "claim";
  }
  if (isDeclaredSession(record)) return "session";
  const named = kindOfName(id, rules);
  const isSession = treatments[named].isSession && (named === "session" || !isOfThing(record));
  return isSession ? "session" : "companion";
}

/** A member without a prefix could be the id of anything. */
function isSessionKey(member: string, rules: LogoutRules): boolean {
  return /[:._]/.test(member) && rules.belongsToSessions(member);
}
