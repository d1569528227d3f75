import type { BootId, Run } from "../../protocol/frames.ts";
import { tagOf } from "../../session/stamp.ts";
import type { Address } from "../outbox.ts";
import { limits } from "./limits.ts";
import type { Peer } from "./peer.ts";

/** A member that still ran when this node stopped. A disk of release 0.11.0 has only its name. */
export interface Survivor {
  readonly name: string;
  readonly boot?: BootId;
  readonly address?: Address;
  /** If the member was joining: the tag of the last run that its disk had recorded. */
  readonly formerTag?: number | undefined;
  /** Whether this node has announced its leave, at which the member has recorded its run. */
  readonly sawLeave?: boolean;
}

export function survivorOf({ who, phase, formerRuns }: Peer): Survivor {
  return { ...who, formerTag: phase === "joining" ? formerRuns?.[0]?.tag : undefined };
}

/**
 * Returns the survivors for which none of these peers stands. A peer stands for one survivor at most.
 * `endMs` is the end of this node's last run.
 *
 * Servers from one image have one name, and containers get their addresses in the order in which they
 * start. So a peer is recognised by its disk, which has what this node waits for.
 */
export function missingOf(
  survivors: readonly Survivor[],
  peers: Iterable<Peer>,
  endMs: number,
): Survivor[] {
  const missing = new Set(survivors);
  for (const peer of peers) {
    const found =
      survivors.find((survivor) => continues(peer, survivor, endMs)) ??
      survivors.find((survivor) => isInPlaceOf(peer, survivor, endMs));
    if (found !== undefined) missing.delete(found);
  }
  return [...missing];
}

/**
 * Whether the peer is the survivor's boot, or has its disk. A copy that was made while the survivor
 * ran lacks the last writes, so the disk must have recorded that run until this node stopped. A
 * survivor that has crashed with this node has only its periodic record.
 */
export function continues(
  peer: Peer,
  { boot, formerTag, sawLeave }: Survivor,
  endMs: number,
): boolean {
  if (boot === undefined) return false;
  const sinceMs = endMs - limits.runEndSlackMs - (sawLeave ? 0 : limits.runNotedEveryMs);
  const isItsRun = ({ tag, atMs }: Run) =>
    tag === formerTag || (tag === tagOf(boot) && atMs >= sinceMs);
  return peer.boot === boot || (peer.formerRuns ?? []).some(isItsRun);
}

/**
 * Whether the survivor has restarted with no disk, or with one that is new or has failed. The peer
 * must have both its address and its name, and no older disk of another node.
 */
function isInPlaceOf(peer: Peer, { name, boot, address }: Survivor, endMs: number): boolean {
  if (peer.name !== name) return false;
  if (boot === undefined) return true;
  if (peer.address !== address || peer.formerRuns === undefined) return false;
  const [last] = peer.formerRuns;
  return last === undefined || last.tag === tagOf(boot) || last.atMs > endMs;
}
