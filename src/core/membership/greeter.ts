import { backOffMs } from "../../base/back-off.ts";
import { type Heartbeat, Tag } from "../../protocol/frames.ts";
import type { Counters } from "../counters.ts";
import type { Address, Outbox } from "../outbox.ts";
import { limits } from "./limits.ts";
import type { Peer } from "./peer.ts";
import type { PeerTable } from "./peer-table.ts";
import type { Reachability } from "./reachability.ts";

interface Seed {
  dueMs: number;
  tries: number;
}

/**
 * Announces this node to peers that its multicast may not reach: addresses that `Discovery` finds;
 * peers that are down, which may think the same of this node; and peers that seem not to know this
 * node, because they neither greet nor answer, or keep greeting. Each gets a greeting, a unicast
 * heartbeat that asks for one in return, at growing intervals. A peer that has never proved its
 * address gets none. A peer whose multicast was missing is also called by name in the group, since
 * its address may have changed.
 */
export class Greeter {
  readonly #outbox: Outbox;
  readonly #counters: Counters;
  readonly #heartbeat: () => Heartbeat;
  #seeds = new Map<Address, Seed>();
  #seedsDueMs = Number.POSITIVE_INFINITY;

  /** `heartbeat`: this node's present heartbeat, which asks for an answer. */
  constructor(outbox: Outbox, counters: Counters, heartbeat: () => Heartbeat) {
    this.#outbox = outbox;
    this.#counters = counters;
    this.#heartbeat = heartbeat;
  }

  /** Sets the addresses at which there should be members; new ones are greeted at once. */
  setSeeds(addresses: readonly Address[], nowMs: number): void {
    const seeds = new Map<Address, Seed>();
    for (const address of addresses) {
      if (seeds.size >= limits.seedsMax) break;
      const known = this.#seeds.get(address);
      seeds.set(address, known ?? { dueMs: nowMs, tries: 0 });
    }
    this.#seeds = seeds;
    this.#scheduleSeeds();
  }

  /** Greets all who may not know this node, at once and then at short intervals. */
  hurry(peers: PeerTable, nowMs: number): void {
    for (const seed of this.#seeds.values()) {
      seed.dueMs = nowMs;
      seed.tries = 0;
    }
    this.#scheduleSeeds();
    for (const { reachability } of peers.all()) {
      reachability.greetPauseMs = 0;
      reachability.greetDueMs = nowMs;
    }
  }

  tick(peers: PeerTable, nowMs: number): void {
    this.#greetSeeds(peers, nowMs);
    for (const peer of peers.all()) {
      const { reachability } = peer;
      if (!isUnsure(peer)) {
        reachability.greetPauseMs = 0;
        reachability.greetDueMs = Number.POSITIVE_INFINITY;
        continue;
      }
      if (nowMs >= reachability.greetDueMs) {
        reachability.greeted = true;
        // A peer that is down may now live where it was last heard from.
        for (const address of new Set([peer.address, peer.source])) this.#greet(address);
        // Or elsewhere, and hear this node, whom its multicast does not reach.
        if (peer.state === "down" && reachability.fault !== undefined) {
          this.#outbox.multicast([{ tag: Tag.suspect, boot: peer.boot }]);
        }
      } else if (reachability.greetPauseMs > 0) continue;
      const doubledMs = backOffMs(reachability.greetPauseMs, 1, limits.greetMsMax);
      reachability.greetPauseMs = Math.max(limits.greetMs, doubledMs);
      reachability.greetDueMs = nowMs + reachability.greetPauseMs;
    }
  }

  /**
   * A datagram came by unicast. A heartbeat may be a greeting or the answer to one (see
   * `noteAnswer`). Any other may be a copy for the node that had this address before. A peer that
   * is down may be back without knowing that its multicast does not arrive here, so it is greeted
   * soon.
   */
  heard(peer: Peer, heartbeat: Heartbeat | undefined, nowMs: number): void {
    const { reachability } = peer;
    if (heartbeat !== undefined) noteAnswer(reachability, heartbeat);
    if (peer.state !== "down" || peer.replaced || reachability.greetDueMs <= nowMs + limits.greetMs)
      return;
    reachability.greetPauseMs = limits.greetMs;
    reachability.greetDueMs = nowMs + limits.greetMs;
  }

  dueMs(peers: PeerTable): number {
    let dueMs = this.#seedsDueMs;
    for (const peer of peers.all()) {
      if (isUnsure(peer)) dueMs = Math.min(dueMs, peer.reachability.greetDueMs);
    }
    return dueMs;
  }

  #greetSeeds(peers: PeerTable, nowMs: number): void {
    if (nowMs < this.#seedsDueMs) return;
    for (const [address, seed] of this.#seeds) {
      if (nowMs < seed.dueMs) continue;
      if (!isKnown(peers, address)) this.#greet(address);
      seed.dueMs = nowMs + backOffMs(limits.seedGreetMs, seed.tries++, limits.seedGreetMsMax);
    }
    this.#scheduleSeeds();
  }

  #scheduleSeeds(): void {
    this.#seedsDueMs = Number.POSITIVE_INFINITY;
    for (const { dueMs } of this.#seeds.values()) {
      this.#seedsDueMs = Math.min(this.#seedsDueMs, dueMs);
    }
  }

  #greet(address: Address): void {
    this.#counters.paths.greetings += 1;
    this.#outbox.unicast(address, [this.#heartbeat()]);
  }
}

/**
 * A peer that sends a greeting knows this node. If it sends another, it has missed the answer and
 * may soon forget this node, so it is greeted until it answers.
 */
function noteAnswer(reachability: Reachability, { hello }: Heartbeat): void {
  if (hello) {
    reachability.greetings += 1;
    if (reachability.greetings > 1 && reachability.greetsBack) reachability.greeted = false;
    reachability.greetsBack = reachability.greetings === 1;
  } else if (reachability.greeted) {
    reachability.greetings = 0;
    reachability.greetsBack = true;
  }
}

/** Whether the peer is down or may not know this node. */
function isUnsure({ state, replaced, reachability }: Peer): boolean {
  if (state === "left" || state === "unproven" || replaced) return false;
  return state === "down" || !reachability.greetsBack;
}

function isKnown(peers: PeerTable, address: Address): boolean {
  for (const peer of peers.all()) {
    if (peer.address === address && peer.state === "up") return true;
  }
  return false;
}
