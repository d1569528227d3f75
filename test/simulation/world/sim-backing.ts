import type { Prng } from "../../../src/base/prng.ts";
import type { BackingRequest, BackingStore } from "../../../src/core/backing/backing-store.ts";
import { MemoryBacking } from "../../support/replica/memory-backing.ts";
import type { BackingOptions } from "../options.ts";
import { between, exponential, prngFor } from "./chance.ts";
import type { Life, SimNode } from "./sim-node.ts";
import type { Trace } from "./trace.ts";

interface Shell {
  readonly nowMs: number;
  readonly nodes: readonly SimNode[];
  readonly trace: Trace;
  at(atMs: number, run: () => void): void;
}

/** A bridge takes so long at most to notice that the engine is gone, or is back. */
const noticeMsMax = 1_000;
const lateMsMax = 8_000;

/** The backing store of a run, with the bridges to it and their faults. */
export class SimBacking {
  readonly memory = new MemoryBacking();
  /** Told after each save. */
  onSaved: () => void = () => {};
  /** Told when stored writes are gone, and when a node has learned of that. */
  onLost: () => void = () => {};
  onAware: (life: Life) => void = () => {};
  rollbacks = 0;
  rolledBackMs = Number.NEGATIVE_INFINITY;
  /** The ids that have been unreadable at some time. */
  readonly spoiled = new Set<string>();
  /** When each bridge has last reached the engine. */
  readonly #lookedMs = new WeakMap<Life, number>();
  readonly #shell: Shell;
  readonly #options: BackingOptions;
  readonly #prng: Prng;
  /** For each node, until when it is cut off, and until when anything went wrong for it. */
  readonly #cutMs: number[];
  readonly #troubledMs: number[];
  #slow = { untilMs: 0, delayMs: 0 };
  #failing = { untilMs: 0, digit: "" };
  #isHealed = false;

