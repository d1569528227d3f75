import type { Mark } from "../../../core/consistency/write-barrier.ts";
import type { LeaseScope } from "../../../core/leases/lease-scope.ts";
import type { InUseMarks } from "../../../core/store/eviction/records-in-use.ts";
import type { Lease } from "../../service.ts";
import type { Connection } from "../../socket/connection.ts";
import { RecentKeys } from "../../socket/recent-keys.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import type { Subscriber } from "../pubsub/channels.ts";
import type { Arguments } from "../resp/arguments.ts";
import type { Refusal } from "../resp/refusals.ts";
import type { TakenLock } from "../sessions/lock-state.ts";
import { LockWait } from "../sessions/lock-waits.ts";
import type { ReadSet } from "../sessions/read-set.ts";

/** A long command; see slices.ts. Each slice yields the bytes that it keeps until the next one. */
export type Slices = Generator<number, void, void>;

export interface Transaction {
  readonly queue: Arguments[];
  bytes: number;
  /** A command could not be queued, so none of them is to run. */
  isBroken: boolean;
}

export interface Watch {
  readonly keyspace: Keyspace;
  readonly key: string;
  /** The version of the key when the watch began. */
  readonly version: string;
}

/** A lease for several commands of one client; see shared-lease.ts. */
export interface SharedLease {
  readonly lease: Lease;
  readonly scopes: readonly LeaseScope[];
  /** The number of commands that have run under it. */
  users: number;
  /** It was planned for so many commands after the first, up to the last one that may need it. */
  readonly followers: number;
}

export interface PasswordCheck {
  /** Returns undefined if the password is right. */
  logIn(connection: Connection, password: string): Refusal | undefined;
}

let lastId = 0;

/** What commands know of their client. `RedisProtocol` adds the reading of its connection. */
export abstract class ClientState implements Subscriber {
  readonly id = ++lastId;
  /** This is undefined for a client of the Unix socket, which needs no password. */
  abstract readonly logins: PasswordCheck | undefined;
  abstract isAuthenticated: boolean;
  name = "";
  database = 0;
  isResp3 = false;
  /** `asked` means that the client would cache the reply to its next command or transaction. */
  caching: "off" | "optIn" | "asked" = "off";
  transaction: Transaction | undefined;
  /** The keys and items that its transaction or script writes. They keep heap until the turn ends. */
  stepItems = 0;
  /** WAIT counts the peers that hold these writes. The first write after a WAIT starts anew. */
  writes: { readonly since: Mark; wasAwaited: boolean } | undefined;
  /** The watched keys by id. */
  readonly watched = new Map<string, Watch>();
  /** Their estimated memory, if there are any. */
  watchedBytes = 0;
  abstract readonly readSet: ReadSet;
  takenLock: TakenLock | undefined;
  /** Whether it has taken a lock, and no later command shows that it has got the reply. */
  awaitsGrant = false;
  readonly lockWait = new LockWait();
  readonly recentKeys = new RecentKeys();
  readonly channels = new Set<string>();
  readonly patterns = new Set<string>();
  abstract readonly connection: Connection;
  /** Whether a command is suspended. Later commands wait for it. */
  isBlocked = false;
  /** Whether its current command has the turn for a large reply, or waits for it. */
  hasLargeTurn = false;
  /** Says that the suspended command no longer waits; see lock-releases.ts. */
  endWait: (() => void) | undefined;
  abstract readonly input: { readonly upcoming: readonly Arguments[] };
  /** The lease that it holds in this turn for its next commands. */
  sharedLease: SharedLease | undefined;
  /** The records that its current command has loaded or is about to use. */
  inUse: InUseMarks | undefined;
  /** The memory for its commands, and for what the slices of the current one have kept. */
  abstract readonly heldBytes: number;
  /** The remaining slices of a long command. Later commands wait for them. */
  slices: Slices | undefined;
  /** Says that the slices no longer need their source; see loans.ts. */
  endLoan: (() => void) | undefined;

  abstract tell(pattern: string | undefined, channel: string, message: string): void;

  get isSubscribed(): boolean {
    return this.channels.size + this.patterns.size > 0;
  }
}
