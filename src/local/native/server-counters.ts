import { type RefusalReason, refusals } from "../protocol/messages.ts";
import { createSocketCounters, type SocketCounters } from "../socket/socket-counters.ts";

/** The counters of the native socket. */
export interface ServerCounters extends SocketCounters {
  /** How often a watch had to be told that it had missed something. */
  eventsMissed: number;
  /**
   * How often a client was told that all its copies are invalid, because there were too many to
   * name.
   */
  copiesRevoked: number;
  readonly refusals: Record<RefusalReason, number>;
}

export function createServerCounters(): ServerCounters {
  const none = Object.fromEntries(Object.keys(refusals).map((reason) => [reason, 0]));
  return {
    ...createSocketCounters(),
    eventsMissed: 0,
    copiesRevoked: 0,
    refusals: none as Record<RefusalReason, number>,
  };
}
