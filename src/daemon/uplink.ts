import { setTimeout as delay } from "node:timers/promises";
import { OperatorError } from "../base/operator-error.ts";
import type { Configuration } from "../configuration/configuration.ts";
import { isIpv4Address } from "../configuration/numeric-address.ts";
import { isIpv6, parseAddress } from "../net/address.ts";
import type { Driver, DriverOptions } from "../net/driver.ts";
import {
  alongRoutes,
  type ChosenInterface,
  chooseInterface,
  type Family,
  followInterface,
  type Interfaces,
  isIpv6Only,
  isLoopback,
  linkAt,
  type Preference,
  preferring,
  type Route,
  routableAddresses,
} from "../net/interface-choice.ts";
import { limits } from "../net/limits.ts";
import { routesTo } from "../net/routes.ts";
import type { Warning } from "./health/warnings.ts";
import { interfaceLister } from "./host-interfaces.ts";
import { guardNetwork } from "./network-guard.ts";

type Gossip = Configuration["gossip"];
type Memory = { readonly preference: Preference | undefined };
type Sockets = Pick<Driver, "transport" | "networkTrouble">;

interface Host {
  interfaces(): Interfaces;
  routesTo: typeof routesTo;
  nowMs(): number;
}

/** Returns the driver's network options, or throws an OperatorError if no interface fits. */
export async function chooseUplink(
  gossip: Gossip,
  memory: Memory,
  host: Host = {
    interfaces: interfaceLister(gossip.interface),
    routesTo,
    nowMs: () => performance.now(),
  },
): Promise<DriverOptions["uplink"]> {
  const choice = new UplinkChoice(gossip, memory, host);
  return {
    ...gossip,
    interface: await choice.first(),
    interfaces: host.interfaces,
    follow: (used, all, isAlone) => choice.next(used, all, isAlone),
  };
}

/**
 * Chooses the interface by the setting, then by the node's memory, and then by the routes to its
 * peers. A platform may publish their names late, so a node asks again until it has met one.
 */
class UplinkChoice {
  readonly #gossip: Gossip;
  readonly #memory: Memory;
  readonly #host: Host;
  /** It is fixed at the start, so that a node which loses its address stays with its peers. */
  readonly #usualFamily: Family;
  #family: Family;
  #routes: readonly Route[] = [];
  #lookDueMs = Number.NEGATIVE_INFINITY;
  #isSettled = false;

  constructor(gossip: Gossip, memory: Memory, host: Host) {
    this.#gossip = gossip;
    this.#memory = memory;
    this.#host = host;
    this.#usualFamily = familyOf(gossip, this.#offered());
    this.#family = this.#usualFamily;
  }

  async first(): Promise<ChosenInterface> {
    const looked = this.#look(this.#offered());
    await Promise.race([looked, delay(limits.routeWaitMs, undefined, { ref: false })]);
    try {
      return this.#choose();
    } catch {
      await looked;
      return this.#choose();
    }
  }

