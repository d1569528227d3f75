import type { Connection } from "../socket/connection.ts";
import type { Subscription } from "./change-feed.ts";
import { limits } from "./limits.ts";
import type { OwnerTurns } from "./owner-turns.ts";

/** The client whose requests are handled. */
export interface Caller {
  readonly connection: Connection;
  readonly subscription: Subscription;
  /** Lists stop when the client stops reading, but logouts go on even when it has gone. */
  readonly listTurns: OwnerTurns;
  readonly logoutTurns: OwnerTurns;
  /** The memory of its requests that wait for peers or for a lease. */
  waitingBytes: number;
  /** Whether a read waits for the turn of a large reply; see `LargeTransfers`. */
  awaitsLargeTurn: boolean;
  /** Whether it has said that an operator's command makes its requests, and no app. */
  isOperator: boolean;
}

/** Announces a later reply, charges the client for it, and returns the function that gives it. */
export function defer(caller: Caller, replyBytes: number): (write: () => void) => void {
  const bytes = limits.localWaitingBytes + replyBytes;
  caller.waitingBytes += bytes;
  caller.connection.defer();
  return (write) => {
    caller.waitingBytes -= bytes;
    caller.connection.reply(write);
  };
}
