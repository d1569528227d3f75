import type { Faults } from "./faults.ts";
import type { Network } from "./network.ts";
import type { Impairment } from "./options.ts";
import type { SimNode } from "./sim-node.ts";

interface Shell {
  readonly nowMs: number;
  readonly nodes: readonly SimNode[];
  readonly network: Network;
  readonly faults: Faults;
  at(atMs: number, run: () => void): void;
}

/** Gives one node a fault that lasts until the network is healed. */
export function impair(
  shell: Shell,
  node: SimNode,
  { kind, severity }: Pick<Impairment, "kind" | "severity">,
): void {
  const { network, faults } = shell;
  const from = (least: number, most: number) => least * (most / least) ** severity;
  const others = shell.nodes.filter((other) => other !== node);
  const inward = others.map(({ index }) => network.linkOf(index, node.index));
  const outward = others.map(({ index }) => network.linkOf(node.index, index));
  const every = (periodMs: number, act: () => void) => {
    if (network.healed) return;
    faults.changedMs = shell.nowMs;
    faults.lose(node);
    act();
    shell.at(shell.nowMs + periodMs, () => every(periodMs, act));
  };
  const pause = (ms: number) => () => node.inbox.pause(shell.nowMs + ms);
  faults.changedMs = shell.nowMs;
  if (kind === "throttled") every(100, pause(from(50, 95)));
  else if (kind === "pausing") every(from(1_000, 4_500), pause(from(250, 3_800)));
  else if (kind === "crashing") {
    every(from(4_500, 800), () => {
      node.crash();
      shell.at(shell.nowMs + from(1_500, 400), () => void (node.running || node.start()));
    });
  } else if (kind === "distant") {
    for (const link of [...inward, ...outward]) network.slow.set(link, from(15, 300));
  } else if (kind === "lossy") {
    for (const link of [...inward, ...outward]) network.lossy.set(link, from(0.15, 0.5));
  } else for (const link of kind === "deaf" ? inward : outward) network.blocked.add(link);
}
