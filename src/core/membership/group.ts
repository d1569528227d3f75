import { type Copies, type Frame, Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Counters } from "../counters.ts";
import type { Address, CoreEvent, GroupOutbox, Outbox } from "../outbox.ts";
import { limits } from "./limits.ts";
import type { Peer } from "./peer.ts";
import type { PeerTable } from "./peer-table.ts";

/** How a node reaches all others: by one multicast, or by a datagram to each. */
export type GossipMode = "multicast" | "unicast";

/**
 * Sends a datagram to all peers ("the group"). In multicast mode that is one multicast, plus a
 * unicast copy to each peer that asked for copies because multicast does not reach it. In unicast
 * mode it is a copy to each peer that is up. A datagram is encoded once for all peers. Its size is
 * limited by the smallest path MTU, since a second stream of smaller datagrams would need its own
 * sequence numbers and repairs.
 *
 * This logic is in the core, not in the socket layer, so that the simulator also covers networks
 * where multicast fails partly or completely.
 */
export class Group implements GroupOutbox {
  readonly #mode: GossipMode;
  readonly #outbox: Outbox;
  readonly #counters: Counters;
  datagramBytes: number = protocolLimits.datagramBytesUsual;
  #copies: readonly Address[] = [];

  constructor(mode: GossipMode, outbox: Outbox, counters: Counters) {
    this.#mode = mode;
    this.#outbox = outbox;
    this.#counters = counters;
  }

  /** Pass empty `copies` to send by multicast only. */
  multicast(frames: readonly Frame[], copies = this.#copies): void {
    if (this.#mode === "unicast" && copies !== this.#copies) return;
    this.#counters.paths.copiesSent += copies.length;
    this.#outbox.multicast(frames, copies);
  }

  unicast(address: Address, frames: readonly Frame[]): void {
    this.#outbox.unicast(address, frames);
  }

  notify(event: CoreEvent): void {
    this.#outbox.notify(event);
  }

  rejoin(): void {
    this.#outbox.rejoin();
  }

  get datagramBytesMax(): number {
    return this.#outbox.datagramBytesMax;
  }

  get sendQueueBytes(): number {
    return this.#outbox.sendQueueBytes;
  }

  get fanOut(): number {
    return this.#copies.length + (this.#mode === "unicast" ? 0 : 1);
  }

  /**
   * Begins or ends the copies to a peer whom this node's multicast does not reach. Only nodes in
   * multicast mode look for missing multicast, so a node in unicast mode asks for copies in return.
   */
  onCopies(peer: Peer, frame: Copies, nowMs: number): void {
    if (this.#mode === "unicast" && frame.leaseMs > 0) {
      this.#counters.paths.copiesAsked += 1;
      this.#outbox.unicast(peer.address, [{ tag: Tag.copies, leaseMs: limits.copiesLeaseMs }]);
    }
    this.#counters.paths.copiesGranted += 1;
    peer.reachability.copiesUntilMs = nowMs + Math.min(frame.leaseMs, limits.copiesLeaseMsMax);
  }

  /** Computes who gets copies, and the size that passes all paths. Call it before sending. */
  tick(peers: PeerTable, nowMs: number): void {
    const all = this.#mode === "unicast";
    const copies: Address[] = [];
    let datagramBytes = Number.POSITIVE_INFINITY;
    for (const { state, reachability, address, path } of peers.all()) {
      if (state !== "up") continue;
      datagramBytes = Math.min(datagramBytes, path.datagramBytes);
      if (all || nowMs < reachability.copiesUntilMs) copies.push(address);
    }
    this.#copies = copies;
    const isAlone = datagramBytes === Number.POSITIVE_INFINITY;
    this.datagramBytes = isAlone ? protocolLimits.datagramBytesUsual : datagramBytes;
  }
}
