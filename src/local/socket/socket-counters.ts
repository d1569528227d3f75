/** Counters of a local socket, whatever protocol it speaks. They only grow. */
export class SocketCounters {
  connections = 0;
  requests = 0;
  /** How often a client's requests were not read, because it did not read its replies. */
  clientsPaused = 0;
  /** Clients that went on not reading, or held too much of the common memory. */
  clientsDropped = 0;
  /** The part of those that were dropped to make room for others. */
  clientsCrowdedOut = 0;
  /** Connections that ended with an error of the operating system. */
  connectionsBroken = 0;
  /** How long the sidecar stayed awake between requests, and how often no request came then. */
  busyPollMicros = 0;
  busyPollsInVain = 0;
}
