import type { Prng } from "../../../src/base/prng.ts";
import { exponential } from "./chance.ts";

/** What work costs, in milliseconds of one core. The figures follow `bench scale` on real sidecars. */
export const cpuCosts = {
  /** A turn of the event loop: the wake-up and the tick, which also looks at each peer. */
  turnMs: 0.25,
  turnMsPerPeer: 0.01,
  receiveMs: 0.15,
  sendMs: 0.12,
  requestMs: 0.3,
  /** For each millisecond of work, the chance of a pause to collect garbage or compile, and its mean. */
  hiccupsPerMs: 0.01,
  hiccupMs: 15,
} as const;

interface Shell {
  readonly nowMs: number;
  at(atMs: number, run: () => void): void;
}

/** Cores that several processes share. Each gets one turn in the order in which they became ready. */
export class Host {
  /** The share of each core that other programs leave. */
  share = 1;
  usedMs = 0;
  readonly #shell: Shell;
  readonly #prng: Prng;
  readonly #ready: Process[] = [];
  #freeCores: number;

  constructor(shell: Shell, cores: number, prng: Prng) {
    this.#prng = prng;
    this.#shell = shell;
    this.#freeCores = cores;
  }

  enqueue(process: Process): void {
    this.#ready.push(process);
    this.#dispatch();
  }

  #dispatch(): void {
    const process = this.#freeCores > 0 ? this.#ready.shift() : undefined;
    if (process === undefined) return;
    this.#freeCores -= 1;
    const workMs = process.turn();
    const isHiccup = this.#prng.chance(workMs * cpuCosts.hiccupsPerMs);
    const costMs = workMs + (isHiccup ? exponential(this.#prng, cpuCosts.hiccupMs) : 0);
    this.usedMs += costMs;
    this.#shell.at(this.#shell.nowMs + costMs / this.share, () => {
      this.#freeCores += 1;
      process.turnEnded();
      this.#dispatch();
    });
  }
}

/** One event loop on a host. Its work waits for a core, and keeps that busy for what it costs. */
export class Process {
  readonly #shell: Shell;
  readonly #host: Host;
  #tasks: (() => void)[] = [];
  #isScheduled = false;
  #readyMs = 0;
  #costMs = 0;
  #waitedMs = 0;

  constructor(shell: Shell, host: Host) {
    this.#shell = shell;
    this.#host = host;
  }

  run(task: () => void): void {
    if (this.#tasks.push(task) === 1) this.#readyMs = this.#shell.nowMs;
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#host.enqueue(this);
  }

  charge(ms: number): void {
    this.#costMs += ms;
  }

  /** Returns, once, how long this turn has waited, which the process sees as a pause. */
  takeWait(): number {
    const waitedMs = this.#waitedMs;
    this.#waitedMs = 0;
    return waitedMs;
  }

  /** Runs what is waiting, and returns its cost. */
  turn(): number {
    this.#waitedMs = this.#shell.nowMs - this.#readyMs;
    this.#costMs = 0;
    for (const task of this.#tasks.splice(0)) task();
    return this.#costMs;
  }

  turnEnded(): void {
    this.#isScheduled = this.#tasks.length > 0;
    if (this.#isScheduled) this.#host.enqueue(this);
  }
}
