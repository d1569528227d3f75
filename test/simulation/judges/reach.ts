import { CheckedClient, type ClientShell } from "../workloads/checked-client.ts";
import type { Life, SimNode } from "../world/sim-node.ts";
import { correctNodes } from "./verdict.ts";
import { hold } from "./violation.ts";

export interface ReachShell extends ClientShell {
  readonly nodes: readonly SimNode[];
}

/** Less than the time after which reconciliation begins. */
const reachMsMax = 1_400;

/**
 * In a network at rest each node's writes reach all others by themselves, whatever ways are left
 * between them: reconciliation would bring them as well, but later, so it hides ways that are not
 * there.
 */
export function checkReach(shell: ReachShell, advance: (forMs: number) => void): void {
  const client = new CheckedClient(shell);
  const nodes = correctNodes(shell.nodes);
  const idOf = ({ index }: SimNode) => `last-of-${index}`;
  for (const node of nodes) {
    const lifetime = { idleMs: undefined, absoluteMs: undefined };
    client.create(node, idOf(node), [{ name: "last", value: "write" }], lifetime);
    node.wake();
  }
  const writtenMs = shell.nowMs;
  advance(reachMsMax);
  // A node without room may have had to give it up again.
  const holds = ({ life: { replica, stores } }: { readonly life: Life }, id: string) =>
    replica.store.has(id) ||
    replica.store.hasStub(id) ||
    stores?.evictedSince(id, writtenMs) !== undefined;
  for (const writer of nodes) {
    for (const node of nodes) {
      const fact = () => `${node.label} lacks what ${writer.label} wrote`;
      hold(holds(node, idOf(writer)), "writes-arrive-by-themselves", fact);
    }
  }
}
