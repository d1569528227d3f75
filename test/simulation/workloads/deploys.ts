import type { Prng } from "../../../src/base/prng.ts";
import type { Address } from "../../../src/core/outbox.ts";
import { limits } from "../../support/limits.ts";
import { type Naming, namings } from "../../support/replica/naming.ts";
import { VirtualCluster, type VirtualNode } from "../../support/virtual-cluster.ts";
import { demandIdleTraffic } from "../judges/idle-traffic.ts";
import { hold } from "../judges/violation.ts";
import { between, integer, oneOf, prngFor } from "../world/chance.ts";
import { Visitors } from "./visitors.ts";

export interface DeployOptions {
  readonly seed: number;
  readonly replicas: number;
  /** How old the answers of DNS are. */
  readonly lagMs: number;
  /** For how long DNS fails from the start of each deploy. */
  readonly outageMs: number;
  /** Whether DNS lists pods that are not ready, as with `publishNotReadyAddresses`. */
  readonly listsUnready: boolean;
  /** Whether an answer has only one ready pod for certain, and each other pod by chance. */
  readonly isPartial: boolean;
  readonly loss: number;
  readonly names: Naming;
}

const deploysPerRun = 3;
const stepMs = 20;
const patienceMs = 2 * limits.discoveryMsDefault;

export function drawDeploy(seed: number): DeployOptions {
  const prng = prngFor(seed, "deploy options");
  return {
    seed,
    replicas: oneOf(prng, [1, 1, 2, 3, 3, 8]),
    lagMs: prng.chance(0.3) ? 0 : integer(prng, 0, 30_000),
    outageMs: prng.chance(0.6) ? 0 : integer(prng, 0, 10_000),
    listsUnready: prng.chance(0.7),
    isPartial: prng.chance(0.4),
    loss: oneOf(prng, [0, 0, 0.01]),
    names: oneOf(prng, namings),
  };
}

/**
 * Deploys as an orchestrator does them, without multicast: each pod has a new address, and
 * finds the others through one name. `run` throws a `Violation` if a visitor notices anything.
 */
export class Deploys {
  readonly #options: DeployOptions;
  readonly #prng: Prng;
  readonly #cluster: VirtualCluster;
  readonly #visitors: Visitors;
  /** The pods that were told to stop, each with the time at which its app leaves. */
  readonly #stopping = new Map<VirtualNode, number>();
  readonly #wereReady = new Set<VirtualNode>();
  readonly #records: { atMs: number; ready: Address[]; listed: Address[] }[] = [];
  #outageUntilMs = 0;
  #isOpen = false;

  constructor(options: DeployOptions) {
    const { seed, loss, names } = options;
    this.#options = options;
    this.#prng = prngFor(seed, "deploys");
    const replica = { mode: "unicast", seeds: ["service"] } as const;
    this.#cluster = new VirtualCluster({ seed, nodes: 0, faults: { loss }, replica, names });
    this.#cluster.resolve = () => this.#answer();
    this.#visitors = new Visitors(prngFor(seed, "visitors"));
  }

  run(): void {
    const { replicas, lagMs, outageMs, listsUnready } = this.#options;
    // Pods that DNS does not list cannot find each other, so there one pod has to come first.
    this.#add(listsUnready ? replicas : 1);
    this.#isOpen = true;
    this.#scaleTo(replicas);
    for (let deploy = 0; deploy < deploysPerRun; deploy++) {
      const kind = oneOf(this.#prng, ["surge one", "surge all", "scale", "evict"]);
      // A pod that goes before its successor comes is found only if DNS has caught up with it.
      const isEviction = kind === "evict" && listsUnready;
      this.#pass(between(this.#prng, 500, 3_000) + (isEviction ? lagMs : 0));
      this.#outageUntilMs = this.#cluster.nowMs + outageMs;
      if (isEviction) this.#evict();
      else if (kind === "scale") this.#scaleTo(integer(this.#prng, 1, 8));
      else this.#roll(kind === "surge one" ? 1 : Number.POSITIVE_INFINITY);
    }
    this.#until(() => this.#cluster.live.length === this.#ready.length, "leaving-ends");
    this.#pass(limits.downAfterMs + limits.membersAgainMs);
    this.#visitors.checkAll(this.#ready, this.#cluster.nowMs);
    demandIdleTraffic(this.#ready, (ms) => this.#cluster.advance(ms));
  }

  get #ready(): VirtualNode[] {
    return this.#cluster.live.filter((pod) => this.#wereReady.has(pod) && !this.#stopping.has(pod));
  }

  #roll(surge: number): void {
    for (const old = this.#ready; old.length > 0;) {
      const replaced = old.splice(0, surge);
      this.#add(replaced.length);
      for (const pod of replaced) this.#terminate(pod);
    }
  }

