import type { ScanOutcome, ScanPage, ScanQuery } from "../core/backing/scans.ts";
import type { Cause } from "../core/commands/causes.ts";
import type {
  Ack,
  DestroyedAll,
  Ending,
  Lifetime,
  ListPage,
  ListQuery,
  NamedValue,
  PackedView,
  PatchTerms,
  Replacement,
  SessionView,
  Update,
  WriteOutcome,
} from "../core/commands/commands.ts";
import type { Discard, Edit, Held } from "../core/commands/key-commands.ts";
import type { Condition } from "../core/commands/writer.ts";
import type { Mark } from "../core/consistency/write-barrier.ts";
import type { LeaseScope } from "../core/leases/lease-scope.ts";
import type { MessageListener } from "../core/messages/incoming-messages.ts";
import type { Doubt, Need, Resolved } from "../core/reads/doubts.ts";
import type { OwnerOutcome, OwnerQuery } from "../core/reads/owner-search.ts";
import type { Observer } from "../core/store/change.ts";
import type { InUseMarks } from "../core/store/eviction/records-in-use.ts";
import type { Value } from "../session/record.ts";
import type { Stamp } from "../session/stamp.ts";
import type { RefusalReason } from "./protocol/messages.ts";
import type { KeyNames, StatePiece, StateReport } from "./protocol/reply-codec.ts";

/**
 * The commands that the local socket offers. The `daemon` folder implements them with the replica. No
 * call waits for the network.
 */
