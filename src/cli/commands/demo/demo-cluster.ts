import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Stats } from "../../../daemon/stats/stats.ts";
import { newKeyFile } from "../../../keys/key-file-edit.ts";
import { until } from "./deadline.ts";
import { DemoNode } from "./demo-node.ts";

const stopMs = 3_000;
const joining = { timeoutMs: 60_000, everyMs: 20 };
const replicating = { timeoutMs: 5_000, everyMs: 1 };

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
  untilAll(otherwise: string, holds: (all: readonly Stats[]) => boolean): Promise<void> {
    const obstacle = async () => {
      const all = await Promise.all(this.nodes.map((node) => node.stats()));
      const seen = all.map(({ state, sessions }) => `${state}, ${sessions.count} sessions`);
      return holds(all) ? undefined : `${otherwise}; seen: ${seen.join(" | ")}`;
    };
    return until(obstacle, { ...joining, signal: this.#signal });
  }

  untilAttribute(node: DemoNode, id: string, name: string, value: unknown): Promise<void> {
    const otherwise = `node ${node.name} did not show ${name}=${String(value)}`;
    const obstacle = async () => ((await node.read(id))[name] === value ? undefined : otherwise);
    return until(obstacle, { ...replicating, signal: this.#signal });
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
