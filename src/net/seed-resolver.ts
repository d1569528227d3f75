import { lookup } from "node:dns/promises";
import type { Address } from "../core/outbox.ts";
import { canonicalHost, formatAddress, isIpv6, parseAddress, readHostPort } from "./address.ts";
import { type Family, isLoopback } from "./interface-choice.ts";

export interface SeedResolverOptions {
  readonly portDefault: number;
  /** Returns all addresses of a name; rejects if there are none. */
  readonly lookup: (name: string, family: Family) => Promise<readonly string[]>;
  /** Called once for each name that fails, until it has been resolved again. */
  readonly onFailure: (peer: string, reason: string) => void;
}

/** Resolves configured peers to addresses. The core says when; see `Seeds`. */
export class SeedResolver {
  readonly counters = { failures: 0 };
  readonly #options: SeedResolverOptions;
  readonly #failing = new Set<string>();

  constructor(options: SeedResolverOptions) {
    this.#options = options;
  }

  /**
   * Returns the addresses of a peer, or undefined if the lookup fails. This node's own address is
   * omitted, since one list may serve all nodes.
   */
  async resolve(peer: string, own: Address): Promise<Address[] | undefined> {
    try {
      const addresses = await this.#addressesOf(peer, own);
      this.#failing.delete(peer);
      return addresses.filter((address) => address !== own).sort();
    } catch (error) {
      this.counters.failures += 1;
      const reason = error instanceof Error ? error.message : String(error);
      if (!this.#failing.has(peer)) this.#options.onFailure(peer, reason);
      this.#failing.add(peer);
      return undefined;
    }
  }

  async #addressesOf(peer: string, own: Address): Promise<Address[]> {
    const { portDefault } = this.#options;
    const self = parseAddress(own);
    const family = isIpv6(self.host) ? "IPv6" : "IPv4";
    const { host, port } = readHostPort(peer, portDefault) ?? { host: peer, port: portDefault };
    const literal = isIpv6(host) ? "IPv6" : /^[\d.]+$/.test(host) ? "IPv4" : undefined;
    if (literal === family) return [formatAddress(canonicalHost(host), port)];
    if (literal !== undefined) throw new Error(`it is ${literal}, and the interface is ${family}`);
    const hosts = await this.#options.lookup(host, family);
    // Debian and Ubuntu resolve a host's own name to 127.0.1.1, where this node does not listen.
    const isOwn = (found: string) =>
      isLoopback(found) && !isLoopback(self.host) && port === self.port;
    return hosts.map((found) => (isOwn(found) ? own : formatAddress(found, port)));
  }
}

/** Resolves names as the system does, /etc/hosts included. */
export async function systemLookup(name: string, family: Family): Promise<readonly string[]> {
  const found = await lookup(name, { all: true, family: family === "IPv4" ? 4 : 6 });
  return found.map(({ address }) => address);
}
