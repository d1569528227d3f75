import type { Store } from "../../../src/core/store/store.ts";
import type { Sender } from "../../../src/core/stream/outgoing-stream.ts";

/** The node around a stream that is tested by itself. It has no disk, and sends whole values. */
export function streamSender(boot: string, tag: number, store: Store): Sender {
  const hooks = { makesDifferences: () => false, givenUp: () => {} };
  return { boot, tag, keeper: store.records, ...hooks, awaitPeers: (_, done) => done() };
}
