import type { Address } from "../outbox.ts";
import { limits } from "./limits.ts";

/**
 * How urgent a greeting is. `member`: a node is or was at the address. `start`: the first greeting to
 * a listed address, while no peer is up that it could delay. `other`: any further greeting.
 */
export type Urgency = "member" | "start" | "other";

interface Held {
  readonly address: Address;
  readonly untilMs: number;
}

/**
 * Limits the greetings that may be waiting in the kernel. Linux keeps a datagram for an absent host
 * until its search for that host fails (ARP, or neighbour discovery). Meanwhile the datagram takes
 * room in the socket's send buffer, and a full buffer stops the datagrams to live peers too. Each
 * search also takes an entry of the neighbour table, which all programs and containers of the host
 * share, and which has 1024 entries by default.
 *
 * Node cannot see which datagrams wait. So each greeting counts until its address is heard from, or
 * until the kernel must have dropped it. Members have a reserve, with one greeting for each address,
 * so that a long list of absent hosts does not keep them waiting.
 */
export class GreetingBudget {
  /** Both lists are in the order of their times. */
  #common: Held[] = [];
  #reserved: Held[] = [];

  /** Counts a greeting, or returns false if it has to wait. */
  take(address: Address, urgency: Urgency, nowMs: number): boolean {
    for (const list of [this.#common, this.#reserved]) {
      while (list[0] !== undefined && list[0].untilMs <= nowMs) list.shift();
    }
    const commonMax = urgency === "start" ? limits.greetingsAtStartMax : limits.greetingsHeldMax;
    const isReserved =
      urgency === "member" &&
      this.#reserved.length < limits.greetingsReservedMax &&
      this.#reserved.every((held) => held.address !== address);
    if (!isReserved && this.#common.length >= commonMax) return false;
    const list = isReserved ? this.#reserved : this.#common;
    list.push({ address, untilMs: nowMs + limits.greetingHeldMs });
    return true;
  }

  /** The host at this address is there. Returns whether that has made room. */
  release(address: Address): boolean {
    const isThere = (held: Held) => held.address === address;
    if (!this.#common.some(isThere) && !this.#reserved.some(isThere)) return false;
    this.#common = this.#common.filter((held) => !isThere(held));
    this.#reserved = this.#reserved.filter((held) => !isThere(held));
    return true;
  }

  /** When to try again after `take` has refused a greeting. */
  get retryMs(): number {
    const never = Number.POSITIVE_INFINITY;
    return Math.min(this.#common[0]?.untilMs ?? never, this.#reserved[0]?.untilMs ?? never);
  }
}
