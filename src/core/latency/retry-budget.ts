import type { Counters } from "../counters.ts";
import { limits } from "./limits.ts";
import type { LocalHealth } from "./local-health.ts";

/**
 * Limits what a node sends because something is late: probes, reminders, echoes, pings, NAKs and all
 * other retries. Without a limit, lateness causes work that causes more lateness, and a cluster that
 * is short of CPU never recovers (a metastable failure, Bronson et al. 2021).
 *
 * It is a token bucket for the whole node. As with Finagle's retry budget, it fills at a fixed rate
 * and with a share of the node's useful traffic, neither of which grows with the number of peers. It
 * fills more slowly while the node is late itself.
 *
 * Nothing is dropped. A part sends what is due, and is told how long its next retry has to wait. So
 * all peers get their turn, and timers become rarer together with the datagrams.
 */
export class RetryBudget {
  readonly #health: LocalHealth;
  readonly #counters: Counters["consistency"];
  /** When the bucket will be full again, as in the generic cell rate algorithm. */
  #fullMs = Number.NEGATIVE_INFINITY;

  constructor(health: LocalHealth, counters: Counters) {
    this.#health = health;
    this.#counters = counters.consistency;
  }

  /** A datagram with writes was sent or received. */
  earn(): void {
    this.#fullMs -= limits.retriesPerDatagram * tokenMs();
  }

  /** Takes tokens for datagrams that are sent now. Returns the earliest time for the next retry. */
  spend(datagrams: number, nowMs: number): number {
    const costMs = datagrams * tokenMs() * (this.#health.isLate(nowMs) ? limits.lateSlowdown : 1);
    const burstMs = limits.retryBurst * tokenMs();
    const latestMs = nowMs + burstMs + limits.retryWaitMsMax;
    this.#fullMs = Math.min(Math.max(this.#fullMs, nowMs) + costMs, latestMs);
    const readyMs = this.#fullMs - burstMs;
    this.#counters.retries += datagrams;
    if (readyMs > nowMs) this.#counters.retriesDelayed += 1;
    return readyMs;
  }

  /** The same for what merely measures or reminds. It leaves half of the bucket to the rest. */
  spendSpare(datagrams: number, nowMs: number): number {
    const readyMs = this.spend(datagrams, nowMs) + (limits.retryBurst / 2) * tokenMs();
    return Math.min(readyMs, nowMs + limits.retryWaitMsMax);
  }
}

function tokenMs(): number {
  return 1_000 / limits.retriesPerSecond;
}
