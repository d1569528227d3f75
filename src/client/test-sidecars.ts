/**
 * A connection looks for the sidecar only when it opens. So `sessioncast/testing` tells those without
 * a path when it changes SESSIONCAST_SOCKET, and no request has to check that.
 */
interface TestSidecars {
  /** The sockets of those that run, each with the value of the variable that it has replaced. */
  readonly running: Map<string, string | undefined>;
  /** These are called when one has started or stopped. */
  readonly listeners: Set<() => void>;
}

/** Bundlers and test runners load this module several times, and only the global object is shared. */
const key = Symbol.for("sessioncast.testSidecars.1");

export function testSidecars(): TestSidecars {
  const global = globalThis as { [key]?: TestSidecars };
  global[key] ??= { running: new Map(), listeners: new Set() };
  return global[key];
}