  next(used: ChosenInterface, all: Interfaces, isAlone: boolean): ChosenInterface {
    const offered = this.#offered(all);
    // Names may get their IPv4 addresses last. Nodes that start then use those, so the others follow.
    if (!this.#isSettled && !isAlone && isIpv6(used.address) === (this.#usualFamily === "IPv6")) {
      this.#isSettled = true;
      // The peer overrules routes that were found since the last call.
      this.#family = this.#usualFamily;
      if (linkAt(used.address, this.#routed(offered)) === undefined) this.#routes = [];
    }
    void this.#look(offered);
    const next = followInterface(used, this.#gossip.interface, this.#routed(offered), this.#family);
    // A node without a key must stay on loopback even when its interface changes.
    guardNetwork(this.#gossip, next);
    return next;
  }

  #choose(): ChosenInterface {
    const { interface: setting } = this.#gossip;
    const offered = this.#offered();
    try {
      return chooseInterface(setting, this.#routed(offered), this.#family);
    } catch (error) {
      throw this.#family === "IPv4" && isIpv6Only(setting, offered)
        ? lacksIpv4(this.#gossip)
        : error;
    }
  }

  async #look(offered: Interfaces): Promise<void> {
    const { interface: setting, mode, peers } = this.#gossip;
    if (this.#isSettled || this.#host.nowMs() < this.#lookDueMs) return;
    const own = routableAddresses(setting, offered);
    if (own.length < 2) return;
    this.#lookDueMs = Number.POSITIVE_INFINITY;
    const routes = await this.#host.routesTo(peers);
    this.#lookDueMs = this.#host.nowMs() + limits.routeLookMs;
    if (routes.length === 0 || this.#isSettled) return;
    const needsIpv6 =
      routes.every(({ host }) => isIpv6(host)) &&
      routes.some(({ source = "" }) => own.includes(source));
    this.#routes = routes;
    this.#family = mode === "unicast" && needsIpv6 ? "IPv6" : this.#usualFamily;
  }

  #offered(all: Interfaces = this.#host.interfaces()): Interfaces {
    return this.#gossip.interface === "auto" ? preferring(this.#memory.preference, all) : all;
  }

  #routed(offered: Interfaces): Interfaces {
    const { interface: setting, peers } = this.#gossip;
    return peers.length === 0 ? offered : alongRoutes(this.#routes, setting, offered, this.#family);
  }
}

function lacksIpv4(gossip: Gossip): OperatorError {
  const [conflict, remedy] =
    gossip.mode === "unicast"
      ? ["gossip.peers has IPv4 addresses", "List names or IPv6 addresses in gossip.peers"]
      : [
          `gossip.group ${gossip.group} is IPv4`,
          "Set gossip.group to an IPv6 group such as ff15::5343, or gossip.mode to unicast",
        ];
  const fact = `gossip.interface "${gossip.interface}" has only IPv6, and ${conflict}`;
  return new OperatorError("E_INTERFACE", fact, remedy);
}

/**
 * The address family, unless peers have only IPv6: that of the multicast group, or else of the
 * interface. IPv4 is preferred. It is required if peers are listed by IPv4 address, so that a host
 * whose DHCP lease is late does not start where it can reach nobody.
 */
export function familyOf(
  gossip: Pick<Gossip, "mode" | "group" | "interface" | "peers">,
  interfaces: Interfaces,
): Family {
  if (gossip.mode !== "unicast") return isIpv6(gossip.group) ? "IPv6" : "IPv4";
  if (isIpv6(gossip.interface)) return "IPv6";
  const needsIpv4 = gossip.peers.some((peer) => isIpv4Address(peer.replace(/:\d+$/, "")));
  return !needsIpv4 && isIpv6Only(gossip.interface, interfaces) ? "IPv6" : "IPv4";
}

/** Warns of local network problems that keep this node and its peers apart. */
export function uplinkWarnings(gossip: Gossip, sockets: Sockets): Warning[] {
  const { networkTrouble } = sockets;
  if (networkTrouble !== undefined) {
    const { fact, remedy } = networkTrouble;
    const text = `no peer is reached until the network is back, as ${fact}. ${remedy}`;
    return [{ code: "network_lost", text }];
  }
  return [rangeWarnings, portWarnings, bufferWarnings].flatMap((look) => look(gossip, sockets));
}

function bufferWarnings({ receiveBufferBytes: asked }: Gossip, { transport }: Sockets): Warning[] {
  const granted = transport?.receiveBufferBytes ?? asked;
  if (granted >= asked) return [];
  // The limit of macOS and the BSDs includes the kernel's bookkeeping.
  const setting =
    process.platform === "linux"
      ? `net.core.rmem_max=${asked}`
      : `kern.ipc.maxsockbuf=${2 * asked}`;
  const text =
    `the kernel granted ${granted} of ${asked} bytes of receive buffer, so bursts may be lost; ` +
    `raise it with: sysctl -w ${setting}`;
  return [{ code: "receive_buffer_small", text, isRemark: true }];
}

function rangeWarnings({ ttl }: Gossip, { transport }: Sockets): Warning[] {
  const { host } = parseAddress(transport?.address ?? "");
  if (ttl > 0 || isLoopback(host)) return [];
  const text = "gossip.ttl is 0, so nothing leaves this machine: set it to 1 for a local network";
  return [{ code: "ttl_zero", text }];
}

function portWarnings(gossip: Gossip, { transport }: Sockets): Warning[] {
  const hasPeers = gossip.peers.length > 0;
  if (gossip.mode === "unicast" && !hasPeers) {
    const text =
      "gossip.peers is empty, so this node joins only peers that contact it: list the other nodes there";
    return [{ code: "no_peers_configured", text }];
  }
  const { host, port } = parseAddress(transport?.address ?? "");
  if (port === gossip.port || (isLoopback(host) && !hasPeers)) return [];
  const text =
    `UDP port ${gossip.port} of ${host} is taken, so this node has ${port}: allow that port in ` +
    "firewalls too, and name it in the gossip.peers of others";
  return [{ code: "port_taken", text }];
}
