import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Stats } from "../../../daemon/stats/stats.ts";
import { newKeyFile } from "../../../keys/key-file-edit.ts";
import { until } from "./deadline.ts";
import { DemoNode } from "./demo-node.ts";

const stopMs = 3_000;
const pollEveryMs = 20;

/** Three sidecars with their own cluster name, key, port and directory, so that no other cluster meets them. */
export class DemoCluster {
  readonly directory = mkdtempSync(join(tmpdir(), "sessioncast-demo-"));
  readonly cluster = `demo-${randomBytes(4).toString("hex")}`;
  /** The one port of a multicast group, or for unicast a port for each node. */
  readonly ports: readonly number[];
  readonly nodes: readonly [DemoNode, DemoNode, DemoNode];
  readonly #signal: AbortSignal;

  constructor(ports: readonly number[], signal: AbortSignal) {
    this.ports = ports;
    this.#signal = signal;
    const { cluster, directory } = this;
    const peers = ports.length > 1 ? ports.map((port) => `127.0.0.1:${port}`).join() : undefined;
    const shared = { cluster, key: newKeyFile().text, peers };
    const node = (name: string, port = ports[0] ?? 0) =>
      new DemoNode({ ...shared, node: name, socket: join(directory, `${name}.sock`), port });
    this.nodes = [node("a"), node("b", ports[1]), node("c", ports[2])];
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
        return options.holds(all);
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
