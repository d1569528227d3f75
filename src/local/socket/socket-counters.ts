/** Counters of a local socket, whatever protocol it speaks. They only grow. */
export class SocketCounters {
  connections = 0;
  requests = 0;
  /** How often a client's requests were not read, because it did not read its replies. */
  clientsPaused = 0;
  /** Clients dropped because they stalled, or used too much of the shared buffer limit. */
  clientsDropped = 0;
  /** Those of `clientsDropped` that were dropped for the shared buffer limit. */
  clientsCrowdedOut = 0;
  /** The time spent busy-polling, and the number of polls that ended without a request. */
  busyPollMicros = 0;
  busyPollsInVain = 0;
}
