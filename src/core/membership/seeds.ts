import type { Address } from "../outbox.ts";
import { limits } from "./limits.ts";

interface Lookup {
  /** The last answer. A lookup that fails does not change it. */
  addresses: readonly Address[];
  isResolved: boolean;
  isRunning: boolean;
  startedMs: number;
}

/**
 * The configured peers and the addresses that they resolve to. DNS lookups run outside the core,
 * one for each name, so a lookup that hangs or fails does not block the others.
 */
export class Seeds {
  readonly #lookups = new Map<string, Lookup>();
  #listed = new Map<Address, number>();
  readonly #own = new Set<Address>();

  constructor(names: readonly string[]) {
    const startedMs = Number.NEGATIVE_INFINITY;
    for (const name of names) {
      this.#lookups.set(name, { addresses: [], isResolved: false, isRunning: false, startedMs });
    }
  }

  get areConfigured(): boolean {
    return this.#lookups.size > 0;
  }

  /** The addresses of all names, each with the time since which it has been listed. */
  get listed(): ReadonlyMap<Address, number> {
    return this.#listed;
  }

  /**
   * A greeting to this address has come back, as through a published port. The address stays listed
   * and is still greeted, since a balancer there may lead to another node next time.
   */
  noteOwn(address: Address): void {
    if (this.#listed.has(address)) this.#own.add(address);
  }

  get own(): ReadonlySet<Address> {
    return this.#own;
  }

  /** The names whose last lookup failed, or whose first one has not ended. */
  get unresolved(): string[] {
    return [...this.#lookups].flatMap(([name, { isResolved }]) => (isResolved ? [] : [name]));
  }

  /** Returns the names to look up now. None of them is returned again before its `answer`. */
  takeDue(intervalMs: number, nowMs: number): string[] {
    const due: string[] = [];
    for (const [name, lookup] of this.#lookups) {
      if (lookup.isRunning || nowMs < lookup.startedMs + intervalMs) continue;
      lookup.isRunning = true;
      lookup.startedMs = nowMs;
      due.push(name);
    }
    return due;
  }

  /** Takes the addresses of a name, or undefined after a failure. Returns whether they are new. */
  answer(name: string, addresses: readonly Address[] | undefined, nowMs: number): boolean {
    const lookup = this.#lookups.get(name);
    if (lookup === undefined) return false;
    lookup.isRunning = false;
    lookup.isResolved = addresses !== undefined;
    if (addresses === undefined || addresses.join() === lookup.addresses.join()) return false;
    lookup.addresses = addresses;
    const all = new Set([...this.#lookups.values()].flatMap((each) => each.addresses));
    const kept = [...all].slice(0, limits.seedsMax);
    this.#listed = new Map(kept.map((address) => [address, this.#listed.get(address) ?? nowMs]));
    for (const address of this.#own) if (!this.#listed.has(address)) this.#own.delete(address);
    return true;
  }
}
