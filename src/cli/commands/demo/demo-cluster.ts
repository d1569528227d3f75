import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Stats } from "../../../daemon/stats/stats.ts";
import { until } from "./deadline.ts";
import { DemoNode } from "./demo-node.ts";

const stopMs = 3_000;
const pollEveryMs = 20;

/** Three sidecars with their own cluster name, port and directory, so that no other cluster meets them. */
export class DemoCluster {
  readonly directory = mkdtempSync(join(tmpdir(), "sessioncast-demo-"));
  readonly cluster = `demo-${randomBytes(4).toString("hex")}`;
  readonly port: number;
  readonly nodes: readonly [DemoNode, DemoNode, DemoNode];
  readonly #signal: AbortSignal;

  constructor(port: number, signal: AbortSignal) {
    this.port = port;
    this.#signal = signal;
    const { cluster, directory } = this;
    const node = (name: string) =>
      new DemoNode({ node: name, cluster, socket: join(directory, `${name}.sock`), port });
    this.nodes = [node("a"), node("b"), node("c")];
  }

  /** Waits until `holds` accepts the stats of all nodes. Fails at once if a node has exited. */
  async untilAll(options: {
    readonly deadlineMs: number;
    readonly what: string;
    holds(all: readonly Stats[]): boolean;
  }): Promise<void> {
    let seen = "nothing yet";
    await until({
      deadlineMs: options.deadlineMs,
      everyMs: pollEveryMs,
      signal: this.#signal,
      describe: () => `${options.what}; seen: ${seen}`,
      check: async () => {
        const all = await Promise.all(this.nodes.map((node) => node.stats()));
        seen = all.map(({ state, sessions }) => `${state}, ${sessions.count} sessions`).join(" | ");
        return options.holds(all) || undefined;
      },
    });
  }

  /** Stops all nodes and removes their directory. It may be called twice. */
  async close(): Promise<readonly (number | string)[]> {
    const endings = await Promise.all(this.nodes.map((node) => node.stop("SIGTERM", stopMs)));
    this.removeNow();
    return endings;
  }

  /** Cleans up synchronously, for use in an exit handler. */
  removeNow(): void {
    for (const node of this.nodes) node.killNow();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
