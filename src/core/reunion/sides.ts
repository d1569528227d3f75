import type { HistoryFrame, Use } from "../../protocol/frames.ts";
import { limits } from "./limits.ts";

/** The nodes that have shared their state during a split. */
export type Side = Pick<HistoryFrame, "nodes" | "eldest" | "uses">;

/** The periods since the split in which the side's clients have changed anything. */
export function usesOf({ uses }: Pick<Side, "uses">, partedMs: number): Use[] {
  return uses.filter(({ atMs }) => atMs > partedMs + limits.partingSlackMs);
}

/** Whether neither side has changed anything without the other, as when all nodes were off. */
export function wereBothIdle(own: Side, other: Side, partedMs: number): boolean {
  const isUnused = usesOf(own, partedMs).length + usesOf(other, partedMs).length === 0;
  return isUnused && Math.abs(lastUseMs(own) - lastUseMs(other)) <= limits.sameChangeMs;
}

/**
 * Whether a side keeps its old sessions against the other. Both compute the same answer. A side that
 * has slept, or has hardly served, has no logouts to defend. Otherwise the larger side prevails, then
 * the far busier one, then the one with the oldest node.
 */
export function prevails(own: Side, other: Side, partedMs: number): boolean {
  const [ownUses, otherUses] = [usesOf(own, partedMs), usesOf(other, partedMs)];
  const lead =
    clearLead(ownUses.length, otherUses.length) ||
    own.nodes - other.nodes ||
    clearLead(changesOf(ownUses), changesOf(otherUses)) ||
    // The only changes since the split may have been made just as it began.
    (ownUses.length > 0 ? 0 : lastUseMs(own) - lastUseMs(other));
  return lead === 0 ? own.eldest < other.eldest : lead > 0;
}

/** The nodes of a side count slightly differently, so a small lead must not decide. */
function clearLead(own: number, other: number): number {
  return Number(own > other * limits.useFactor) - Number(other > own * limits.useFactor);
}

function changesOf(uses: readonly Use[]): number {
  return uses.reduce((sum, { changes }) => sum + changes, 0);
}

function lastUseMs({ uses }: Side): number {
  return uses.at(-1)?.atMs ?? 0;
}
