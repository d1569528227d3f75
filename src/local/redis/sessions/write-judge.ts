/**
 * A command asks here before it writes or deletes a key. The verdict says whether the write is
 * dropped, and otherwise which marks the record gets. The client of a dropped write is told OK.
 */
import { keyName, stringName } from "../../../base/stored-names.ts";
import type { Ending } from "../../../core/commands/commands.ts";
import type { Discard } from "../../../core/commands/key-commands.ts";
import { returnedMark } from "../../../core/store/eviction/returning.ts";
import type {
  CollectionVerdict,
  CollectionWrite,
  Keyspace,
  StringVerdict,
  StringWrite,
} from "../keyspace/keyspace.ts";
import { linksOf } from "../keyspace/pages.ts";
import {
  type Change,
  type Entry,
  isTombstone,
  keepAliveMark,
  lockMark,
  type Slot,
} from "../keyspace/record-layout.ts";
import { emptyText } from "../resp/stored-value.ts";
import { accessNamesOf } from "./access-times.ts";
import type { EndedByOperator } from "./ended-by-operator.ts";
import { mayNameLock, namesIndex } from "./kinds/key-words.ts";
import { randomIdAt } from "./kinds/random-ids.ts";
import { kindOf, kindOfName, type RecordKind, treatments } from "./kinds/record-kinds.ts";
import { isBareSession } from "./kinds/record-signs.ts";
import type { LateSaves, Writer } from "./late-saves.ts";
import { fitsLock, isRenewedLock } from "./lock-keys.ts";
import { isLockField, type LogoutRules } from "./logout-rules.ts";
import { hasUserReturned, mayBeMarked } from "./succession.ts";

/** What a command wants to write to a string. */
export interface StringRequest extends StringWrite {
  /** Whether it cannot be a save of an old session, as with NX. No logout rule applies then. */
  readonly isNew?: boolean;
  /** Whether it takes the lock of a request; see held-locks.ts. */
  readonly hasKeepAlive?: boolean;
}

interface Author extends Writer {
  /** Whether the command is one of a script. */
  readonly isScripted: boolean;
  /** Only a command that can save a session, such as `SET` or `HSET`, has `isWholeSave`. */
  readonly command: { readonly isWholeSave?: unknown };
}

const blank: StringVerdict = { marks: [], isBlank: true, isTakeover: false };

export class WriteJudge {
  readonly #rules: LogoutRules;
  readonly #lateSaves: LateSaves;
  readonly #ended: EndedByOperator;
  /** Whether writes do not wait for peers. */
  readonly #isLocal: boolean;

  constructor(rules: LogoutRules, lateSaves: LateSaves, ended: EndedByOperator, isLocal: boolean) {
    this.#rules = rules;
    this.#lateSaves = lateSaves;
    this.#ended = ended;
    this.#isLocal = isLocal;
  }

