import type { HistoryFrame } from "../../protocol/frames.ts";
import { limits } from "./limits.ts";

/** The nodes that have shared their state during a split. */
export type Side = Pick<HistoryFrame, "nodes" | "eldest" | "usedMs">;

/** In how many periods since the split the side's clients have changed anything. */
export function usesOf({ usedMs }: Pick<Side, "usedMs">, partedMs: number): number {
  return usedMs.filter((ms) => ms > partedMs + limits.partingSlackMs).length;
}

/**
 * Whether a side keeps its old sessions against the other. Both compute the same answer. A side that
 * has slept, or has hardly served, has no logouts to defend. Otherwise the larger side prevails, then
 * the one that has served for longer, then the one with the oldest node.
 */
export function prevails(own: Side, other: Side, partedMs: number): boolean {
  const [ownUses, otherUses] = [usesOf(own, partedMs), usesOf(other, partedMs)];
  if (ownUses > otherUses * limits.useFactor) return true;
  if (otherUses > ownUses * limits.useFactor) return false;
  // The only changes since the split may have been made just as it began.
  const lastLeadMs = ownUses > 0 ? 0 : (own.usedMs.at(-1) ?? 0) - (other.usedMs.at(-1) ?? 0);
  const lead = own.nodes - other.nodes || ownUses - otherUses || lastLeadMs;
  return lead === 0 ? own.eldest < other.eldest : lead > 0;
}
