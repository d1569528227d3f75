import { limits as protocolLimits } from "../../protocol/limits.ts";
import { compareStamps } from "../../session/stamp.ts";
import type { PeerTable } from "../membership/peer-table.ts";
import { isSlow, mayKnowLess } from "../peer-view.ts";
import { roundsOf } from "../reconcile/rounds.ts";
import type { Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import { limits } from "./limits.ts";

/** A short interval in which changes were merged, and their earliest stamp time. */
interface Step {
  readonly fromMs: number;
  untilMs: number;
  time: number;
}

interface Parts {
  /** The tag in this node's stamps. */
  readonly tag: number;
  readonly store: Store;
  readonly peers: PeerTable;
  /** See `WriteBarrier.committedTime`. */
  committedTime(): number;
}

/**
 * Tracks which records have their present content on all peers. Only then may a save
 * of unchanged content be acknowledged without waiting for peers; otherwise the next request could
 * miss that content.
 *
 * A change is on all peers once each has reported the same digest as this node, or once repair and
 * anti-entropy have had time to run. Slow peers do not count, since they ask before they read.
 */
export class ReplicationProgress {
  readonly #parts: Parts;
  /** The changes that some peer may lack, the oldest first. */
  readonly #steps: Step[] = [];

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  isOnAllPeers(record: StoredRecord, nowMs: number): boolean {
    const { tag, store, committedTime } = this.#parts;
    const { newest, floor } = record;
    const provenMs = this.#provenMs(nowMs);
    if (provenMs === undefined) return false;
    const isOwnWhole = newest.tag === tag && compareStamps(floor, newest) === 0;
    if (isOwnWhole && newest.time <= committedTime()) return true;
    const mayInclude = ({ untilMs, time }: Step) => untilMs >= provenMs && time <= newest.time;
    return newest.time < store.changedTime && this.#steps.findLast(mayInclude) === undefined;
  }

  tick(nowMs: number): void {
    const time = this.#parts.store.takeChangedTime();
    if (time === Number.POSITIVE_INFINITY) return;
    const steps = this.#steps;
    const last = steps.at(-1);
    if (last !== undefined && nowMs < last.fromMs + limits.replicationStepMs) {
      last.untilMs = nowMs;
      last.time = Math.min(last.time, time);
    } else if (steps.push({ fromMs: nowMs, untilMs: nowMs, time }) > limits.replicationStepsMax) {
      steps.shift();
    }
  }

  /** All peers have what was merged here before this time. Undefined if no such time is known. */
  #provenMs(nowMs: number): number | undefined {
    let equalMs = Number.POSITIVE_INFINITY;
    for (const peer of this.#parts.peers.all()) {
      if (peer.state !== "up" || isSlow(peer)) continue;
      if (peer.phase === "joining" || mayKnowLess(peer) || peer.stubs > 0) return undefined;
      equalMs = Math.min(equalMs, roundsOf(peer).equalMs);
    }
    return Math.max(equalMs, nowMs - protocolLimits.cautionMs);
  }
}
