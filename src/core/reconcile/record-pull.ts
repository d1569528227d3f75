import { limits as latencyLimits } from "../latency/limits.ts";
import type { Peer } from "../membership/peer.ts";
import type { Store } from "../store/store.ts";
import type { IncomingTransfer } from "./incoming-transfer.ts";
import { limits } from "./limits.ts";
import type { Puller } from "./puller.ts";

export interface PullParts {
  readonly store: Store;
  readonly puller: Puller;
}

/** Pulls records by id from one peer, one transfer at a time, and pauses after one that fails. */
export class RecordPull {
  /** When the peer may be asked again, or Infinity during a transfer. */
  dueMs: number;
  readonly #parts: PullParts;
  readonly #peer: Peer;
  #transfer: IncomingTransfer | undefined;

  constructor(parts: PullParts, peer: Peer, nowMs: number) {
    this.#parts = parts;
    this.#peer = peer;
    this.dueMs = nowMs;
  }

  /** When a part of a large session last arrived. Readers count their timeout from then. */
  get largeProgressMs(): number {
    return this.#transfer?.largeProgressMs ?? Number.NEGATIVE_INFINITY;
  }

  /** Asks for as many of these records as one transfer takes, and passes that count to `arrived`. */
  ask(
    wanted: readonly { readonly id: string }[],
    nowMs: number,
    arrived: (count: number, isMerged: boolean) => void,
  ): void {
    const { store, puller } = this.#parts;
    const prefixes = new Set<number>();
    let count = 0;
    for (const { id } of wanted) {
      if (prefixes.size === limits.readRepairBatchMax) break;
      prefixes.add(store.records.hashOf(id).high >>> 0);
      count += 1;
    }
    const ranges = [...prefixes].map((prefix) => ({ level: 8, prefix }));
    this.dueMs = Number.POSITIVE_INFINITY;
    this.#transfer = puller.read(this.#peer, ranges, nowMs, (isComplete, skipped) => {
      this.dueMs = isComplete ? nowMs : nowMs + latencyLimits.questionRetryMs;
      if (isComplete) arrived(count, skipped === 0);
    });
  }
}
