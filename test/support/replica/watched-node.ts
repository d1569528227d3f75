import { type Condition, Warnings } from "../../../src/daemon/health/warnings.ts";
import { createLog } from "../../../src/daemon/log/log.ts";
import { limits } from "../limits.ts";
import type { VirtualCluster } from "../virtual-cluster.ts";

/** Looks for warnings on virtual time, as often as a sidecar does, and keeps what the log hears. */
export class WatchedNode {
  readonly #cluster: VirtualCluster;
  readonly #lines: string[] = [];
  readonly #warnings = new Warnings(
    createLog({ level: "info", write: (line) => this.#lines.push(line), now: () => 0 }),
  );

  constructor(cluster: VirtualCluster, condition: Condition) {
    this.#cluster = cluster;
    this.#warnings.watch(condition);
  }

  get texts(): string[] {
    return this.#warnings.look(this.#cluster.nowMs).map(({ text }) => text);
  }

  /** Returns level and event of each line that the log got meanwhile. */
  pass(ms: number): string[] {
    for (let passedMs = 0; passedMs < ms; passedMs += limits.warningsEveryMs) {
      this.#cluster.advance(limits.warningsEveryMs);
      this.#warnings.look(this.#cluster.nowMs);
    }
    return this.#lines.splice(0).map((line) => line.trim().split(" ").slice(1, 3).join(" "));
  }
}
