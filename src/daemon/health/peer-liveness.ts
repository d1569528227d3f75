import type { Peer, PeerState } from "../../core/membership/peer.ts";
import type { Replica } from "../../core/replica.ts";
import type { Warning } from "./warnings.ts";

/** A peer's state as an operator sees it. A peer that is up may be suspected of having failed. */
export type Liveness = PeerState | "suspected" | "vouched";

/** A peer is `vouched` if this node does not hear it, but other nodes do. */
export function livenessOf({ state, suspicion, lastHeardMs }: Peer): Liveness {
  if (state !== "up" || !suspicion.suspected) return state;
  return suspicion.vouchedMs > lastHeardMs ? "vouched" : "suspected";
}

/** Warns of problems with the cluster's membership. */
export function membershipWarnings(replica: Replica, ownName: string): Warning[] {
  const warnings: Warning[] = [];
  if (replica.membership.failureDetector.isolated && replica.discovery.unreachable().length > 0) {
    const text = "no peer is reachable: check this node's own network";
    warnings.push({ code: "isolated", text });
  }
  const up = [...replica.peers.all()].filter(({ state }) => state === "up");
  // A node that has crashed and is back at another address is up twice, until its silence is noticed.
  const isFormer = ({ name, lastHeardMs }: Peer) =>
    up.some((peer) => peer.name === name && peer.enteredMs > lastHeardMs);
  const names = [ownName, ...up.filter((peer) => !isFormer(peer)).map(({ name }) => name)];
  const taken = new Set(names.filter((name, index) => names.indexOf(name) < index));
  for (const name of taken) {
    const addresses = up.filter((peer) => peer.name === name).map(({ address }) => address);
    const where = name === ownName ? [...addresses, "this node"] : addresses;
    const text = `several nodes are named ${name}: ${where.join(", ")}; give each its own name`;
    warnings.push({ code: "name_taken", text, about: [name] });
  }
  return [...warnings, ...retentionWarnings(replica, up)];
}

function retentionWarnings({ ownRetentionMs }: Replica, up: readonly Peer[]): Warning[] {
  const others = up.filter((peer) => peer.tombstoneRetentionMs !== ownRetentionMs);
  if (others.length === 0) return [];
  const theirs = others.map((peer) => `${peer.tombstoneRetentionMs} on ${peer.name}`).join(", ");
  const text =
    `sessions.tombstoneRetentionMs is ${ownRetentionMs} here and ${theirs}: ` +
    "the longest applies; use the same value on all nodes";
  return [{ code: "retention_differs", text, about: others.map(({ name }) => name) }];
}

/** Returns the distinct names. A node that has restarted has several entries among the peers. */
export function namesOf(peers: readonly Peer[]): string[] {
  return [...new Set(peers.map(({ name }) => name))];
}
