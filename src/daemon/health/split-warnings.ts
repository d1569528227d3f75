import type { LongSplit } from "../../core/outbox.ts";
import { limits } from "../limits.ts";
import type { Warning } from "./warnings.ts";

/** Says for a while what a split has cost that outlasted the retention of tombstones. */
export function splitWarnings(split: LongSplit | undefined, nowMs: number): Warning[] {
  if (split === undefined || nowMs >= split.atMs + limits.longSplitWarningMs) return [];
  const { other: peer, apartMs, ended, wasUsed } = split;
  const fact =
    `this node and ${peer} were apart for ${lengthOf(apartMs)}, longer than logouts are ` +
    "remembered (sessions.tombstoneRetentionMs). ";
  const outcome =
    ended === undefined
      ? `This side has kept its sessions, and that of ${peer} has ended its older ones that are gone here`
      : `That side has kept its sessions, and this node has ended ${ended} older ones that are gone there`;
  const where = ended === undefined ? `on the side of ${peer}` : "on this side";
  const remedy = wasUsed ? `. Early logouts ${where} may be undone: repeat those that matter` : "";
  const isRemark = !wasUsed && !ended;
  return [{ code: "long_split", text: fact + outcome + remedy, about: [peer], isRemark }];
}

function lengthOf(ms: number): string {
  return ms < 7_200_000 ? `${Math.round(ms / 1_000)} s` : `${Math.round(ms / 3_600_000)} hours`;
}
