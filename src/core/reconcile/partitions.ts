import type { Discovery } from "../membership/discovery.ts";
import { limits } from "../membership/limits.ts";
import { Partition, partitionOf } from "../membership/partition.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { isInSync, isUnheardByAll, mayKnowMore } from "../peer-view.ts";

interface Parts extends Uses<"peers" | "phase"> {
  readonly discovery: Discovery;
  /** Called when a partition that began at `fromMs` ends. */
  returned(fromMs: number): void;
}

/**
 * Remembers when each writer could not know of this node's writes, so that `PendingDestroys` can
 * judge what it wrote meanwhile. A partition begins with the last datagram before a suspicion, and
 * ends when both nodes are in sync again. It is kept by the tag in the writer's stamps, and so
 * outlives the entry in the peer table.
 *
 * Nodes may also start behind a partition. So a writer that this node has not met, or first meets
 * when it is ready, counts as partitioned while any member was. One that it sees joining was never partitioned.
 *
 * A partition ends real logins, so it must not last while writes get through. It ends after
 * `partitionGraceMs` if the peer is heard but never found in sync, or if only other nodes reach it.
 */
export class Partitions {
  readonly #parts: Parts;
  readonly #byTag = new Map<number, Partition>();
  readonly #ofAnyMember = new Partition();
  /** An unknown tag in a stamp up to this time may be that of a peer whose partition was dropped. */
  #forgottenMs = Number.NEGATIVE_INFINITY;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Call it after the failure detector, so that no suspicion goes unseen. */
  tick(nowMs: number): void {
    const { peers, discovery } = this.#parts;
    const graceEndMs = nowMs + limits.partitionGraceMs;
    let partedMs = discovery.hasLostStrangers ? nowMs : undefined;
    for (const peer of peers.all()) {
      if (!peer.wasUp) continue;
      const slot = partitionOf(peer);
      slot.current ??= this.#byTag.get(peer.tag) ?? this.#meet(peer);
      const partition = slot.current;
      partition.listedMs = nowMs;
      if (isUnheardByAll(peer, discovery, nowMs)) {
        partition.begin(peer.lastHeardMs);
        if (partedMs === undefined && discovery.isMember(peer)) partedMs = partition.fromMs;
        continue;
      }
      const untilMs = isInSync(peer) ? nowMs : graceEndMs;
      if (partition.endBy(untilMs, nowMs)) this.#parts.returned(partition.fromMs);
    }
    if (partedMs === undefined) this.#ofAnyMember.endBy(graceEndMs, nowMs);
    else this.#ofAnyMember.begin(partedMs);
  }

  /** Whether the writer with this tag was partitioned for the whole time between two moments. */
  wasPartitioned(tag: number, firstMs: number, lastMs: number): boolean {
    const partition = this.#byTag.get(tag);
    if (partition !== undefined) return partition.covers(firstMs, lastMs);
    // The writes of a new peer may arrive before the tick that meets it.
    for (const peer of this.#parts.peers.all()) {
      if (peer.tag === tag && peer.name !== "" && peer.phase === "joining") return false;
    }
    return lastMs > this.#forgottenMs && this.#ofAnyMember.covers(firstMs, lastMs);
  }

  /** Whether a member may have writes that this node lacks for more than a moment. */
  readonly mayBeBehind = (): boolean =>
    this.#parts.peers.up().some(mayKnowMore) || this.#parts.discovery.unreachable().length > 0;

  /** Whether a member is unmet, unreachable, suspected, or not yet in sync after that. */
  get isAnyPartitioned(): boolean {
    const { peers, discovery } = this.#parts;
    const isPartitioned = (peer: Peer) =>
      discovery.isMember(peer) &&
      (peer.suspicion.suspected || partitionOf(peer).current?.isOpen === true);
    return peers.up().some(isPartitioned) || discovery.missed().length > 0;
  }

  /**
   * Whether a returning peer may hold writes of a third node that went silent with it and is still
   * silent. Only anti-entropy brings those, and no stream shows that they are missing.
   */
  get isMerging(): boolean {
    for (const peer of this.#parts.peers.up()) {
      const partition = partitionOf(peer).current;
      const isBack = partition?.isOpen === true && !peer.suspicion.suspected;
      if (isBack && mayKnowMore(peer) && this.#isAnySilentSince(partition.fromMs)) return true;
    }
    return false;
  }

  #isAnySilentSince(aboutMs: number): boolean {
    const heard = [...this.#parts.peers.up()].filter(({ suspicion }) => !suspicion.suspected);
    for (const [tag, { isOpen, fromMs }] of this.#byTag) {
      if (!isOpen || Math.abs(fromMs - aboutMs) >= limits.suspectAfterMs) continue;
      if (!heard.some((peer) => peer.tag === tag)) return true;
    }
    return false;
  }

  #meet({ tag, phase }: Peer): Partition {
    if (this.#byTag.size >= limits.partitionsMax) this.#forgetOldest();
    const isNew = phase === "joining" || this.#parts.phase() === "joining";
    const partition = Object.assign(new Partition(), isNew ? {} : this.#ofAnyMember);
    this.#byTag.set(tag, partition);
    return partition;
  }

  #forgetOldest(): void {
    const [tag, { listedMs }] = [...this.#byTag].reduce((oldest, next) =>
      next[1].listedMs < oldest[1].listedMs ? next : oldest,
    );
    this.#byTag.delete(tag);
    this.#forgottenMs = listedMs;
  }
}