  #scaleTo(replicas: number): void {
    this.#add(replicas - this.#ready.length);
    for (const pod of this.#ready.slice(replicas)) this.#terminate(pod);
  }

  #evict(): void {
    this.#terminate(oneOf(this.#prng, this.#ready));
    this.#pass(between(this.#prng, 0, 5_000));
    this.#add(1);
  }

  #add(count: number): void {
    const pods = Array.from({ length: count }, () => this.#cluster.add());
    for (const pod of pods) {
      pod.start();
      if (this.#prng.chance(0.5)) this.#pass(between(this.#prng, 0, 200));
    }
    this.#until(() => pods.every((pod) => this.#wereReady.has(pod)), "pods-get-ready");
  }

  #terminate(pod: VirtualNode): void {
    const appLeavesMs = this.#cluster.nowMs + oneOf(this.#prng, [0, 1_000, 5_000]);
    this.#stopping.set(pod, appLeavesMs);
    const hasApps = () => this.#cluster.nowMs < appLeavesMs || this.#visitors.waitAt(pod);
    pod.leave({ ms: limits.lingerMsDefault, expectsSuccessor: true, hasApps });
  }

  #answer(): Address[] | undefined {
    const { nowMs } = this.#cluster;
    const { lagMs, isPartial } = this.#options;
    const record = this.#records.findLast(({ atMs }) => atMs <= nowMs - lagMs);
    if (nowMs < this.#outageUntilMs || !record?.listed.length) return undefined;
    if (!isPartial || record.ready.length === 0) return record.listed;
    const sure = oneOf(this.#prng, record.ready);
    return record.listed.filter((address) => address === sure || this.#prng.chance(0.3));
  }

  #pass(ms: number): void {
    for (let passedMs = 0; passedMs < ms; passedMs += stepMs) this.#step();
  }

  #until(isDone: () => boolean, rule: string): void {
    for (let passedMs = 0; !isDone(); passedMs += stepMs) {
      hold(passedMs < patienceMs, rule, () => `not after ${patienceMs} ms`);
      this.#step();
    }
  }

  #step(): void {
    this.#cluster.advance(stepMs);
    const { nowMs, live } = this.#cluster;
    for (const pod of live) this.#probe(pod);
    const ready = this.#ready.map(({ address }) => address);
    const listed = this.#options.listsUnready ? live.map(({ address }) => address) : ready;
    this.#records.push({ atMs: nowMs, ready, listed });
    const draining = [...this.#stopping].flatMap(([pod, untilMs]) =>
      nowMs < untilMs ? [pod] : [],
    );
    if (this.#isOpen) this.#visitors.step([...this.#ready, ...draining], nowMs);
  }

  #probe(pod: VirtualNode): void {
    const [missed] = pod.replica.discovery.unreachable();
    hold(!missed, "deploys-raise-no-alarm", () => `${pod.address} misses ${missed?.address}`);
    if (this.#wereReady.has(pod) || pod.replica.state !== "ready") return;
    for (const other of this.#ready) {
      const fact = () => `${pod.address} is ready, and a stranger to ${other.address}`;
      hold(pod.knows(other) && other.knows(pod), "ready-pods-know-each-other", fact);
    }
    const isWhole = pod.replica.join.shortfall === undefined;
    hold(isWhole, "deploys-raise-no-alarm", () => `${pod.address} reports missing sessions`);
    this.#wereReady.add(pod);
  }
}
