import type { Mark } from "../../../core/consistency/write-barrier.ts";
import type { LeaseScope } from "../../../core/leases/lease-scope.ts";
import type { Lease } from "../../service.ts";
import type { Connection } from "../../socket/connection.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import type { Subscriber } from "../pubsub/channels.ts";
import type { Arguments } from "../resp/arguments.ts";
import type { ReadSet } from "../sessions/read-set.ts";
import type { Logins } from "./logins.ts";

/** A long command; see slices.ts. Each slice yields the bytes that it keeps until the next one. */
export type Slices = Generator<number, void, void>;

/** Commands that a client sends between MULTI and EXEC. */
export interface Transaction {
  readonly queue: Arguments[];
  bytes: number;
  /** A command could not be queued, so none of them is to run. */
  isBroken: boolean;
  /** For so many commands EXEC has seen to the index that they need. */
  prepared: number;
}

export interface Watch {
  readonly keyspace: Keyspace;
  readonly key: string;
  /** What the key was like when the watch began. */
  readonly version: string;
}

/** A lease for several commands of one client; see shared-lease.ts. */
export interface SharedLease {
  readonly lease: Lease;
  readonly scopes: readonly LeaseScope[];
  /** The number of commands that have run under it. */
  users: number;
}

/** What the server knows of one client. */
export interface ClientState extends Subscriber {
  readonly id: number;
  /** Checks its password. Undefined: it needs none, since it could open the Unix socket. */
  readonly logins: Logins | undefined;
  isAuthenticated: boolean;
  name: string;
  database: number;
  isResp3: boolean;
  transaction: Transaction | undefined;
  /** The writes that WAIT is about. The first write after a WAIT begins them anew. */
  writes: { readonly since: Mark; wasAwaited: boolean } | undefined;
  /** By the id of the key. */
  readonly watched: Map<string, Watch>;
  readonly readSet: ReadSet;
  /** What it is subscribed to. */
  readonly channels: Set<string>;
  readonly patterns: Set<string>;
  readonly connection: Connection;
  /** Whether a command waits for its sessions, and the next ones with it. */
  isBlocked: boolean;
  readonly input: { readonly upcoming: readonly Arguments[] };
  /** The lease that it holds in this turn for its next commands. */
  sharedLease: SharedLease | undefined;
  /** What is left of a long command. The next ones wait for it. */
  slices: Slices | undefined;
}