  /** `begins` says whether the key does not exist yet. */
  ofString(
    author: Author,
    slot: Slot,
    begins: boolean,
    write: StringRequest,
  ): StringVerdict | "dropped" {
    const { key, held } = slot;
    const isBlank = this.#isBlank(author, slot, write);
    if (isBlank && (!begins || isTombstone(held))) return "dropped";
    if (!write.isNew && this.#lateSaves.drops(author, slot, write.value)) return "dropped";
    if (!write.isNew && this.#ended.drops(slot)) return "dropped";
    if (isBlank) return blank;
    const marks: Change[] = [];
    if (this.#hasLockMark(author, slot, begins, write)) marks.push(lockMark);
    if (write.hasKeepAlive) marks.push(keepAliveMark);
    const isHeir = begins
      ? author.client.readSet.succession.begins(key, author.keyspace.keys)
      : held?.record.has(returnedMark.name);
    if (isHeir) marks.push(returnedMark);
    const isTakeover = !begins && held?.record.has(lockMark.name) && this.#rules.isSessionLock(key);
    return { marks, isBlank, isTakeover: isTakeover === true };
  }

  /** For `isNew`, see `StringRequest`. */
  ofCollection(
    author: Author,
    write: CollectionWrite,
    isNew: boolean,
  ): CollectionVerdict | "dropped" {
    const { slot, kind, changes, begins } = write;
    const { key, held } = slot;
    const { keys } = author.keyspace;
    const maybeSession = kind === "hash";
    if (!isNew && !isLocking(write)) {
      const isLate = maybeSession
        ? this.#lateSaves.drops(author, slot, changes)
        : this.#lateSaves.dropsItems(author, slot);
      if (isLate || (begins && this.#isOfEndedSession(author, write))) return "dropped";
    }
    const marks: Change[] = [];
    if (!begins) {
      const accessNames = maybeSession && held ? accessNamesOf(held, changes, keys) : undefined;
      return { marks, startsEmpty: false, accessNames };
    }
    if (this.#takesLock(author, slot, changes, isNew)) marks.push(lockMark);
    if (maybeSession && author.client.readSet.succession.begins(key, keys))
      marks.push(returnedMark);
    // Fields that slow requests wrote on other nodes after a logout must not reappear.
    const startsEmpty = maybeSession && isTombstone(held) && this.#rules.reuseOf(key) !== undefined;
    return { marks, startsEmpty, accessNames: undefined };
  }

  /** Notes that the client knows the collection that it has written. Taking a lock in it shows nothing. */
  wroteCollection(
    { client }: Writer,
    write: CollectionWrite,
    isNew: boolean,
    lifeTime: number,
  ): void {
    if (isLocking(write) || (isNew && !write.begins)) return;
    client.readSet.wroteItems(write.slot.key, lifeTime);
  }

  dropsList(writer: Writer, slot: Slot): boolean {
    return this.#lateSaves.dropsItems(writer, slot);
  }

  /** An app may save a session under a temporary key, and then rename that. */
  dropsRenameTo(target: Slot): boolean {
    return this.#ended.drops(target);
  }

  /** Returns the marks that a key takes along to a new name. */
  ofRename({ keys }: Keyspace, source: Entry): readonly Change[] {
    return mayBeMarked(source) && hasUserReturned(source, keys) ? [returnedMark] : [];
  }

  /** Says how an empty collection ends. A logout rule would take a tombstone for a logout. */
  ofEmptied({ key, kind }: Slot): Discard {
    const rule = kind === "hash" ? this.#rules.ruleOf(key) : (this.#rules.reuseOf(key) ?? "off");
    return rule === "off" ? "tombstone" : "expiry";
  }

  /** Says how long the end of the record is remembered, and whether its reply waits for peers. */
  ofDeletion(slot: Slot, isRenamed: boolean): Ending {
    const { tombstone } = treatments[this.#kindOf(slot)];
    const [isMinor, isLasting] = [tombstone !== "logout", tombstone !== "brief"];
    const isConfirmed = !this.#isLocal || !this.#rules.isProtected(slot.key);
    const mayYield = isRevivable(slot) && !isLasting && !this.#rules.isSessionLock(slot.key);
    return { isConfirmed, isMinor, isLasting, isRenamed, mayYield };
  }

  /**
   * Notes that an existing key is about to be deleted. If it is a returning user's session, its
   * successor inherits the protection from eviction; see succession.ts.
   */
  deleting({ keyspace, client }: Writer, ending: Entry, isRenamed: boolean): void {
    if (isRenamed || !hasUserReturned(ending, keyspace.keys)) return;
    const kind = this.#kindOf(ending);
    if (kind === "index" || treatments[kind].tombstone === "brief") return;
    const key = client.readSet.succession.ends(ending.key, keyspace.keys);
    const heir = key === undefined ? undefined : keyspace.locate(key, false);
    if (heir !== undefined && keyspace.exists(heir) && mayBeMarked(heir))
      keyspace.mark(heir.held, [returnedMark]);
  }

  /**
   * Only a string or a hash can be a session. A new login adds its id to its user's index without reading
   * that first. If the id were dropped, the app could not end that login later.
   */
  #isOfEndedSession({ command }: Author, { slot, changes }: CollectionWrite): boolean {
    if (command.isWholeSave === undefined || !isTombstone(slot.held)) return false;
    const isIndex =
      namesIndex(slot.key, true) || changes.every(({ name }) => randomIdAt(name) >= 0);
    return !isIndex && this.#ended.drops(slot);
  }

  /**
   * PHP stores an empty session when it has found none, which may just be on its way from a peer.
   * Such a blank removes nothing, and a tombstone stays. Not so under the rule `pool`: Gitea reads
   * its empty session back, and cannot log in without it.
   */
  #isBlank({ client }: Writer, { key, held }: Slot, write: StringRequest): boolean {
    if (write.value !== emptyText || write.isNew) return false;
    if (!client.readSet.hasMissed(key) || client.readSet.isReplacing(key)) return false;
    if (!isTombstone(held)) return true;
    return this.#rules.ruleOf(key) !== "pool" && !this.#rules.isOtherUse(key, write.value);
  }

  /** A lock has the mark, and so has a session that was created with NX, also after later saves. */
  #hasLockMark(author: Author, slot: Slot, begins: boolean, write: StringRequest): boolean {
    const { key, held } = slot;
    const { value, expiresAtMs, isNew = false } = write;
    if (!begins) {
      if (isRenewedLock(slot, value)) return true;
      return held?.record.has(lockMark.name) === true && this.#kindOf(slot) === "unruledSession";
    }
    // A counter leaves the TTL as it is.
    if (expiresAtMs === undefined) return false;
    const string = { name: stringName, value };
    if (this.#takesLock(author, slot, [string], isNew)) return true;
    if (!isNew || expiresAtMs === 0) return false;
    const ttlMs = expiresAtMs - author.keyspace.keys.nowMs();
    return isBareSession(key, string, ttlMs) && kindOfName(key, this.#rules) === "possibleSession";
  }

  /** Libraries create a lock with NX or in a script. So does Django create a session. */
  #takesLock(author: Author, slot: Slot, content: readonly Change[], isNew: boolean): boolean {
    if (!(isNew || author.isScripted) || !fitsLock(slot, content)) return false;
    return !this.#rules.belongsToSessions(slot.key) || mayNameLock(slot.key);
  }

  #kindOf({ key, held, kind }: Slot): RecordKind {
    const isLive = kind !== undefined && held !== undefined;
    return isLive ? kindOf(held.record, this.#rules) : kindOfName(key, this.#rules);
  }
}

/** Whether the write only changes the lock that a library keeps in the fields of its session. */
function isLocking({ slot, changes }: CollectionWrite): boolean {
  return changes.length === 1 && isLockField(slot.key, changes[0]?.name ?? "");
}

/** Whether a plain write to the key has all that is needed to create it again. */
function isRevivable({ kind, held }: Slot): boolean {
  if (kind !== "hash" || held === undefined) return kind === "string";
  return linksOf(held.record).length === 0 && !held.record.has(keyName);
}
