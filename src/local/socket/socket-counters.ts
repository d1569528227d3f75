/** Counters of a local socket, whatever protocol it speaks. They only grow. */
export interface SocketCounters {
  connections: number;
  requests: number;
  /**
   * How often a client's requests were not read for a while, because it did not read its replies.
   */
  clientsPaused: number;
  /**
   * Clients that were dropped because they went on not reading, or held too much of the common
   * memory.
   */
  clientsDropped: number;
  /** The part of those that were dropped to make room for others. */
  clientsCrowdedOut: number;
  /** Connections that ended with an error of the operating system. */
  connectionsBroken: number;
  /**
   * Microseconds between requests in which the sidecar stayed awake, whatever else it did then; and
   * how often no request came until the end of that time.
   */
  busyPollMicros: number;
  busyPollsInVain: number;
}

export function createSocketCounters(): SocketCounters {
  return {
    connections: 0,
    requests: 0,
    clientsPaused: 0,
    clientsDropped: 0,
    clientsCrowdedOut: 0,
    connectionsBroken: 0,
    busyPollMicros: 0,
    busyPollsInVain: 0,
  };
}