export interface SessionService {
  hello(): HelloReply;
  /** Returns why memory may not answer for this session, or undefined if it may. See `Reads`. */
  check(id: string, need?: Need): Doubt | undefined;
  /** Asks peers and the backing store until memory may answer. Calls back at once or later. */
  resolve(ids: readonly string[], need: Need, done: Resolved): void;
  /** Whether requests about all sessions can be answered truthfully now. */
  knowsAll(): boolean;
  /** Whether a call by owner has to ask peers, since this node is joining or has evicted sessions. */
  needsOwnerSearch(): boolean;
  /** Visits the sessions that peers know of this owner, and calls back at once or later; see `OwnerSearch`. */
  searchOwner(
    query: OwnerQuery,
    visit: (id: string) => void,
    done: (outcome: OwnerOutcome) => void,
  ): void;
  /** Whether all members are in reach, as far as this node can tell; see `Partitions`. */
  reachesAll(): boolean;
  /** Whether a ready peer has missed a confirmation, which shows an absence before `reachesAll` does. */
  leavesOut(): boolean;
  /** Grows with each write that is more than a touch. */
  saves(): number;
  /** Runs commands of which nothing may be deferred; see `Renewals`. */
  undeferred<T>(run: () => T): T;
  /** The same for a command that holds a lease; see `Writer.conditionally`. */
  conditionally<T>(condition: Condition, run: () => T): T;
  /** Makes the deferred renewals writes of this turn. */
  flushRenewals(): void;
  /** Marks the writes of this turn for a later `replicate`. */
  mark(): Mark;
  /**
   * Waits for peers, and calls back with how many hold the writes, and whether every ready peer
   * knows of them; see `WriteBarrier.wait`.
   */
  replicate(
    ack: Ack,
    done: (holders: number, isEverywhere: boolean) => void,
    since?: Mark,
  ): boolean;
  /** Calls back at once or later; undefined: no lease came in time. See `runAtomically`. */
  lease(scopes: readonly LeaseScope[], done: (lease: Lease | undefined) => void): void;
  /** Several commands follow, which may share one reading of the clock. */
  beginBatch(): void;
  /** The clock by which requests wait. Reading it detects a pause of this process. */
  monotonicMs(): number;
  /** Whether another node has made this stamp since that time of `monotonicMs`. */
  isOfPeerSince(stamp: Stamp, sinceMs: number): boolean;
  get(id: string): SessionView | undefined;
  /** The same as it lies in the store, for replies. It is valid until the next call; see `Sessions.read`. */
  read(id: string, readsBack?: boolean): PackedView | undefined;
  /** Starts a session, or revives a dead one. Refused with `exists` while one is alive. */
  create(id: string, attributes: readonly NamedValue[], lifetime: Lifetime): WriteOutcome;
  /**
   * Stores a whole session: replaces the attributes of a live one, or starts an unknown one. A
   * destroyed session stays destroyed (`applied: false`), so a slow request cannot undo a logout.
   */
  set(id: string, attributes: readonly NamedValue[], lifetime: Lifetime): WriteOutcome;
  /** Replaces the attributes and the owner of a live session; `applied: false`: there is none. */
  update(
    id: string,
    attributes: readonly NamedValue[],
    lifetime: Lifetime,
    update: Update,
  ): WriteOutcome;
  /**
   * Changes some attributes of a live session; `applied: false`: there is none. Refused with
   * `changed` if `ifStamp` is given and is not the stamp that `get` shows.
   */
  patch(
    id: string,
    set: readonly NamedValue[],
    unset: readonly string[],
    terms?: PatchTerms,
  ): WriteOutcome;
  /** Extends a live session; `idleMs` changes how long it may stay unused. */
  touch(id: string, idleMs: number | undefined): WriteOutcome;
  destroy(id: string, ending?: Ending): WriteOutcome;
  /**
   * Moves a live session to a new id, and destroys the old one. Refused with `exists` while the new
   * one is alive; `applied: false`: there is no session with the old id.
   */
  rotate(id: string, newId: string): WriteOutcome;
  /** Starts a session and ends the one that it replaces, or does neither; see `Replacements`. */
  replace(
    id: string,
    attributes: readonly NamedValue[],
    lifetime: Lifetime,
    replacement: Replacement,
    ending: Ending,
  ): WriteOutcome;
  /** Ends a session, or all that have succeeded it. */
  logOut(id: string, ending: Ending): WriteOutcome;
  successorsOf(id: string): string[];
  /** How long ago a login has replaced this id, if one has and its session may still live. */
  replacedAgoMs(id: string): number | undefined;
  /** False only if this node can rule out that an import has left its marks. */
  mayHaveImport(): boolean;
  /** Ends all sessions of an owner but one. */
  destroyAll(owner: Value, except: string | undefined): DestroyedAll;
  /** Runs commands, and remembers their cause for `why`. The outermost call counts. */
  because<T>(cause: Cause, run: () => T): T;
  /**
   * Reports changes of sessions, by clients here and by peers, to this observer; undefined: to
   * nobody.
   */
  observe(observer: Observer | undefined): void;
  /**
   * Sends a message to all peers, at most once. With `done` it follows the writes so far, and calls
   * back, at once or later, when every peer in reach has it.
   */
  publish(channel: Uint8Array, text: Uint8Array, done?: () => void): void;
  /** Passes the messages of peers to this listener, in place of an earlier one. */
  subscribe(listener: MessageListener): void;
  /** Asks all peers, and calls back at once or later. */
  ask(question: Uint8Array, done: (answers: readonly Uint8Array[]) => void): void;
  /** Answers the questions of peers, in place of an earlier function. */
  answerWith(answer: (question: Uint8Array) => Uint8Array): void;
  list(query: ListQuery): ListPage;
  usage(): StoreUsage;
  /** With `isNative`, it leaves out the records of Redis clients. */
  count(isNative?: boolean): number;
  /** The number of sessions of the stores for Node that have no prefix. */
  countUnprefixed(): number;
  readonly keys: KeyService;
  /** With a backing store, `list`, `count` and `destroyAll` concern only what is in memory. */
  readonly backing?: BackingService;
  stats(): object;
  /** Runs an operator's call, and calls back later with its report, if it has one, or with why it is refused. */
  call(
    name: string,
    json: string,
    done: (outcome: object | undefined | RefusalReason) => void,
  ): void;
  /**
   * Reads the key file again. A returned text says why it cannot be used and what to do about it;
   * the keys then stay as they were.
   */
  reloadKeys(): KeyNames | string;
  /**
   * The next piece of a file with all sessions; see src/disk/FORMAT.md. `job`: as the piece before
   * had it, or 0 for the first. A text says why there is none.
   */
  exportState(job: number): StatePiece | string;
  /** Merges the next piece of such a file, and calls back at once or later. A text says why it is not taken. */
  importState(
    job: number,
    evenOld: boolean,
    bytes: Buffer,
    done: (report: StateReport | string) => void,
  ): void;
}

