import { wholeMs } from "../base/now.ts";
import { type Heartbeat, type Phase, Tag } from "../protocol/frames.ts";
import type { Restoration } from "./lifecycle/restoration.ts";
import type { Store } from "./store/store.ts";
import type { ClusterTime } from "./time/cluster-time.ts";

/** The state of this node that a heartbeat tells. */
interface Self {
  readonly phase: Phase;
  readonly store: Store;
  readonly restoration: Restoration;
  readonly keys: readonly number[];
  readonly ownRetentionMs: number;
  readonly time: ClusterTime;
}

/** Makes this node's heartbeat of its state and of what the caller adds. */
export function ownHeartbeat(
  { phase, store, restoration, keys, ownRetentionMs, time }: Self,
  { wallMs, ...said }: Pick<Heartbeat, "name" | "hello" | "sequence" | "wallMs">,
): Heartbeat {
  return {
    tag: Tag.heartbeat,
    ...said,
    phase,
    digest: store.trie.root,
    // Others that start must not believe that nobody has sessions.
    count: Math.max(store.recordCount, restoration.isOpen ? 1 : 0),
    stubs: store.stubs.size,
    wallMs: wholeMs(wallMs),
    machineMs: wholeMs(wallMs + time.machineAheadMs),
    keys,
    tombstoneRetentionMs: ownRetentionMs,
  };
}
