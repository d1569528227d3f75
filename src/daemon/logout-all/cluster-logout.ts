import { setTimeout as delay } from "node:timers/promises";
import { lru } from "../../base/lru.ts";
import type { Peer } from "../../core/membership/peer.ts";
import { Topic } from "../../core/messages/questions.ts";
import type { Driver } from "../../net/driver.ts";
import type { BootId } from "../../protocol/frames.ts";
import { stampsPerMs } from "../../session/stamp.ts";
import type { Log } from "../log/log.ts";
import { askPeers } from "../stats/peer-questions.ts";
import { limits } from "./limits.ts";
import type { Ended, Place } from "./local-logout.ts";
import { isNodeState, type NodeState, type Order, type Participant } from "./participant.ts";

/** The names of the nodes that may still have sessions, by the reason. */
export interface Missed {
  readonly unreachable: readonly string[];
  /** They answer, but are joining, have heard of the cutoff too late, or have a disk that fails. */
  readonly unfinished: readonly string[];
}

export interface LogoutReport extends Readonly<Ended>, Missed {
  readonly job: number;
  readonly isOver: boolean;
  /** The number of nodes that have finished. */
  readonly nodes: number;
  /** Whether the backing store may still have sessions. */
  readonly isStoreMissed: boolean;
  /** Whether every node has evicted sessions. Those have no tombstones, and a stopped server may have them. */
  readonly hasEvicted: boolean;
  /** It is always empty, and stays because it is a documented field of `--json`. */
  readonly outdated: readonly string[];
  readonly complete: boolean;
}

interface Parts {
  readonly driver: Driver;
  readonly node: string;
  readonly participant: Participant;
  readonly log: Log;
}

/** Runs the calls of `logout --all` that this node gets. A run goes on if its caller is gone. */
export function clusterLogouts(parts: Parts): (job: number) => Promise<LogoutReport | undefined> {
  const runs = lru<number, ClusterLogout>(limits.logoutAllJobsMax);
  return async (job) => {
    const run = job === 0 ? new ClusterLogout(parts) : runs.peek(job);
    if (run === undefined) return undefined;
    runs.set(run.job, run);
    await Promise.race([run.finished, delay(limits.logoutAllReportMs, undefined, { ref: false })]);
    return run.report();
  };
}

/**
 * Announces the cutoff to all nodes, and then lets them walk one after the other. The first ends
 * nearly everything, so the others send tombstones only for what it had evicted or missed. The
 * backing store follows when every node has saved what it held, and the disks come last. If a node has
 * heard of the cutoff too late, one that lies further ahead is announced. That happens only before the
 * walks, since it would end the logins that users have made meanwhile.
 */
