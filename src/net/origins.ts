import { lru } from "../base/lru.ts";
import type { Address } from "../core/outbox.ts";
import { parseAddress } from "./address.ts";
import { type ChosenInterface, type Interfaces, isLoopback, linkOf } from "./interface-choice.ts";
import { limits } from "./limits.ts";
import { isInSubnet } from "./subnet.ts";

/**
 * Decides with which hosts a node exchanges datagrams. Linux hands a socket that is bound to the
 * group everything that comes for the group by any interface on which some program of the host has
 * joined. So a node on loopback, which may have no key, would hear the network.
 */
export class Origins {
  /** Whether nothing may leave this machine, and nothing from elsewhere is accepted. */
  readonly #stays: boolean;
  /** Whether multicast passes no router, and so comes from the interface's own network. */
  readonly #isLocal: boolean;
  readonly #link: string;
  readonly #hosts = new Set<string>();
  readonly #networks: string[] = [];
  readonly #otherNetworks: string[] = [];
  /** The answers for addresses that were asked about. */
  readonly #verdicts = lru<string, boolean>(limits.originsKeptMax);

  constructor(chosen: ChosenInterface, interfaces: Interfaces, ttl: number) {
    this.#stays = chosen.loopback || ttl === 0;
    this.#isLocal = ttl <= 1;
    this.#link = linkOf(chosen.name);
    for (const [name, addresses] of Object.entries(interfaces)) {
      for (const { address, cidr, internal } of addresses ?? []) {
        this.#hosts.add(address);
        if (!cidr || cidr.endsWith("/0") || internal) continue;
        const networks = linkOf(name) === this.#link ? this.#networks : this.#otherNetworks;
        networks.push(cidr);
      }
    }
  }

  /** Whether datagrams may be exchanged with a host at all. */
  reaches(address: Address): boolean {
    // Such a node hears all that it reaches, and those answers are kept.
    return !this.#stays || this.hears(address);
  }

  isOfThisHost(address: Address): boolean {
    return this.#isOwn(parseAddress(address).host);
  }

  /** Whether a multicast from this address seems to have come by the chosen interface. */
  hears(address: Address): boolean {
    let verdict = this.#verdicts.get(address);
    if (verdict === undefined) {
      const { host } = parseAddress(address);
      verdict = this.#stays ? this.#isOwn(host) : !this.#isElsewhere(host);
      this.#verdicts.set(address, verdict);
    }
    return verdict;
  }

  #isElsewhere(host: string): boolean {
    if (!this.#isLocal || this.#isOwn(host)) return false;
    const [address = "", link] = host.split("%");
    // Every link has these addresses, and the system says which link it was.
    if (link !== undefined) return link !== this.#link;
    const isIn = (network: string) => isInSubnet(address, network);
    return !this.#networks.some(isIn) && this.#otherNetworks.some(isIn);
  }

  #isOwn(host: string): boolean {
    const [address = ""] = host.split("%");
    return isLoopback(address) || this.#hosts.has(address);
  }
}
