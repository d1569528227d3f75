import { type RefusalReason, refusals } from "../protocol/messages.ts";
import { SocketCounters } from "../socket/socket-counters.ts";

/** The counters of the native socket. */
export class ServerCounters extends SocketCounters {
  /** How often a watch had to be told that it had missed something. */
  eventsMissed = 0;
  readonly refusals = Object.fromEntries(
    Object.keys(refusals).map((reason) => [reason, 0]),
  ) as Record<RefusalReason, number>;
}