  constructor(shell: Shell, options: BackingOptions, seed: number, nodes: number) {
    this.#shell = shell;
    this.#options = options;
    this.#prng = prngFor(seed, "backing store");
    this.#cutMs = Array.from({ length: nodes }, () => 0);
    this.#troubledMs = [...this.#cutMs];
    this.memory.reaches = (node) => shell.nowMs >= (this.#cutMs[node] ?? 0);
    this.memory.fails = (id) =>
      shell.nowMs < this.#failing.untilMs && id.endsWith(this.#failing.digit);
  }

  /** Until when a request of this node last failed or was slow. */
  troubledMs({ index }: SimNode): number {
    return this.#troubledMs[index] ?? 0;
  }

  bridgeOf(node: SimNode): BackingStore {
    return { send: (request) => this.#carry(node, request) };
  }

  /** The bridge says whether it reaches the engine. */
  tell(node: SimNode): void {
    const { life } = node;
    const storeId = this.memory.idFor(node.index);
    life?.replica.backing?.reached(storeId);
    if (life === undefined || storeId === 0) return;
    if (!this.isAware(life)) life.replica.backing?.lostWrites();
    this.#lookedMs.set(life, this.#shell.nowMs);
    this.onAware(life);
  }

  /** Whether the node has no reason to believe that a lost write is stored. */
  isAware(life: Life): boolean {
    return (this.#lookedMs.get(life) ?? Number.POSITIVE_INFINITY) > this.rolledBackMs;
  }

  /** Whether the node has reached the store since the last rollback. */
  hasLooked(life: Life): boolean {
    return this.#lookedMs.has(life) && this.isAware(life);
  }

  /** Takes a snapshot now, and later comes back from it. */
  rollBackAfter(forMs: number): void {
    const shell = this.#shell;
    const restore = this.memory.snapshot();
    shell.at(shell.nowMs + forMs, () => {
      if (this.#isHealed) return;
      shell.trace.note(shell.nowMs, "backing store rolls back", -1, `${Math.round(forMs)}`);
      restore();
      this.rollbacks += 1;
      this.rolledBackMs = shell.nowMs;
      this.onLost();
      for (const node of shell.nodes) this.#tellSoon(node, shell.nowMs);
    });
  }

  spoilOne(prng: Prng): void {
    const id = prng.pick([...this.memory.records.keys()].filter((one) => one.startsWith("user-")));
    if (id === undefined) return;
    this.#shell.trace.note(this.#shell.nowMs, "backing store spoils", -1, id);
    this.memory.spoil(id);
    this.spoiled.add(id);
  }

  /** Cuts off one node, or all. */
  cut(prng: Prng, forMs: number): void {
    const { nodes, nowMs, trace } = this.#shell;
    const one = prng.chance(0.5) ? prng.below(nodes.length) : -1;
    trace.note(nowMs, "backing store cut", one, `${Math.round(forMs)}`);
    for (const node of nodes.filter(({ index }) => one < 0 || index === one)) {
      this.#cutMs[node.index] = Math.max(this.#cutMs[node.index] ?? 0, nowMs + forMs);
      this.#trouble(node, nowMs + forMs + noticeMsMax);
      for (const atMs of [nowMs, nowMs + forMs]) this.#tellSoon(node, atMs);
    }
  }

  slowDown(prng: Prng, forMs: number): void {
    const { nowMs, trace } = this.#shell;
    this.#slow = { untilMs: nowMs + forMs, delayMs: between(prng, 20, 2_000) };
    trace.note(nowMs, "backing store slow", -1, `${Math.round(forMs)}`);
  }

  /** A tenth of the ids fail, as when one primary of a cluster is gone. */
  failSome(prng: Prng, forMs: number): void {
    const { nodes, nowMs, trace } = this.#shell;
    this.#failing = { untilMs: nowMs + forMs, digit: `${prng.below(10)}` };
    trace.note(nowMs, "backing store fails", -1, `${this.#failing.digit} ${Math.round(forMs)}`);
    for (const node of nodes) this.#trouble(node, nowMs + forMs);
  }

  heal(): void {
    this.#isHealed = true;
    this.#cutMs.fill(0);
    this.#slow.untilMs = 0;
    this.#failing.untilMs = 0;
    for (const node of this.#shell.nodes) this.#tellSoon(node, this.#shell.nowMs);
  }

  #tellSoon(node: SimNode, fromMs: number): void {
    this.#shell.at(fromMs + between(this.#prng, 0, noticeMsMax), () =>
      node.whenRunning(() => {
        this.tell(node);
        node.wake();
      }),
    );
  }

  #carry(node: SimNode, request: BackingRequest): void {
    const shell = this.#shell;
    const life = node.life as Life;
    const { wallMs } = node.now;
    const carryOut = () => {
      if (!this.memory.reaches(node.index)) return;
      const reply = this.memory.run(request, wallMs);
      shell.trace.note(shell.nowMs, request.kind, node.index, request.ticket);
      if (request.kind === "save") this.onSaved();
      if (this.#happens(this.#options.lostReplies, node)) return;
      const answer = () => {
        life.replica.backing?.answered(reply, node.look());
        node.wake();
      };
      shell.at(shell.nowMs + this.#delayMs(node), () => node.whenRunning(answer, life));
    };
    const lateMs = () => between(this.#prng, 0, lateMsMax);
    const isLate = this.#happens(this.#options.late, node);
    shell.at(shell.nowMs + (isLate ? lateMs() : this.#delayMs(node)), carryOut);
    if (this.#happens(this.#options.repeats, node)) shell.at(shell.nowMs + lateMs(), carryOut);
  }

  #happens(share: number, node: SimNode): boolean {
    const happens = !this.#isHealed && this.#prng.chance(share);
    if (happens) this.#trouble(node, this.#shell.nowMs + lateMsMax);
    return happens;
  }

  #delayMs(node: SimNode): number {
    const { nowMs } = this.#shell;
    if (nowMs >= this.#slow.untilMs) return exponential(this.#prng, this.#options.delayMs);
    this.#trouble(node, nowMs + this.#slow.delayMs);
    return between(this.#prng, 0, this.#slow.delayMs);
  }

  #trouble(node: SimNode, untilMs: number): void {
    this.#troubledMs[node.index] = Math.max(this.troubledMs(node), untilMs);
  }
}