class ClusterLogout {
  readonly job: number;
  readonly finished: Promise<void>;
  readonly #parts: Parts;
  /** The last answer of each node. */
  readonly #states = new Map<BootId, NodeState>();
  /** All nodes that were up during the run. */
  readonly #names = new Map<BootId, string>();
  #cutoff = 0;
  /** What has ended at the earlier cutoffs of this run. */
  #earlier: Ended = { sessions: 0, otherKeys: 0 };
  #missed: Missed | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.job = this.#stampTime();
    this.finished = this.#run();
  }

  report(): LogoutReport {
    const states = [...this.#states.values()];
    const sumOf = (name: keyof Ended) =>
      states.reduce((sum, state) => sum + state[name], this.#earlier[name]);
    const missed = this.#missed ?? { unreachable: [], unfinished: [] };
    const isOver = this.#missed !== undefined;
    const isStoreMissed =
      states.some(({ hasStore }) => hasStore) && !states.some(({ store }) => store === "done");
    return {
      job: this.job,
      isOver,
      sessions: sumOf("sessions"),
      otherKeys: sumOf("otherKeys"),
      nodes: states.filter(({ memory }) => memory === "done").length,
      ...missed,
      outdated: [],
      isStoreMissed,
      hasEvicted: this.#hasEvicted(),
      complete: isOver && !isStoreMissed && Object.values(missed).flat().length === 0,
    };
  }

  async #run(): Promise<void> {
    const { driver, node, log } = this.#parts;
    this.#names.set(driver.replica.boot, node);
    for (const leadMs of limits.logoutAllLeadsMs) {
      await this.#announce(leadMs);
      if (!this.#isAnyLate()) break;
    }
    await this.#letAllWalk();
    this.#missed = this.#findMissed();
    const { sessions, otherKeys, complete } = this.report();
    log.info("operator_logout_all", { sessions, otherKeys, complete });
  }

  /** Chooses a new cutoff, waits for its time, and learns which nodes have heard of it too late. */
  async #announce(leadMs: number): Promise<void> {
    const { sessions, otherKeys } = this.report();
    this.#earlier = { sessions, otherKeys };
    this.#states.clear();
    this.#cutoff = this.#stampTime() + leadMs * stampsPerMs;
    this.#parts.participant.expect(this.#cutoff);
    void this.#ask({ next: this.#cutoff });
    await delay(leadMs, undefined, { ref: false });
    await this.#order({ cutoff: this.#cutoff });
  }

  async #letAllWalk(): Promise<void> {
    // The iteration includes the nodes that come up meanwhile.
    for (const boot of this.#names.keys()) await this.#letWalk(boot, "memory");
    const walked = [...this.#names.keys()].filter(
      (boot) => this.#states.get(boot)?.memory === "done",
    );
    const walker = walked.find((boot) => this.#states.get(boot)?.hasStore);
    if (walker !== undefined) await this.#letWalk(walker, "store");
    for (const boot of walked) {
      if (this.#states.get(boot)?.disk !== "done") await this.#letWalk(boot, "disk");
    }
  }

  #isAnyLate(): boolean {
    return this.#states.values().some((state) => state.isLate);
  }

  #stampTime(): number {
    const { driver } = this.#parts;
    return driver.replica.writer.stamp(driver.now().wallMs).time;
  }

  /** Returns when the walk is over, or the node is gone or makes no progress. */
  async #letWalk(walker: BootId, place: Place): Promise<void> {
    let [steps, progressMs] = [0, performance.now()];
    while (this.#isUp(walker)) {
      await this.#order({ cutoff: this.#cutoff, walker, place });
      const state = this.#states.get(walker);
      if (state?.[place] === "done" || state?.[place] === "failed") return;
      if (state !== undefined && state.steps !== steps)
        [steps, progressMs] = [state.steps, performance.now()];
      if (performance.now() > progressMs + limits.logoutAllStallMs) return;
      await delay(limits.logoutAllOrderMs, undefined, { ref: false });
    }
  }

  async #order(order: Order): Promise<void> {
    const { driver, participant } = this.#parts;
    this.#states.set(driver.replica.boot, participant.follow(order));
    for (const [peer, answer] of await this.#ask(order)) this.#states.set(peer.boot, answer);
  }

  #ask(question: Order | { readonly next: number }): Promise<Map<Peer, NodeState>> {
    const { driver } = this.#parts;
    for (const peer of driver.replica.peers.up()) this.#names.set(peer.boot, peer.name);
    return askPeers(driver, Topic.logoutAll, question, isNodeState);
  }

  #hasEvicted(): boolean {
    return this.#states.values().every((state) => state.hasEvicted);
  }

  /** The nodes that have lately been stopped, and are not back at their address. The peer table soon forgets them. */
  #stopped(): string[] {
    const { peers, discovery } = this.#parts.driver.replica;
    const running = new Set([
      ...[...peers.up()].map(({ address }) => address),
      ...discovery.seeds.own,
    ]);
    return [...peers.all()]
      .filter(
        ({ state, name, address }) => state === "left" && name !== "" && !running.has(address),
      )
      .map(({ name, address }) => `${name} (stopped at ${address})`);
  }

  #isUp(boot: BootId): boolean {
    const { replica } = this.#parts.driver;
    return boot === replica.boot || replica.peers.up().some((peer) => peer.boot === boot);
  }

  #findMissed(): Missed {
    const { discovery, peers } = this.#parts.driver.replica;
    const unreachable = new Set(discovery.namesOfMissed());
    const unfinished: string[] = [];
    for (const peer of peers.up()) this.#names.set(peer.boot, peer.name);
    for (const [boot, name] of this.#names) {
      const state = this.#states.get(boot);
      if (state?.memory === "done" && state.disk === "done" && !state.isLate) continue;
      if (state !== undefined && this.#isUp(boot)) unfinished.push(name);
      else unreachable.add(name);
    }
    if (this.#hasEvicted()) for (const name of this.#stopped()) unreachable.add(name);
    return { unreachable: [...unreachable], unfinished };
  }
}
