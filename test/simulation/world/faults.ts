import type { Prng } from "../../../src/base/prng.ts";
import type { NarrowOptions, Recurring, SimulationOptions } from "../options.ts";
import { between, exponential, prngFor } from "./chance.ts";
import type { Network } from "./network.ts";
import type { SimBacking } from "./sim-backing.ts";
import type { SimNode } from "./sim-node.ts";
import type { Trace } from "./trace.ts";

export interface FaultShell {
  readonly nowMs: number;
  readonly options: SimulationOptions;
  readonly network: Network;
  readonly nodes: readonly SimNode[];
  readonly trace: Trace;
  readonly backing: SimBacking | undefined;
  at(atMs: number, run: () => void): void;
}

/** How often a supervisor looks whether a process that leaves has ended. */
const supervisorMs = 50;
/** What the manual allows after a node has died or stalled. */
export const failoverMsMax = 3_000;

/** Shorter than in the product, so that it has its effect while the run lasts. */
const resolveMs = 10_000;

/** Lets the faults of the run come and go until all is healed. */
export class Faults {
  readonly #shell: FaultShell;
  readonly #cut = new Map<string, ReadonlySet<number>>();
  #healed = false;
  /** When a fault last began or ended. */
  changedMs = 0;
  /** When a node last died or began to stand still, or another one woke that had missed that. */
  lostMs = Number.NEGATIVE_INFINITY;
  /** When a lossy node recovered. A command that has waited for its leases is timed from then. */
  lossyUntilMs = Number.NEGATIVE_INFINITY;
  readonly #lossMs = new Map<SimNode, number>();

  constructor(shell: FaultShell) {
    this.#shell = shell;
  }

