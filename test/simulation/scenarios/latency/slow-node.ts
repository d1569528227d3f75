import type { Prng } from "../../../../src/base/prng.ts";
import { hold } from "../../judges/violation.ts";
import { type Impairment, impairedFromMs } from "../../options.ts";
import type { Simulation } from "../../simulation.ts";
import { exponential, oneOf, prngFor } from "../../world/chance.ts";
import { delayMsOf, impair, settlesMsOf } from "../../world/impair.ts";
import { Request } from "../../world/request.ts";
import type { SimNode } from "../../world/sim-node.ts";

const kinds = ["read", "save", "lock"] as const;
type Latencies = Record<(typeof kinds)[number], number[]>;

/** The first coordinator is cautious for some seconds, which would flatter the comparison. */
const healthyFromMs = 7_500;
const samplesMin = 15;

/**
 * Impairs one node, and times requests on the others before and after. Once they have had the time
 * that the manual gives them, their p95 is at most twice what it was, their reads are local, and
 * none of their requests fails. The apps of the run check meanwhile that all nodes are one store.
 */
export class SlowNode {
  readonly #shell: Simulation;
  readonly #impairment: Impairment;
  readonly #prng: Prng;
  readonly #before: Latencies = { read: [], save: [], lock: [] };
  readonly #after: Latencies = { read: [], save: [], lock: [] };
  #healthy: readonly SimNode[] = [];
  #requests = 0;

  constructor(shell: Simulation, impairment: Impairment) {
    this.#shell = shell;
    this.#impairment = impairment;
    this.#prng = prngFor(shell.options.seed, "slow node");
    shell.at(healthyFromMs, () => this.#begin());
  }

  check(): void {
    for (const kind of kinds.filter((each) => each !== "lock" || !this.#wasTableFull())) {
      const [before, after] = [this.#before[kind], this.#after[kind]];
      const isEnough = Math.min(before.length, after.length) >= samplesMin;
      hold(isEnough, "something-is-judged", () => `${before.length} and ${after.length} ${kind}s`);
      const fact = () => `the p95 of a ${kind} rises from ${p95(before)} to ${p95(after)} ms`;
      hold(p95(after) <= 2 * p95(before), "the-slow-node-pays", fact);
    }
  }

  /** The slow node's requests can fill a lease table that the seed has made tiny. */
  #wasTableFull(): boolean {
    return this.#shell.nodes.some(({ life }) => life?.replica.counters.leases.tableFull);
  }

  #begin(): void {
    const { nodes } = this.#shell;
    const { isCoordinator } = this.#impairment;
    const coordinates = ({ life }: SimNode) => life?.replica.leases.coordinator === life?.boot;
    const slow = nodes.find((node) => coordinates(node) === isCoordinator) as SimNode;
    this.#healthy = nodes.filter((node) => node !== slow);
    this.#shell.at(impairedFromMs, () => impair(this.#shell, slow, this.#impairment));
    this.#next();
  }

  /** The manual allows 7 s in which the writes of a deaf node are asked of the others. */
  #mayAskHealthy(sentMs: number): boolean {
    return this.#impairment.kind === "deaf" && sentMs < impairedFromMs + 7_000;
  }

  /** The protocol allows 6 s until the leases of a very distant coordinator have ended. */
  #mayAwaitOldLeases(untilMs: number): boolean {
    const { kind, isCoordinator } = this.#impairment;
    const isFar = kind === "distant" && 2 * delayMsOf(this.#impairment) > 400;
    return isCoordinator && isFar && untilMs < impairedFromMs + 6_000;
  }

  #next(): void {
    const { nowMs, options } = this.#shell;
    if (nowMs >= options.chaosMs) return;
    this.#send(oneOf(this.#prng, this.#healthy), oneOf(this.#prng, kinds));
    const pauseMs = exponential(this.#prng, 1_000 / this.#impairment.requestsPerSecond);
    this.#shell.at(nowMs + pauseMs, () => this.#next());
  }

  #send(node: SimNode, kind: keyof Latencies): void {
    const shell = this.#shell;
    const request: Request = new Request(shell, node, (reply) => {
      const { sentMs } = request;
      const ms = shell.nowMs - sentMs;
      if (shell.nowMs < impairedFromMs) this.#before[kind].push(ms);
      if (sentMs < impairedFromMs + settlesMsOf(this.#impairment)) return;
      const fact = () =>
        `${node.label} replies ${reply} to a ${kind} of ${sentMs} ms after ${ms} ms`;
      const isOverLimit = kind === "lock" && this.#wasTableFull() && request.hasMetLimit();
      hold(reply === "done" || isOverLimit, "healthy-nodes-serve", fact);
      const isLocal = ms === 0 || (this.#mayAskHealthy(sentMs) && ms <= p95(this.#before.lock));
      hold(kind !== "read" || isLocal, "healthy-nodes-read-locally", fact);
      if (kind === "lock" && this.#mayAwaitOldLeases(shell.nowMs)) return;
      this.#after[kind].push(ms);
    });
    // Some ids are new, and so is each lock.
    this.#requests += 1;
    const id = `timed-${kind === "lock" ? `lock-${this.#requests}` : this.#prng.below(this.#requests)}`;
    const write = () => request.put(id, `${this.#requests}`);
    if (kind === "lock") request.conditional([id], write);
    else request.plain(id, kind === "save" ? write : () => request.get(id));
  }
}

function p95(values: readonly number[]): number {
  return values.toSorted((one, other) => one - other)[Math.floor(0.95 * values.length)] ?? 0;
}
