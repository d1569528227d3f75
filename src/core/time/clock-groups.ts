import { medianOf } from "../../base/median.ts";
import { limits } from "../../protocol/limits.ts";
import type { PeerClock } from "../membership/peer-clock.ts";

/** A node that takes part in choosing the cluster time. The local node has no `clock`. */
export interface Voter {
  /** How far its time is ahead of ours. */
  readonly aheadMs: number;
  readonly hasJoined: boolean;
  /** The number of records and stubs that it has. */
  readonly records: number;
  /** In a start of all nodes: whether its time and its host's clock are past the last write on any disk. */
  readonly isCredible: boolean;
  readonly clock: PeerClock | undefined;
}

/** Nodes that follow the same time. */
export interface ClockGroup {
  readonly members: readonly Voter[];
  readonly joined: number;
  readonly records: number;
  /** How far the group's median time is ahead of ours. */
  readonly aheadMs: number;
}

/**
 * Groups nodes by their time. All nodes are to adopt the time of the first group. Every node
 * computes the same order, since it depends only on the content of heartbeats.
 */
export function clockGroupsOf(voters: readonly Voter[]): ClockGroup[] {
  const sorted = [...voters].sort((left, right) => left.aheadMs - right.aheadMs);
  const groups: Voter[][] = [];
  let last = Number.NEGATIVE_INFINITY;
  for (const voter of sorted) {
    if (voter.aheadMs > last + limits.timeApartMs) groups.push([]);
    groups.at(-1)?.push(voter);
    last = voter.aheadMs;
  }
  return groups.map(groupOf).sort(compareGroups);
}

function groupOf(members: readonly Voter[]): ClockGroup {
  return {
    members,
    joined: members.filter(({ hasJoined }) => hasJoined).length,
    records: Math.max(...members.map(({ records }) => records)),
    aheadMs: medianOf(members.map(({ aheadMs }) => aheadMs)),
  };
}

/**
 * Orders groups by their number of joined nodes, then of all nodes. A tie in a start of all nodes
 * goes to the earliest credible time, since an expiry cannot be taken back. Any other goes to a group
 * with far more sessions, which would have to be restamped, or else to the later time, since hosts
 * without a hardware clock are behind.
 */
function compareGroups(left: ClockGroup, right: ClockGroup): number {
  const bySize = right.joined - left.joined || right.members.length - left.members.length;
  if (bySize !== 0) return bySize;
  const credible = [left, right].filter(({ members }) => members.some((each) => each.isCredible));
  if (credible.length === 2) return left.aheadMs - right.aheadMs;
  if (credible.length === 1) return credible[0] === left ? -1 : 1;
  if (left.records > 2 * right.records) return -1;
  if (right.records > 2 * left.records) return 1;
  return right.aheadMs - left.aheadMs;
}
