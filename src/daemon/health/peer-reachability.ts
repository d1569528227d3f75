import type { Peer } from "../../core/membership/peer.ts";
import type { PathFault } from "../../core/membership/reachability.ts";
import { limits } from "../../protocol/limits.ts";
import type { Warning } from "./warnings.ts";

/** What an operator should look at when a peer's multicast does not arrive, likeliest first. */
export const pathFaultWords: Readonly<Record<PathFault, string>> = {
  never_any: "no multicast arrives here at all: wrong interface, a firewall, TTL or gossip.mode",
  stopped: "multicast arrived and stopped: IGMP or MLD snooping in a switch without a querier",
  not_this_peer: "only this peer's multicast does not arrive: its gossip.mode, TTL, or routing",
};

/** Describes whether a peer and this node reach each other by multicast or by unicast. */
export function describeReachability({ reachability }: Peer, nowMs: number) {
  return {
    /** Whether the peer's multicast arrives here. If not, this node asks for unicast copies. */
    multicast: reachability.fault === undefined,
    multicastFault:
      reachability.fault === undefined ? undefined : pathFaultWords[reachability.fault],
    /** Whether the peer has asked this node for unicast copies. */
    getsCopies: nowMs < reachability.copiesUntilMs,
  };
}

/** Warns of live peers whose path MTU is too small for datagrams of the usual size. */
export function narrowWarnings(peers: Iterable<Peer>): Warning[] {
  const behind = [...peers].filter(({ state, path }) => state === "up" && path.isNarrow);
  if (behind.length === 0) return [];
  const sizes = behind.map(({ name, path }) => `${name} ${path.datagramBytes}`).join(", ");
  const text =
    `datagrams to all nodes are smaller than ${limits.datagramBytesUsual} bytes, as the path to ` +
    `some drops larger ones: ${sizes}; raise the MTU on the way there`;
  return [{ code: "path_narrow", text, isRemark: true, about: behind.map(({ name }) => name) }];
}

/** Warns of peers whose multicast arrives here, but which do not get this node's multicast. */
export function unheardWarnings(peers: Iterable<Peer>, nowMs: number): Warning[] {
  const deaf = [...peers].filter(({ state, reachability }) => {
    return state === "up" && !reachability.fault && nowMs < reachability.copiesUntilMs;
  });
  if (deaf.length === 0) return [];
  const about = deaf.map(({ name }) => name);
  const text =
    `${about.join(", ")}: using unicast, since this node's multicast does not arrive there: ` +
    "look at the switch, and at firewalls on the way";
  return [{ code: "multicast_unheard", text, about }];
}

/** Makes one warning for each kind of multicast fault, and names the affected peers. */
export function pathWarnings(peers: Iterable<Peer>): Warning[] {
  const names = new Map<PathFault, string[]>();
  for (const { reachability, state, name } of peers) {
    if (reachability.fault === undefined || state !== "up") continue;
    names.getOrInsert(reachability.fault, []).push(name);
  }
  return [...names].map(([fault, about]) => ({
    code: "multicast_lost",
    text: `${about.join(", ")}: using unicast, since ${pathFaultWords[fault]}`,
    about,
  }));
}
