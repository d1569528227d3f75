import type { Peer } from "../../core/membership/peer.ts";
import { isCutOff, isSlow, linkTo } from "../../core/peer-view.ts";
import type { Replica } from "../../core/replica.ts";
import { namesOf } from "./peer-liveness.ts";
import type { Warning } from "./warnings.ts";

const remedy = "look at its CPU limit, its restarts and its network";

/**
 * Warns of nodes that writes no longer wait for, including this node. `isHarmful`: requests on this
 * node keep failing, or waiting for long.
 */
export function latencyWarnings(
  node: Pick<Replica, "boot" | "peers" | "slowPeers">,
  isHarmful = false,
): Warning[] {
  const { reports } = node.slowPeers;
  const warnings: Warning[] = [];
  const peers = [...node.peers.all()];
  if (reports.isAgreed("slow", node.boot)) {
    const text = `this node is far slower than the others, so they do not wait for it: ${remedy}`;
    warnings.push({ code: "node_slow", text, isHarmful });
  }
  const slow = peers.filter(
    (peer) => (isSlow(peer) && !isCutOff(peer)) || reports.isAgreed("slow", peer.boot),
  );
  if (slow.length > 0) {
    const text = `writes do not wait for ${slow.map(withTime).join(", ")}, far slower than the other nodes: ${remedy}`;
    warnings.push({ code: "peer_slow", text, about: namesOf(slow) });
  }
  const about = namesOf(peers.filter((peer) => isCutOff(peer)));
  if (about.length > 0) {
    const isOwnFault = about.length > 1 && 2 * about.length > [...node.peers.up()].length;
    const place = isOwnFault ? "of this node" : "on the way";
    const text = `datagrams do not pass both ways between this node and ${about.join(", ")}: look at the firewall ${place}`;
    warnings.push({ code: "peer_cut_off", text, about });
  }
  return warnings;
}

function withTime(peer: Peer): string {
  const { name } = peer;
  const { confirmMs } = linkTo(peer);
  return confirmMs === undefined ? name : `${name} (confirms in ${Math.ceil(confirmMs)} ms)`;
}
