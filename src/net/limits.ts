export const limits = {
  /** Of a boot that is ignored, one datagram is opened in this time; so many a second of all. */
  unprovenGlimpseMs: 100,
  unprovenGlimpsesPerSecond: 100,
  /** A boot is heard again at once if a datagram has a clock this close to the receiver's. */
  unprovenRecentMs: 2_000,
  unprovenBootsMax: 4_096,
  /** How many datagrams a second are opened only to see whether two processes share a boot id. */
  twinOpensPerSecond: 100,
  /** Above this many bytes waiting for the kernel, any datagram is dropped unsent. */
  sendQueueBytesMax: 8_388_608,
  /**
   * The least size of the send buffer, which is the most that Linux grants by default. Linux doubles
   * it, and wakes a waiting sender only once half is free. So greetings have to stay below this size.
   */
  sendBufferBytes: 212_992,
  /** After this many commands and datagrams, the driver ticks before the turn ends. */
  inputsPerTickMax: 512,
  /** How many ports a sidecar tries if others of its host have the first ones. */
  neighbourPortsMax: 16,
  /** How often a node checks whether its interface has changed. */
  interfaceLookMs: 1_000,
  /** How often a node looks up the routes to `gossip.peers`, and for how long it starts lookups. */
  routeLookMs: 3_000,
  /** How long a start waits for those routes, if it can choose an interface without them. */
  routeWaitMs: 1_000,
  /** How many of its last greetings a node recognises if they come back. */
  greetingsKeptMax: 1_024,
  /** For how many addresses a node remembers whether they are on its network. */
  originsKeptMax: 1_024,
  /** How often the shell asks which names are due. */
  seedLookMs: 100,

  // Floods: a flooded group is heard from members only; see `FloodShield`.
  /** More refused multicast datagrams than this within the window are a flood. */
  floodRefusalsMax: 1_000,
  floodWindowMs: 500,
  /** How long only members are heard, before a test whether the flood goes on. */
  floodNarrowMs: 10_000,
  /** How often the list of members is updated. */
  floodLookMs: 100,
  /** When to try again after the system has refused the list. */
  floodRetryMs: 60_000,
  /** A flood is over if the group was not narrowed again for this long. */
  floodOverMs: 5_000,
  /** How often a node reads its clock, to tell a pause from a time without input. */
  pauseLookMs: 50,
  /**
   * How often the clock is read once timers have been on time for `punctualMs`. A timer is on time
   * if it is at most `punctualLagMsMax` late.
   */
  pauseLookPunctualMs: 125,
  punctualMs: 30_000,
  punctualLagMsMax: 15,
} as const;
