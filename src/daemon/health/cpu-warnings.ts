import type { Replica } from "../../core/replica.ts";
import { limits } from "../limits.ts";
import type { WarningCode } from "./warning-codes.ts";
import type { Warning } from "./warnings.ts";

/** A node that reads its datagrams late gets these warnings even if network and clocks are fine. */
const symptoms: ReadonlySet<WarningCode> = new Set([
  "isolated",
  "members_unreachable",
  "peer_unreached",
  "peer_cut_off",
  "peer_vouched",
  "peer_time_apart",
  "clock_wrong",
  "multicast_lost",
  "multicast_unheard",
  "path_narrow",
]);

/** Warns that this node is short of CPU, and hides the misleading warnings that this causes. */
export class CpuWarnings {
  #sinceMs = 0;
  #lateMs = Number.NEGATIVE_INFINITY;
  /** The time at which each active warning appeared. */
  #firstMs = new Map<WarningCode, number>();

  /** Replaces the warnings that a CPU shortage explains. Otherwise only a long one is reported. */
  look(isLate: boolean, others: readonly Warning[], nowMs: number): readonly Warning[] {
    this.#firstMs = new Map(others.map(({ code }) => [code, this.#firstMs.get(code) ?? nowMs]));
    const wasLate = nowMs < this.#lateMs + limits.growthPauseMs;
    if (isLate && !wasLate) this.#sinceMs = nowMs;
    if (isLate) this.#lateMs = nowMs;
    else if (!wasLate) return others;
    // A CPU shortage comes and goes, so a warning that persists is probably real. But a wrong
    // clock harms nobody meanwhile, and a steady delay looks just like it.
    const isDoubtful = (code: WarningCode) =>
      code === "clock_wrong" || nowMs < (this.#firstMs.get(code) ?? nowMs) + limits.symptomMsMax;
    const rest = others.filter(({ code }) => !(symptoms.has(code) && isDoubtful(code)));
    const isLasting = this.#lateMs >= this.#sinceMs + limits.growthMs;
    if (!isLasting && rest.length === others.length) return others;
    const text =
      "this sidecar is short of CPU, so requests are slow and its peers may look unreachable: " +
      "raise its CPU request, remove its CPU limit, or find what else keeps this host busy";
    return [{ code: "cpu_short", text }, ...rest];
  }
}

export function sizeWarnings({ peers }: Pick<Replica, "peers">): Warning[] {
  const nodes = 1 + [...peers.up()].filter(({ phase }) => phase === "ready").length;
  if (nodes <= limits.clusterNodesMax) return [];
  const text =
    `the cluster has ${nodes} nodes, and at most ${limits.clusterNodesMax} are supported, since each ` +
    "save costs CPU on all of them: run fewer app servers, or split them into several clusters";
  return [{ code: "cluster_too_large", text }];
}
