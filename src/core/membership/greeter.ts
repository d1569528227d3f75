import { backOffMs } from "../../base/back-off.ts";
import { type Heartbeat, Tag } from "../../protocol/frames.ts";
import type { Address } from "../outbox.ts";
import { GreetingBudget, type Urgency } from "./greeting-budget.ts";
import { limits } from "./limits.ts";
import type { Peer } from "./peer.ts";
import type { Reachability } from "./reachability.ts";
import type { Uses } from "./uses.ts";

interface Seed {
  readonly address: Address;
  dueMs: number;
  tries: number;
}

type Parts = Uses<"peers" | "outbox" | "counters" | "heartbeat">;

/**
 * Announces this node to peers that its multicast may not reach: addresses that `Discovery` finds;
 * peers that are down, which may think the same of this node; and peers that seem not to know this
 * node, because they neither greet nor answer, or keep greeting. Each gets a greeting, a unicast
 * heartbeat that asks for one in return, at growing intervals. A peer that has never proved its
 * address gets none. A peer whose multicast was missing is also called by name in the group, since
 * its address may have changed. Greetings to hosts that may be absent wait for the `GreetingBudget`.
 */
export class Greeter {
  readonly #parts: Parts;
  readonly #budget = new GreetingBudget();
  #seeds = new Map<Address, Seed>();
  #rumoured: ReadonlySet<Address> = new Set();
  #seedsDueMs = Number.POSITIVE_INFINITY;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Sets the configured addresses, and those at which peers reach members. New ones are due at once. */
  setSeeds(listed: Iterable<Address>, nowMs: number, rumoured: readonly Address[] = []): void {
    this.#rumoured = new Set(rumoured);
    const seeds = new Map<Address, Seed>();
    for (const address of [...rumoured, ...listed]) {
      if (seeds.size >= limits.seedsMax) break;
      const known = this.#seeds.get(address);
      seeds.set(address, known ?? { address, dueMs: nowMs, tries: 0 });
    }
    this.#seeds = seeds;
    this.#scheduleSeeds();
  }

  /** Greets all who may not know this node, at once and then at short intervals. */
  hurry(nowMs: number): void {
    for (const seed of this.#seeds.values()) {
      seed.dueMs = nowMs;
      seed.tries = 0;
    }
    this.#scheduleSeeds();
    for (const { reachability } of this.#parts.peers.all()) {
      reachability.greetPauseMs = 0;
      reachability.greetDueMs = nowMs;
    }
  }

  tick(nowMs: number): void {
    this.#greetPeers(nowMs);
    this.#greetSeeds(nowMs);
  }

  #greetPeers(nowMs: number): void {
    for (const peer of this.#parts.peers.all()) {
      const { reachability } = peer;
      if (!isUnsure(peer)) {
        reachability.greetPauseMs = 0;
        reachability.greetDueMs = Number.POSITIVE_INFINITY;
        continue;
      }
      if (nowMs >= reachability.greetDueMs) {
        if (peer.state === "up") this.greet(peer.address);
        else if (!this.#greetDown(peer, nowMs)) {
          reachability.greetPauseMs ||= limits.greetMs;
          reachability.greetDueMs = this.retryMs;
          continue;
        }
        reachability.greeted = true;
        // The peer may have moved and still hear the group, although its own multicast is lost.
        if (peer.state === "down" && reachability.fault !== undefined) {
          this.#parts.outbox.multicast([{ tag: Tag.suspect, boot: peer.boot }]);
        }
      } else if (reachability.greetPauseMs > 0) continue;
      const doubledMs = backOffMs(reachability.greetPauseMs, 1, limits.greetMsMax);
      reachability.greetPauseMs = Math.max(limits.greetMs, doubledMs);
      reachability.greetDueMs = nowMs + reachability.greetPauseMs;
    }
  }

  /** A peer that is down may now live where it was last heard from. Returns whether it was greeted. */
  #greetDown(peer: Peer, nowMs: number): boolean {
    const addresses = [...new Set([peer.address, peer.source])];
    return addresses.filter((address) => this.tryGreet(address, "member", nowMs)).length > 0;
  }

  /**
   * Handles a unicast datagram. Only a heartbeat shows that the peer knows this node: anything else
   * may be a copy meant for the previous holder of this address. A peer that is down may be back
   * without knowing that its multicast is lost or that it has slept, so it is greeted at once.
   */
  heard(peer: Peer, heartbeat: Heartbeat | undefined, nowMs: number): void {
    const { reachability } = peer;
    if (heartbeat !== undefined) {
      noteAnswer(reachability, heartbeat);
      if (this.#budget.release(peer.source)) this.#scheduleSeeds();
    }
    if (peer.state !== "down" || peer.replaced) return;
    const greetedMs = reachability.greetDueMs - reachability.greetPauseMs;
    reachability.greetPauseMs = limits.greetMs;
    reachability.greetDueMs = Math.min(greetedMs, nowMs) + limits.greetMs;
  }

  get dueMs(): number {
    let dueMs = this.#seedsDueMs;
    for (const peer of this.#parts.peers.all()) {
      if (isUnsure(peer)) dueMs = Math.min(dueMs, peer.reachability.greetDueMs);
    }
    return dueMs;
  }

  /** Members come first, then new addresses, then those that have waited longest. */
  #greetSeeds(nowMs: number): void {
    if (nowMs < this.#seedsDueMs) return;
    const met = [...this.#parts.peers.all()].filter(({ wasUp }) => wasUp);
    const former = new Set(met.map(({ address }) => address));
    const up = new Set([...this.#parts.peers.up()].map(({ address }) => address));
    const urgencyOf = ({ address, tries }: Seed): Urgency => {
      if (this.#rumoured.has(address) || former.has(address)) return "member";
      return tries === 0 && up.size === 0 ? "start" : "other";
    };
    const rankOf = ({ address, tries }: Seed) =>
      this.#rumoured.has(address) ? 0 : tries === 0 ? 1 : 2;
    const due = [...this.#seeds.values()].filter(({ dueMs }) => nowMs >= dueMs);
    due.sort((left, right) => rankOf(left) - rankOf(right) || left.dueMs - right.dueMs);
    for (const seed of due) {
      if (!up.has(seed.address) && !this.tryGreet(seed.address, urgencyOf(seed), nowMs)) continue;
      seed.dueMs = nowMs + backOffMs(limits.seedGreetMs, seed.tries++, limits.seedGreetMsMax);
    }
    this.#scheduleSeeds(nowMs);
  }

  /** A seed that is due by `triedMs` has found no room in the budget, and waits for that. */
  #scheduleSeeds(triedMs = Number.NEGATIVE_INFINITY): void {
    this.#seedsDueMs = Number.POSITIVE_INFINITY;
    for (const { dueMs } of this.#seeds.values()) {
      this.#seedsDueMs = Math.min(this.#seedsDueMs, dueMs > triedMs ? dueMs : this.retryMs);
    }
  }

  /** Greets a host that may be absent, or returns false if that has to wait until `retryMs`. */
  tryGreet(address: Address, urgency: Urgency, nowMs: number): boolean {
    const hasRoom = this.#budget.take(address, urgency, nowMs);
    if (hasRoom) this.greet(address);
    return hasRoom;
  }

  get retryMs(): number {
    return this.#budget.retryMs;
  }

  /** Greets a peer that is up. */
  greet(address: Address): void {
    this.#parts.counters.paths.greetings += 1;
    this.#parts.outbox.unicast(address, [this.#parts.heartbeat(true)]);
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
