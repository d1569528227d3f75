/**
 * All that the core knows of a backing store. `Backing` implements it for a node that has one, and
 * `noBacking` for a node that has only its peers. `wiring.ts` chooses between them.
 */
import type { Now } from "../../base/now.ts";
import type { SessionDelta, Value } from "../../session/record.ts";
import type { Counters } from "../counters.ts";
import type { Peer } from "../membership/peer.ts";
import type { StoreBacking } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";

/** The search for a record that memory cannot answer for. A step that fails ends the search. */
export interface Lookup {
  needsPeers(): boolean;
  askPeers(then: () => void): void;
  storeAnswered(isLoaded: boolean, nowMs: number, then: () => void): void;
  done(): void;
}

/** Loads records for reads and leases. */
export interface Loader {
  /** Whether memory is as recent as the backing store for this id. If so, counts a hit. */
  isHit(id: string): boolean;
  /** Asks the sources of a record in the right order. */
  lookUp(id: string, lookup: Lookup): void;
  /** Makes the next command on this id wait for a new read of the backing store. */
  reload(id: string): void;
  /** Whether the copy in memory lacks no known write. */
  isUsable(id: string): boolean;
  /** Whether the record's last write may be in the memory of nodes only. */
  isUnsaved(id: string): boolean;
  /** Whether to repeat a read whose result was outdated on arrival. */
  mayRetry(tries: number, isInvalidated: boolean, waitedMs: number): boolean;
  /** When all copies in memory were last invalidated. */
  readonly staleMs: number;
  readonly takesBlindWrites: boolean;
}

export interface BackingSeam extends StoreBacking, Loader {
  /** Whether so much is unsaved that the deltas of peers are refused. */
  readonly refusesDeltas: boolean;
  readonly isSaving: boolean;
  readonly scans: { loadOwners(owners: Iterable<Value>): void };
  wrote(record: StoredRecord, delta: SessionDelta | undefined): void;
  streamed(peer: Peer, record: StoredRecord, delta: SessionDelta, now: Now): void;
  pulled(peer: Peer, record: StoredRecord, whole: SessionDelta, isChanged: boolean): void;
  late(peer: Peer, delta: SessionDelta, isOfStream: boolean, now: Now): void;
  unsent(now: Now): void;
  receive(peer: Peer, notice: Uint8Array, now: Now): void;
  share(hasWrites: boolean, now: Now): void;
  start(now: Now): void;
  hurry(): void;
}

const none = [] as const;
const ignore = (): undefined => undefined;

export function noBacking(counters: Counters, sessionCount: () => number): BackingSeam {
  return {
    backlog: { size: 0, spilled: ignore, spilledOf: () => none },
    scans: { loadOwners: ignore },
    refusesDeltas: false,
    staleMs: 0,
    isSaving: false,
    takesBlindWrites: false,
    unsavedCount: sessionCount,
    isHit: () => true,
    isUsable: () => true,
    isUnsaved: () => true,
    mayRetry: () => false,
    isPinned: () => false,
    isStale: () => false,
    hasUnsharedWith: () => false,
    lookUp: (_, { askPeers, done }) => askPeers(done),
    receive: () => {
      counters.backing.foreignNotices += 1;
    },
    reload: ignore,
    leaving: ignore,
    freed: ignore,
    markWhole: ignore,
    restored: ignore,
    wrote: ignore,
    streamed: ignore,
    pulled: ignore,
    late: ignore,
    unsent: ignore,
    share: ignore,
    start: ignore,
    hurry: ignore,
  };
}