/** The memory of sessions and tombstones, and how many sessions have left it. */
export interface StoreUsage {
  readonly bytes: number;
  /** The part of the sessions, which `bytesMax` limits. */
  readonly sessionBytes: number;
  readonly bytesMax: number;
  readonly evicted: number;
  readonly expired: number;
}

/** What a node with a backing store has besides; see core/backing/. */
export interface BackingService {
  isReachable(): boolean;
  /** Whether memory has all that the backing store has of this id. */
  isValid(id: string): boolean;
  /** Whether memory lacks no known write to this id, so that it may answer if the backing store fails. */
  isUsable(id: string): boolean;
  /** Records that were read up to this moment may lack writes, and are not shown. */
  staleMs(): number;
  /** Whether the backlog has no room for a write. Removals have more. */
  refuses(isRemoval: boolean): boolean;
  /** Whether this is the one node that looks for garbage in the backing store. */
  isSweeper(): boolean;
  /** Calls back, at once or later, when this node's writes so far are stored or have failed to be. */
  flush(done: () => void): void;
  /** Calls back later. A scan shows all writes that were answered before its start. */
  scan(query: ScanQuery, done: (page: StoredPage | ScanFailure) => void): void;
}

export type ScanFailure = Extract<ScanOutcome, string>;

export interface StoredPage extends Omit<ScanPage, "records"> {
  /** The live ones without notes, in no order. They are copies. */
  readonly records: readonly Held[];
}

/** What the keys of Redis are built on, besides the above; see `KeyCommands`. */
export interface KeyService {
  /** The time by which keys end, in milliseconds since 1970. */
  nowMs(): number;
  /** How long ago a stamp with this time was made. */
  ageMs(stampTime: number): number;
  /** With `mayBeStale`, it also returns a copy that the backing store has yet to confirm. */
  lookUp(id: string, isUse: boolean, mayBeStale?: boolean): Held | undefined;
  edit(id: string, held: Held | undefined, edit: Edit): Stamp;
  /** Makes the edit only if it can be deferred or changes nothing. The result takes it back. */
  renew(held: Held, edit: Edit): (() => void) | undefined;
  /** Whether every node has the content of this record, and so all that was written with it. */
  isOnAllPeers(held: Held): boolean;
  /** Whether `Ending.isBackdated` is safe for this record. */
  mayBackdateEnd(held: Held): boolean;
  /** The heap that is taken by records which were evicted in this turn before they were sent. */
  evictedUnsentBytes(): number;
  discard(held: Held, by: Discard): void;
  /** The first ids with this prefix behind `after`, in order. Some may have just expired. */
  ids(prefix: string, after: string, countMax: number): string[];
  count(prefix: string): number;
  /** Whether there may be such a record, which this node has evicted. A backing store is asked for it. */
  isEvicted(id: string): boolean;
  /** The approximate stamp time of a deletion whose tombstone this node has dropped, or undefined. */
  droppedTombstoneTime(id: string): number | undefined;
  /** Begins a set of records that are evicted last until it is released. */
  markInUse(): InUseMarks;
  /** Whether memory has every record of the cluster, except for writes that are on their way. */
  holdsAll(): boolean;
  /** Counts the records whose changes wait to be sent. */
  unsent(): number;
  /** The present size limit of one session. */
  sessionBytesMax(): number;
  /** Whether memory has a large session under this id; see `LargeTransfers`. */
  isLarge(id: string): boolean;
  /** Whether the store is far from evicting records. */
  isRoomy(): boolean;
  /** Whether there is a backing store, so that this is true of every id that was not read. */
  readonly isCache: boolean;
  mayBeBehind(): boolean;
}

/** The right to run one conditional command, which no other node has for the same sessions. */
export interface Lease {
  /** Ask it directly before the command. */
  isValid(): boolean;
  /**
   * Gives the lease back once peers have the writes, and calls back at once or later. If the outcome
   * is not certain, the next holder may not have seen them, so the client must not rely on it.
   */
  release(done: (isCertain: boolean, peers: number) => void): void;
}

export interface HelloReply {
  readonly version: string;
  readonly node: string;
  readonly cluster: string;
  readonly state: string;
}
