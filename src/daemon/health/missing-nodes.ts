import type { NetworkInterfaceInfo } from "node:os";
import type { Configuration } from "../../configuration/configuration.ts";
import { limits } from "../../core/membership/limits.ts";
import type { Peer } from "../../core/membership/peer.ts";
import { parseAddress } from "../../net/address.ts";
import { type Interfaces, isLoopback } from "../../net/interface-choice.ts";
import { namesOf } from "./peer-liveness.ts";
import type { Warning } from "./warnings.ts";

/** This node's view of itself and its peers. */
export interface Surroundings {
  readonly gossip: Pick<Configuration["gossip"], "nodesExpected" | "peers">;
  readonly peers: Iterable<Peer>;
  /** The address of this node's own socket. */
  readonly address: string;
  readonly interfaces: () => Interfaces;
}

/**
 * Warns of missing nodes, after a grace period that allows for a restart. A node that has met no
 * peer may be on the wrong interface, which no other check shows.
 */
export class MissingNodes {
  #sinceMs = Number.POSITIVE_INFINITY;

  look({ gossip, peers, address, interfaces }: Surroundings, nowMs: number): Warning[] {
    const known = [...peers].filter(({ wasUp }) => wasUp);
    const present = known.filter(({ state }) => state === "up");
    const absent = known.filter(({ state, replaced }) => state !== "up" && !replaced);
    const { nodesExpected } = gossip;
    const isAlone = known.length === 0;
    // Without `gossip.nodesExpected`, only a node that has met no peer counts too few nodes.
    const isShort = present.length + 1 < (nodesExpected || (isAlone ? 2 : 1));
    this.#sinceMs = isShort ? Math.min(this.#sinceMs, nowMs) : Number.POSITIVE_INFINITY;
    const isLong = nowMs >= this.#sinceMs + limits.nodeMissingMs;
    const warnings: Warning[] = [];
    if (nodesExpected === 0) {
      const dead = absent.filter((peer) => isDead(peer, present, nowMs));
      if (dead.length > 0) warnings.push(deadWarning(namesOf(dead)));
    } else if (isLong) {
      warnings.push(missingWarning(nodesExpected, present.length + 1, namesOf(absent)));
    }
    if (!isLong || !isAlone) return warnings;
    const text = interfaceFault(gossip, parseAddress(address).host, interfaces());
    return text === undefined ? warnings : [...warnings, { code: "interface_wrong", text }];
  }
}

/** Whether the peer fell silent without leaving, and no other node has replaced it. */
function isDead({ state, lastHeardMs }: Peer, present: readonly Peer[], nowMs: number): boolean {
  const isLong = state === "down" && nowMs >= lastHeardMs + limits.nodeMissingMs;
  return isLong && !present.some(({ enteredMs }) => enteredMs > lastHeardMs);
}

function deadWarning(about: readonly string[]): Warning {
  const text =
    `${about.join(", ")}: not responding, and no other node has replaced it: start it, or ` +
    "set gossip.nodesExpected to the intended number of nodes";
  return { code: "nodes_missing", text, about };
}

function missingWarning(expected: number, nodes: number, about: readonly string[]): Warning {
  const whose = about.length === 0 ? "the others" : about.join(", ");
  const text = `${nodes} of ${expected} nodes are up: start ${whose}, or change gossip.nodesExpected`;
  return { code: "nodes_missing", text, about };
}

/** Matches the interface names of container engines, virtual machines and VPNs. */
const virtualInterface =
  /^(?:docker|br-|veth|cni|cali|flannel|podman|lxc|virbr|vmnet|vboxnet|tun|tap|wg|utun)/;

/** Says why this interface may not reach any peer, or returns undefined if it looks right. */
function interfaceFault(
  { nodesExpected, peers }: Surroundings["gossip"],
  host: string,
  interfaces: Interfaces,
): string | undefined {
  const all = Object.entries(interfaces);
  const has = (info: NetworkInterfaceInfo) => info.address === host.replace(/%.*/, "");
  const used = all.find(([, infos]) => infos?.some(has))?.[0] ?? "";
  const physical = all.filter(([name, infos]) => {
    return !virtualInterface.test(name) && infos?.some(({ internal }) => !internal);
  });
  const names = physical.map(([name]) => name).join(" or ");
  const remedy = names === "" ? "" : `: start it with --interface ${names}`;
  if (isLoopback(host)) {
    const isElsewhere = peers.some((peer) => !/^(?:localhost|127\.|\[?::1)/.test(peer));
    if (nodesExpected < 2 && !isElsewhere) return undefined;
    return `this node is on loopback, where no other host can reach it${remedy}`;
  }
  if (!virtualInterface.test(used) || names === "") return undefined;
  return (
    `no other node is found from ${used}, which looks like a network of containers or a ` +
    `VPN${remedy}`
  );
}
