import { setTimeout as delay } from "node:timers/promises";
import { lru } from "../../base/lru.ts";
import { parseJson } from "../../base/parse-json.ts";
import { Topic } from "../../core/messages/questions.ts";
import type { SessionService } from "../../local/service.ts";
import type { Driver } from "../../net/driver.ts";
import type { BootId } from "../../protocol/frames.ts";
import { limits } from "../limits.ts";
import type { Log } from "../log/log.ts";
import type { Ended, Place } from "./local-logout.ts";
import type { NodeState, Order, Participant } from "./participant.ts";

/** The names of the nodes that may still have sessions, by the reason. */
export interface Missed {
  readonly unreachable: readonly string[];
  /** Their release does not know the command. */
  readonly outdated: readonly string[];
  /** They answer, but have not finished, because they are joining or their disk fails. */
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
  readonly complete: boolean;
}

interface Parts {
  readonly driver: Driver;
  readonly node: string;
  readonly participant: Participant;
  readonly log: Log;
}

/** Runs the calls of `logout --all` that this node gets. A run goes on if its caller is gone. */
export function clusterLogouts(parts: Parts): SessionService["logoutAll"] {
  const runs = lru<number, ClusterLogout>(limits.logoutAllJobsMax);
  return (job, done) => {
    const run = job === 0 ? new ClusterLogout(parts) : runs.peek(job);
    if (run === undefined) return done({});
    runs.set(run.cutoff, run);
    const pause = delay(limits.logoutAllReportMs, undefined, { ref: false });
    void Promise.race([run.finished, pause]).then(() => done({ ...run.report() }));
  };
}

/**
 * Tells all nodes the cutoff at once, and then lets them walk one after the other. The first ends
 * nearly everything, so the others send tombstones only for what it had evicted or missed. The
 * backing store comes last, when every node has saved what it held.
 */
class ClusterLogout {
  readonly cutoff: number;
  readonly finished: Promise<void>;
  readonly #parts: Parts;
  /** The last answer of each node. That of an earlier release is empty. */
  readonly #states = new Map<BootId, NodeState | "outdated">();
  /** All nodes that were up during the run. */
  readonly #names = new Map<BootId, string>();
  #missed: Missed | undefined;

  constructor(parts: Parts) {
    const { driver } = parts;
    this.#parts = parts;
    this.cutoff = driver.replica.sessions.stamp(driver.now().wallMs).time;
    this.finished = this.#run();
  }

  report(): LogoutReport {
    const states = [...this.#states.values()].filter((state) => state !== "outdated");
    const sumOf = (name: keyof Ended) => states.reduce((sum, state) => sum + state[name], 0);
    const missed = this.#missed ?? { unreachable: [], outdated: [], unfinished: [] };
    const isOver = this.#missed !== undefined;
    const isStoreMissed =
      states.some(({ hasStore }) => hasStore) && !states.some(({ store }) => store === "done");
    return {
      job: this.cutoff,
      isOver,
      sessions: sumOf("sessions"),
      otherKeys: sumOf("otherKeys"),
      nodes: states.filter(({ memory }) => memory === "done").length,
      ...missed,
      isStoreMissed,
      hasEvicted: this.#hasEvicted(),
      complete: isOver && !isStoreMissed && Object.values(missed).flat().length === 0,
    };
  }

  async #run(): Promise<void> {
    const { driver, node, log } = this.#parts;
    this.#names.set(driver.replica.boot, node);
    // The iteration includes the nodes that come up meanwhile.
    for (const boot of this.#names.keys()) await this.#letWalk(boot, "memory");
    const walker = [...this.#names.keys()].find((boot) => {
      const state = this.#stateOf(boot);
      return state?.hasStore && state.memory === "done";
    });
    if (walker !== undefined) await this.#letWalk(walker, "store");
    this.#missed = this.#findMissed();
    const { sessions, otherKeys, complete } = this.report();
    log.info("operator_logout_all", { sessions, otherKeys, complete });
  }

  /** Returns when the walk is over, or the node is gone or makes no progress. */
  async #letWalk(walker: BootId, place: Place): Promise<void> {
    let [steps, progressMs] = [0, performance.now()];
    while (this.#isUp(walker) && this.#states.get(walker) !== "outdated") {
      await this.#order({ cutoff: this.cutoff, walker, place });
      const state = this.#stateOf(walker);
      if (state?.[place] === "done" || state?.[place] === "failed") return;
      if (state !== undefined && state.steps !== steps)
        [steps, progressMs] = [state.steps, performance.now()];
      if (performance.now() > progressMs + limits.logoutAllStallMs) return;
      await delay(limits.logoutAllOrderMs, undefined, { ref: false });
    }
  }

  #order(order: Order): Promise<void> {
    const { driver, participant } = this.#parts;
    const { boot, peers, messages } = driver.replica;
    for (const peer of peers.up()) this.#names.set(peer.boot, peer.name);
    this.#states.set(boot, participant.follow(order));
    const question = Buffer.from(JSON.stringify(order));
    return new Promise((resolve) => {
      messages.questions.ask(
        Topic.logoutAll,
        question,
        driver.now().monotonicMs,
        (answers, from) => {
          for (const [at, peer] of from.entries())
            this.#states.set(peer.boot, stateIn(answers[at]));
          resolve();
        },
      );
      driver.wake();
    });
  }

  #stateOf(boot: BootId): NodeState | undefined {
    const state = this.#states.get(boot);
    return state === "outdated" ? undefined : state;
  }

  #hasEvicted(): boolean {
    return [...this.#states.values()].every((state) => state !== "outdated" && state.hasEvicted);
  }

  /** The nodes that have lately been stopped. The peer table soon forgets them. */
  #stopped(): string[] {
    const left = [...this.#parts.driver.replica.peers.all()].filter(
      ({ state, name }) => state === "left" && name !== "",
    );
    const takingPart = new Set(this.#names.values());
    return left.map(({ name }) => name).filter((name) => !takingPart.has(name));
  }

  #isUp(boot: BootId): boolean {
    const { replica } = this.#parts.driver;
    return boot === replica.boot || [...replica.peers.up()].some((peer) => peer.boot === boot);
  }

  #findMissed(): Missed {
    const { discovery, peers } = this.#parts.driver.replica;
    const members = discovery.missed();
    const named = new Set([...members.map(({ address }) => address), ...discovery.seeds.own]);
    // A listed address that has not answered may be a server that was cut off before this one started.
    const unnamed = discovery.unanswered().filter((address) => !named.has(address));
    const unreachable = new Set([...members.map(({ name }) => name), ...unnamed]);
    const [outdated, unfinished]: [string[], string[]] = [[], []];
    for (const peer of peers.up()) this.#names.set(peer.boot, peer.name);
    for (const [boot, name] of this.#names) {
      if (this.#states.get(boot) === "outdated") outdated.push(name);
      else if (this.#stateOf(boot)?.memory === "done" || unreachable.has(name)) continue;
      else if (this.#isUp(boot) && this.#states.has(boot)) unfinished.push(name);
      else unreachable.add(name);
    }
    if (this.#hasEvicted()) for (const name of this.#stopped()) unreachable.add(name);
    return { unreachable: [...unreachable], outdated, unfinished };
  }
}

function stateIn(answer: Uint8Array = new Uint8Array(0)): NodeState | "outdated" {
  const state = Object(parseJson(Buffer.from(answer).toString()));
  const isValid = [state.sessions, state.otherKeys, state.steps].every(Number.isSafeInteger);
  return isValid ? state : "outdated";
}
