/**
 * Keeps a request that has lost its session lock from saving over a later holder's save, which may be a
 * logout. phpredis does not check its lock before it saves. The sidecar compares the session with what
 * the request has read instead, so the save goes through if the later holders have changed nothing.
 *
 * After a stall, the request still has its connection, whose lock knows what the request has read.
 *
 * After a crash or a restart, the request reconnects, and its first command is the save. The new sidecar
 * knows nothing of that request, so a note tells it what the request has read. A sidecar that stops leaves
 * that note itself. After a crash, the next holder leaves a note of the session as it finds it.
 */

import { notePrefix, stringName, versionName } from "../../../base/stored-names.ts";
import type { Held } from "../../../core/commands/key-commands.ts";
import { type Value, valueBytesOf } from "../../../session/record.ts";
import type { Log } from "../keyspace/databases.ts";
import { hashOf, idOf } from "../keyspace/key-ids.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import { lockMark, type Slot, valueIn } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { emptyText, rawOf, storedValue } from "../resp/stored-value.ts";
import { isEmptySession } from "./empty-sessions.ts";
import { patternOf } from "./key-patterns.ts";
import { hasLapsed } from "./lock-keys.ts";
import { isOfRequest, isReleaseSent, mayHaveLapsed, type TakenLock } from "./lock-state.ts";
import { lockOfPhpSession } from "./php-locks.ts";
import type { ReadSet } from "./read-set.ts";
import { storedLock } from "./stored-locks.ts";

interface Client {
  readonly takenLock: TakenLock | undefined;
  readonly readSet: ReadSet;
}

/** The version of a session that does not exist. */
const missing = "";

export class LostLocks {
  /** The stamp time at which this sidecar has started. */
  readonly #startTime: number;
  readonly #log: Log | undefined;

  constructor(startTime: number, log: Log | undefined) {
    this.#startTime = startTime;
    this.#log = log;
  }

  /** If a save may be that of a request which has reconnected, returns the records that tell. */
  idsToCheck(
    { takenLock, readSet }: Client,
    keyspace: Keyspace,
    key: string,
  ): string[] | undefined {
    if (takenLock !== undefined || readSet.hasUsedKeys) return undefined;
    if (keyspace.keys.ageMs(this.#startTime) > limits.redisLockTtlMsMax) return undefined;
    const lockKey = lockOfPhpSession(key);
    return lockKey === undefined
      ? undefined
      : [noteIdOf(keyspace, key), idOf(keyspace.database, lockKey)];
  }

  /** Whether this save has to be refused, which it logs. */
  refuses(client: Client, keyspace: Keyspace, session: Slot, value: Value): boolean {
    const seen = this.#versionOfLoser(client, keyspace, session);
    if (seen === undefined || seen === versionOf(session)) return false;
    // The session has merely expired.
    if (session.kind === undefined && session.held?.record.life.alive !== false) return false;
    // A save that empties the session is a logout itself, and goes through like a deletion.
    if (seen !== missing && isEmptySession(value)) return false;
    if (session.held !== undefined && valueIn(session.held.record, stringName) === value)
      return false;
    this.#log?.("save_refused", { keys: patternOf(session.key) });
    return true;
  }

  /** Returns the version that the client knows of the session, if the client has lost its lock. */
  #versionOfLoser(client: Client, keyspace: Keyspace, session: Slot): string | undefined {
    const lock = lockOn(client, keyspace, session.key);
    if (lock !== undefined) return isLost(lock) ? lock.seenVersion : undefined;
    const ids = this.idsToCheck(client, keyspace, session.key);
    const [note, stored] = ids?.map((id) => keyspace.keys.lookUp(id, false)) ?? [];
    if (!note?.isVisible || this.#mayBeOwnLock(stored, session)) return undefined;
    return rawOf(valueIn(note.record, versionName) ?? emptyText);
  }

  /** An unreleased lock from before this start may be that of the request, if nobody has saved since. */
  #mayBeOwnLock(lock: Held | undefined, session: Slot): boolean {
    if (!lock?.record.life.alive) return false;
    const { time } = lock.record.life.stamp;
    return time < this.#startTime && time > (session.held?.record.floor.time ?? 0);
  }
}

/** Notes that the client has read or saved this key, if it is the session of the client's lock. */
export function noteSeen(client: Client, keyspace: Keyspace, key: string): void {
  const lock = lockOn(client, keyspace, key);
  if (lock === undefined) return;
  const isFirst = lock.seenVersion === undefined;
  lock.seenVersion = versionOf(keyspace.locate(key, false));
  if (isFirst && lock.isTakenOver) leaveNote(lock);
}

/** Returns the client's lock if that is the lock of this session. */
function lockOn(client: Client, keyspace: Keyspace, key: string): TakenLock | undefined {
  const lock = client.takenLock;
  return lock?.sessionKey === key && lock.keyspace.database === keyspace.database
    ? lock
    : undefined;
}

function isLost(lock: TakenLock): boolean {
  // A client that has sent its release saves without a lock, as it could with Redis.
  if (!isOfRequest(lock) || isReleaseSent(lock)) return false;
  const held = storedLock(lock);
  // After a stall, this node may have asked its peers for the session, and not know the next holder yet.
  if (held === undefined || lock.hasEverLapsed || mayHaveLapsed(lock)) return true;
  return hasLapsed(held.record, lock.keyspace.keys);
}

/** A renewal may write the same value with a new stamp, so only a value that is costly to hash goes by that. */
function versionOf({ held, kind }: Slot): string {
  const string = kind === undefined ? undefined : held?.record.attribute(stringName);
  if (string === undefined) return missing;
  if (valueBytesOf(string) > limits.redisLockHashedBytesMax) return String(string.stamp.time);
  return hashOf(string.value ?? "");
}

function noteIdOf({ database }: Keyspace, key: string): string {
  return notePrefix + hashOf(`lock ${idOf(database, key)}`);
}

/** Stores the version of the session that the holder of this lock knows. */
export function leaveNote({ keyspace, sessionKey, seenVersion }: TakenLock): void {
  if (sessionKey === undefined || seenVersion === undefined) return;
  const { keys } = keyspace;
  const id = noteIdOf(keyspace, sessionKey);
  keys.edit(id, keys.lookUp(id, false), {
    begins: true,
    keeps: "none",
    attributes: [{ name: versionName, value: storedValue(seenVersion) }, lockMark],
    expiresAtMs: keys.nowMs() + limits.redisLockTtlMsMax,
  });
}
