import { compareStamps, type Stamp } from "../../session/stamp.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { limits as streamLimits } from "../stream/limits.ts";
import { streamOf, syncEventsOf } from "../stream/peer-stream.ts";
import { type PullParts, RecordPull } from "./record-pull.ts";

/** A peer's write that builds on a version of the record that this node lacks. */
export interface BaseMiss {
  readonly id: string;
  readonly stamp: Stamp;
}

interface Miss extends BaseMiss {
  readonly sequence: number;
  readonly giveUpMs: number;
}

/** The misses in one peer's stream, the oldest first. */
interface Queue {
  misses: Miss[];
  readonly pull: RecordPull;
}

interface Parts extends PullParts, Uses<"counters"> {
  /** Called when a sequence number of the peer is given up. */
  onLost(peer: Peer): void;
}

/**
 * Pulls the whole record when a write cannot be applied because its base is missing. That is the old
 * value of a difference, or the create of an id that has ended here. It happens after a lost datagram,
 * or after two nodes changed one record at once. The sender's record includes the write, or a later
 * one that replaced it. Until the record arrives, the write's sequence number counts as missing, so
 * this node confirms no write that it cannot show. A record that does not arrive in time is left to
 * anti-entropy, like a lost datagram.
 */
export class BaseMisses {
  readonly #parts: Parts;
  readonly #queues = new Map<Peer, Queue>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  add(peer: Peer, sequence: number, { id, stamp }: BaseMiss, nowMs: number): void {
    this.#parts.counters.stream.baseMisses += 1;
    const queue = this.#queues.getOrInsertComputed(peer, () => ({
      misses: [],
      pull: new RecordPull(this.#parts, peer, nowMs),
    }));
    if (queue.misses.length >= streamLimits.baseMissesMax) {
      this.#giveUp(peer, sequence);
      return;
    }
    queue.misses.push({ id, stamp, sequence, giveUpMs: nowMs + streamLimits.baseMissMsMax });
    streamOf(peer).incoming.withheldFrom = Math.min(streamOf(peer).incoming.withheldFrom, sequence);
  }

  tick(nowMs: number): void {
    if (this.#queues.size === 0) return;
    for (const [peer, queue] of this.#queues) {
      if (nowMs < queue.pull.dueMs) continue;
      const isLate = ({ giveUpMs }: Miss) => peer.state !== "up" || nowMs >= giveUpMs;
      for (const miss of queue.misses) if (isLate(miss)) this.#giveUp(peer, miss.sequence);
      this.#keep(
        peer,
        queue,
        queue.misses.filter((miss) => !isLate(miss)),
      );
      if (queue.misses.length === 0) this.#queues.delete(peer);
      else this.#ask(peer, queue, nowMs);
    }
  }

  get dueMs(): number {
    let dueMs = Number.POSITIVE_INFINITY;
    if (this.#queues.size === 0) return dueMs;
    for (const { pull } of this.#queues.values()) dueMs = Math.min(dueMs, pull.dueMs);
    return dueMs;
  }

  /** The length of the longest queue. */
  get size(): number {
    return Math.max(0, ...[...this.#queues.values()].map(({ misses }) => misses.length));
  }

  #ask(peer: Peer, queue: Queue, nowMs: number): void {
    queue.pull.ask(queue.misses, nowMs, (count) => {
      for (const miss of queue.misses.slice(0, count)) this.#check(peer, miss);
      this.#keep(peer, queue, queue.misses.slice(count));
    });
  }

  /** The sender may have evicted the record since, or it may not fit into this node's store. */
  #check(peer: Peer, { id, stamp, sequence }: Miss): void {
    const record = this.#parts.store.peek(id);
    if (record !== undefined && compareStamps(record.newest, stamp) >= 0) return;
    if (this.#parts.store.hasStub(id)) streamOf(peer).incoming.markLost(sequence);
    else this.#giveUp(peer, sequence);
  }

  #keep(peer: Peer, queue: Queue, misses: Miss[]): void {
    queue.misses = misses;
    streamOf(peer).incoming.withheldFrom = Math.min(...misses.map(({ sequence }) => sequence));
  }

  #giveUp(peer: Peer, sequence: number): void {
    this.#parts.counters.stream.baseMissesLost += 1;
    streamOf(peer).incoming.markLost(sequence);
    syncEventsOf(peer).lost();
    this.#parts.onLost(peer);
  }
}
