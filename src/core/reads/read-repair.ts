import { limits as protocolLimits } from "../../protocol/limits.ts";
import { inquiryOf, questionPauseMs } from "../latency/inquiry.ts";
import { limits as latencyLimits } from "../latency/limits.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { limits as reconcileLimits } from "../reconcile/limits.ts";
import { type PullParts, RecordPull } from "../reconcile/record-pull.ts";
import { limits } from "./limits.ts";
import type { Receipts } from "./receipts.ts";

interface Read {
  readonly id: string;
  readonly done: (isFresh: boolean) => void;
  /** How many pauses the node had had when the read began. */
  readonly pauses: number;
}

interface Batch {
  readonly reads: readonly Read[];
  beganMs: number;
  readonly pulls: Map<Peer, RecordPull>;
  readonly answeredBy: Set<Peer>;
}

interface Parts extends PullParts, Uses<"counters"> {
  readonly receipts: Receipts;
}

/**
 * Fetches the peers' copies of sessions and merges them before commands run on them. One batch is
 * in flight at a time, so the peers set the pace and commands keep their order. It uses transfers,
 * since a session of several kilobytes does not fit the answer to a FETCH.
 */
export class ReadRepair {
  readonly #parts: Parts;
  readonly #counted: { remoteReads: number };
  readonly #queue: Read[] = [];
  #batch: Batch | undefined;
  #pauses = 0;
  #dueMs = Number.POSITIVE_INFINITY;

  constructor(parts: Parts, counted: { remoteReads: number }) {
    this.#parts = parts;
    this.#counted = counted;
  }

  get isIdle(): boolean {
    return this.#batch === undefined && this.#queue.length === 0;
  }

  get dueMs(): number {
    return this.isIdle ? Number.POSITIVE_INFINITY : this.#dueMs;
  }

  /** Calls `done` later: with false if a reachable peer has not sent its copy in time. */
  read(id: string, done: (isFresh: boolean) => void): void {
    this.#queue.push({ id, done, pauses: this.#pauses });
    this.#dueMs = Number.NEGATIVE_INFINITY;
  }

  resumed(nowMs: number): void {
    this.#pauses += 1;
    if (this.#batch !== undefined) this.#batch.beganMs = nowMs;
  }

  /** `sources` are the peers to ask. While it is undefined, reads wait. */
  tick(sources: readonly Peer[] | undefined, nowMs: number): void {
    this.#dueMs = nowMs + latencyLimits.questionRetryMs;
    if (sources === undefined) this.#failStarved();
    while (sources !== undefined && !this.isIdle) {
      const batch = this.#batch ?? this.#begin(sources.length > 0, nowMs);
      const owing = sources.filter((peer) => !batch.answeredBy.has(peer));
      if (owing.length > 0 && nowMs < giveUpMsOf(batch)) {
        for (const peer of owing) this.#ask(peer, batch, nowMs);
        return;
      }
      this.#batch = undefined;
      if (owing.length > 0)
        this.#parts.counters.consistency.remoteReadsFailed += batch.reads.length;
      for (const { done } of batch.reads) done(owing.length === 0);
    }
  }

  /** Fails reads after too many pauses. Each pause voids the answers, so they might never finish. */
  #failStarved(): void {
    const isStarved = ({ pauses }: Read) => this.#pauses - pauses >= limits.readPausesMax;
    const failed = this.#batch?.reads.some(isStarved) ? [...this.#batch.reads] : [];
    if (failed.length > 0) this.#batch = undefined;
    while (this.#queue[0] !== undefined && isStarved(this.#queue[0])) {
      failed.push(...this.#queue.splice(0, 1));
    }
    this.#parts.counters.consistency.remoteReadsFailed += failed.length;
    for (const { done } of failed) done(false);
  }

  #begin(isRemote: boolean, nowMs: number): Batch {
    const reads = this.#queue.splice(0, reconcileLimits.readRepairBatchMax);
    if (isRemote) this.#counted.remoteReads += reads.length;
    this.#batch = { reads, beganMs: nowMs, pulls: new Map(), answeredBy: new Set() };
    return this.#batch;
  }

  #ask(peer: Peer, { reads, beganMs, pulls, answeredBy }: Batch, nowMs: number): void {
    const quietSinceMs = Math.max(beganMs, inquiryOf(peer).askedMs);
    if (nowMs >= quietSinceMs + questionPauseMs(nowMs - beganMs))
      this.#parts.receipts.question(peer, nowMs);
    const pull = pulls.getOrInsertComputed(peer, () => new RecordPull(this.#parts, peer, nowMs));
    if (nowMs >= pull.dueMs) pull.ask(reads, nowMs, () => answeredBy.add(peer));
  }
}

/** A large session may need longer than the usual timeout, so that starts again while it arrives. */
function giveUpMsOf({ beganMs, pulls }: Batch): number {
  let sinceMs = beganMs;
  for (const { largeProgressMs } of pulls.values()) sinceMs = Math.max(sinceMs, largeProgressMs);
  return Math.min(sinceMs + protocolLimits.readRepairMsMax, beganMs + limits.largeReadMsMax);
}