  start(): void {
    const { network, node, clocks, apps } = this.#shell.options;
    this.#recur("clog", network.clog, (prng, forMs) => this.#clog(prng, forMs));
    this.#recur("oneWay", network.oneWay, (prng, forMs) => this.#oneWay(prng, forMs));
    this.#recur("partition", network.partition, (prng, forMs) => this.#partition(prng, forMs));
    this.#recur("deaf", network.deaf, (prng, forMs) => this.#deafen(prng, forMs));
    if (network.narrow?.stays === true) this.#narrow(network.narrow);
    else this.#recur("narrow", network.narrow, (_prng, forMs) => this.#narrowFor(forMs));
    this.#recur("move", network.move, (prng) => this.#move(prng));
    this.#recur("crash", node.crash, (prng, forMs) => this.#crash(prng, forMs));
    this.#recur("outage", this.#shell.options.outage ?? null, (prng, forMs) =>
      this.#cutPower(prng, forMs),
    );
    this.#recur("pause", node.pause, (prng, forMs) => this.#pause(prng, forMs));
    this.#recur("step", clocks.step, (prng, forMs) => this.#step(prng, forMs));
    if (network.replay !== null) {
      const recurring = { everyMs: network.replay.everyMs, forMs: 0 };
      this.#recur("replay", recurring, () => this.#shell.network.replay());
    }
    if (network.forge !== null) {
      const recurring = { everyMs: network.forge.everyMs, forMs: 0 };
      this.#recur("forge", recurring, () => this.#shell.network.forge());
    }
    this.#recur("slow", apps?.slow ?? null, (prng, forMs) => this.#slowDown(prng, forMs));
    if (apps?.rollEveryMs) this.#roll(apps.rollEveryMs);
    this.#stall();
    this.#troubleBacking();
    this.#setClocks();
  }

  /** The end of chaos: everything works again, and what crashed is started or stays away. */
  heal(): void {
    this.#healed = true;
    this.changedMs = this.#shell.nowMs;
    const { seed, network, apps } = this.#shell.options;
    if (this.#shell.network.lossy.size > 0) this.lossyUntilMs = this.#shell.nowMs;
    this.#shell.network.heal();
    this.#shell.backing?.heal();
    if (network.deaf?.stays !== true) this.#shell.network.deaf.clear();
    if (network.narrow?.stays !== true) this.#shell.network.narrow.clear();
    const prng = prngFor(seed, "heal");
    for (const node of this.#shell.nodes) {
      // A wrong clock is no fault that has to end; but somebody may look after it just then.
      if (prng.chance(0.3)) node.setClock((clock) => clock.correct(this.#shell.nowMs));
      if (node.paused) this.#woke(node, this.#lossMs.get(node) ?? this.#shell.nowMs);
      node.resume();
      node.wake();
      // Somebody must be left, or the run would end with nothing to look at.
      const stays = (one: SimNode) => one.serving && !one.ending;
      if (stays(node)) continue;
      const isNeeded = (apps?.nodesMin ?? 1) > 1 || !this.#shell.nodes.some(stays);
      if (prng.chance(0.7) || isNeeded) this.#start(node);
    }
  }

  #recur(
    name: string,
    recurring: Recurring | null,
    act: (prng: Prng, forMs: number) => void,
  ): void {
    if (recurring === null) return;
    const prng = prngFor(this.#shell.options.seed, `when ${name}`);
    const again = () => {
      if (this.#healed) return;
      this.changedMs = this.#shell.nowMs;
      act(prng, between(prng, recurring.forMs / 10, recurring.forMs));
      this.#shell.at(this.#shell.nowMs + exponential(prng, recurring.everyMs), again);
    };
    this.#shell.at(this.#shell.nowMs + exponential(prng, recurring.everyMs), again);
  }

  /** Undoes a fault, unless everything was healed meanwhile. */
  #later(forMs: number, undo: () => void): void {
    this.#shell.at(this.#shell.nowMs + forMs, () => {
      if (this.#healed) return;
      this.changedMs = this.#shell.nowMs;
      undo();
    });
  }

  #anyNode(prng: Prng): SimNode {
    return this.#shell.nodes[prng.below(this.#shell.nodes.length)] as SimNode;
  }

  #clog(prng: Prng, forMs: number): void {
    const from = this.#anyNode(prng).index;
    const to = this.#anyNode(prng).index;
    this.#shell.trace.note(this.#shell.nowMs, "clog", from, to);
    this.#shell.network.clog(from, to, this.#shell.nowMs + forMs);
  }

  #oneWay(prng: Prng, forMs: number): void {
    const from = this.#anyNode(prng).index;
    const to = this.#anyNode(prng).index;
    this.#cutFor(forMs, "one way", new Set([this.#shell.network.linkOf(from, to)]));
  }

  #partition(prng: Prng, forMs: number): void {
    const { nodes, network, options } = this.#shell;
    const side = nodes.map(() => Number(prng.chance(0.5)));
    if (options.splitsInThree) for (const { index } of nodes) side[index] = prng.below(3);
    const alone = prng.chance(0.3) ? prng.below(nodes.length) : -1;
    if (alone >= 0) for (const node of nodes) side[node.index] = Number(node.index === alone);
    const links = new Set<number>();
    for (const from of nodes) {
      for (const to of nodes) {
        if (side[from.index] === side[to.index]) continue;
        if (options.network.partition?.symmetric === true || side[from.index] === 1) {
          links.add(network.linkOf(from.index, to.index));
        }
      }
    }
    this.#cutFor(forMs, "partition", links);
  }

  #cutFor(forMs: number, what: string, links: ReadonlySet<number>): void {
    const { nowMs, trace } = this.#shell;
    const name = `${what} ${nowMs}`;
    trace.note(nowMs, what, -1, [...links].join(" "));
    this.#cut.set(name, links);
    this.#block();
    this.#later(forMs, () => {
      this.#cut.delete(name);
      this.#block();
      trace.note(this.#shell.nowMs, `end of ${what}`, -1, [...links].join(" "));
    });
  }

  #block(): void {
    const { blocked } = this.#shell.network;
    blocked.clear();
    for (const links of this.#cut.values()) for (const link of links) blocked.add(link);
  }

  #deafen(prng: Prng, forMs: number): void {
    const { network, nodes, options, trace } = this.#shell;
    const to = options.network.deaf?.node ?? this.#anyNode(prng).index;
    const { index } = this.#anyNode(prng);
    const from = prng.chance(0.4) ? [index] : nodes.map((node) => node.index);
    trace.note(this.#shell.nowMs, "deaf", to, from.join(" "));
    const links = from.map((sender) => network.linkOf(sender, to));
    for (const link of links) network.deaf.add(link);
    if (options.network.deaf?.stays === true) return;
    this.#later(forMs, () => {
      for (const link of links) network.deaf.delete(link);
    });
  }

  #narrow({ node, datagramBytes }: NarrowOptions): void {
    const { network, nodes, nowMs, trace } = this.#shell;
    trace.note(nowMs, "narrow", node, datagramBytes);
    for (const { index } of nodes) {
      network.narrow.set(network.linkOf(index, node), datagramBytes);
      network.narrow.set(network.linkOf(node, index), datagramBytes);
    }
  }

  #narrowFor(forMs: number): void {
    const { network, options } = this.#shell;
    if (options.network.narrow !== null) this.#narrow(options.network.narrow);
    this.#later(forMs, () => network.narrow.clear());
  }

  /** The name server follows at once, and nodes ask it now and then. */
  #move(prng: Prng): void {
    const { nodes, nowMs, options } = this.#shell;
    const movers = options.network.move?.together === true ? nodes : [this.#anyNode(prng)];
    for (const node of movers) node.move();
    for (const node of nodes) {
      const atMs = movers.includes(node) ? nowMs : nowMs + between(prng, 0, resolveMs);
      this.#shell.at(atMs, () => node.resolveSeeds());
    }
  }

  #crash(prng: Prng, forMs: number): void {
    const node = this.#anyNode(prng);
    if (!node.running) return;
    if (prng.chance(this.#shell.options.node.crash?.leave ?? 0) && !node.paused) node.leave();
    else {
      this.lose(node);
      node.crash();
    }
    this.#later(forMs, () => this.#start(node));
  }

  /** All nodes die, and start again in any order. */
  #cutPower(prng: Prng, forMs: number): void {
    for (const node of this.#shell.nodes.filter(({ running }) => running)) {
      this.lose(node);
      node.crash();
      this.#later(forMs + between(prng, 0, 4_000), () => this.#start(node));
    }
  }

  /** A rolling restart: whenever all are ready, the oldest node is next, which is the coordinator. */
  #roll(everyMs: number): void {
    this.#later(everyMs, () => {
      const nodes = this.#shell.nodes.toSorted(
        (one, other) => (one.life?.startedMs ?? 0) - (other.life?.startedMs ?? 0),
      );
      const [oldest] = nodes;
      const isCalm = nodes.every((node) => node.life?.replica.state === "ready" && !node.ending);
      if (isCalm && oldest?.paused === false) {
        oldest.leave();
        this.#start(oldest);
      }
      this.#roll(everyMs);
    });
  }

  /** All datagrams to one node come later than a write waits. */
  #slowDown(prng: Prng, forMs: number): void {
    const { network, nodes, nowMs, trace } = this.#shell;
    const to = this.#anyNode(prng).index;
    const delayMs = between(prng, 220, 600);
    trace.note(nowMs, "slow", to, Math.round(delayMs));
    const links = nodes.map(({ index }) => network.linkOf(index, to));
    for (const link of links) network.slow.set(link, delayMs);
    this.#later(forMs, () => {
      for (const link of links) network.slow.delete(link);
    });
  }

  /** As a supervisor does: when the process before has ended. */
  #start(node: SimNode): void {
    if (node.ending) {
      this.#shell.at(this.#shell.nowMs + supervisorMs, () => this.#start(node));
    } else if (!node.running) node.start();
  }

  #pause(prng: Prng, forMs: number): void {
    const node = this.#anyNode(prng);
    if (!node.running) return;
    this.#shell.trace.note(this.#shell.nowMs, "pause", node.index, Math.round(forMs));
    this.lose(node);
    const pausedMs = this.#shell.nowMs;
    const wakeMs = pausedMs + Math.max(100, forMs);
    node.inbox.pause(wakeMs);
    this.#shell.at(wakeMs, () => void (this.#healed || this.#woke(node, pausedMs)));
  }

  /** A node that has slept through the loss of another begins to time that failover only now. */
  #woke(node: SimNode, pausedMs: number): void {
    const { nowMs } = this.#shell;
    for (const [other, lossMs] of this.#lossMs) {
      const isSilent = (other.paused && !this.#healed) || !other.running;
      const isUnnoticed = (isSilent ? pausedMs : nowMs) < lossMs + failoverMsMax;
      if (other !== node && isUnnoticed) this.lostMs = nowMs;
    }
  }

  /** The node dies, or begins to stand still. */
  lose(node: SimNode): void {
    this.lostMs = this.#shell.nowMs;
    this.#lossMs.set(node, this.lostMs);
  }

  #step(prng: Prng, forMs: number): void {
    const node = this.#anyNode(prng);
    const stepMs = this.#shell.options.clocks.step?.stepMs ?? 0;
    node.setClock((clock) => {
      clock.offsetMs += stepMs;
    });
    this.#later(forMs, () => {
      node.setClock((clock) => {
        clock.offsetMs -= stepMs;
      });
    });
  }

  #stall(): void {
    const { buffers } = this.#shell.options.node;
    if (buffers === null) return;
    const recurring = { everyMs: buffers.stallEveryMs, forMs: buffers.stallMs };
    this.#recur("stall", recurring, (prng, forMs) => {
      this.#anyNode(prng).inbox.pause(this.#shell.nowMs + forMs);
    });
  }

  #troubleBacking(): void {
    const { backing, options } = this.#shell;
    if (backing === undefined || options.backing === null) return;
    const { cut, slow, fails, rollsBack, spoils } = options.backing;
    this.#recur("backing cut", cut, (prng, forMs) => backing.cut(prng, forMs));
    this.#recur("backing slow", slow, (prng, forMs) => backing.slowDown(prng, forMs));
    this.#recur("backing fails", fails, (prng, forMs) => backing.failSome(prng, forMs));
    this.#recur("backing rolls back", rollsBack, (_, forMs) => backing.rollBackAfter(forMs));
    this.#recur("backing spoils", spoils, (prng) => backing.spoilOne(prng));
  }

  #setClocks(): void {
    const { options, nodes, nowMs } = this.#shell;
    const prng = prngFor(options.seed, "clocks");
    const { offsetMs, driftPpm, wrongMs } = options.clocks;
    for (const { clock, index } of nodes) {
      clock.offsetMs = between(prng, -offsetMs, offsetMs);
      clock.drift(between(prng, -driftPpm, driftPpm), nowMs);
      clock.offsetMs += wrongMs[index] ?? 0;
    }
  }
}
