import type { Impairment } from "../options.ts";
import type { Faults } from "./faults.ts";
import type { Network } from "./network.ts";
import type { SimNode } from "./sim-node.ts";

interface Shell {
  readonly nowMs: number;
  readonly nodes: readonly SimNode[];
  readonly network: Network;
  readonly faults: Faults;
  at(atMs: number, run: () => void): void;
}

type Fault = Pick<Impairment, "kind" | "severity">;

function scale({ severity }: Fault, mildest: number, worst: number): number {
  return mildest * (worst / mildest) ** severity;
}

/** How often the node pauses or crashes, or 0. */
function periodMsOf(fault: Fault): number {
  if (fault.kind === "pausing") return scale(fault, 1_000, 4_500);
  return fault.kind === "crashing" ? scale(fault, 4_500, 800) : 0;
}

/** For how long of every 100 ms the node stands still. */
function throttledMsOf(fault: Fault): number {
  return scale(fault, 50, 95);
}

/** The delay of a distant node, one way. */
export function delayMsOf(fault: Fault): number {
  return scale(fault, 15, 300);
}

function lossOf(fault: Fault): number {
  return scale(fault, 0.12, 0.4);
}

/**
 * The time that the manual gives the other nodes: 5 s, 10 s for mild loss or throttling, or 2.5 s from the second
 * pause or crash.
 */
export function settlesMsOf(fault: Fault): number {
  if (fault.kind === "lossy" && lossOf(fault) < 0.2) return 10_000;
  if (fault.kind === "throttled" && throttledMsOf(fault) < 60) return 10_000;
  return Math.max(5_000, periodMsOf(fault) + 2_500);
}

/** Gives one node a fault that lasts until the network is healed. */
export function impair(shell: Shell, node: SimNode, fault: Fault): void {
  const { kind } = fault;
  const { network, faults } = shell;
  const from = (mildest: number, worst: number) => scale(fault, mildest, worst);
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
  if (kind === "throttled") every(100, pause(throttledMsOf(fault)));
  else if (kind === "pausing") every(periodMsOf(fault), pause(from(250, 3_800)));
  else if (kind === "crashing") {
    every(periodMsOf(fault), () => {
      node.crash();
      shell.at(shell.nowMs + from(1_500, 400), () => void (node.running || node.start()));
    });
  } else if (kind === "distant") {
    for (const link of [...inward, ...outward]) network.slow.set(link, delayMsOf(fault));
  } else if (kind === "lossy") {
    for (const link of [...inward, ...outward]) network.lossy.set(link, lossOf(fault));
    // Until the node is found slow, it returns after each loss, and the next may delay a write again.
    faults.changedMs = shell.nowMs + settlesMsOf(fault);
  } else for (const link of kind === "deaf" ? inward : outward) network.blocked.add(link);
}
