import { limits } from "../../support/limits.ts";
import type { Process } from "./cpu.ts";
import type { Packet } from "./network.ts";

interface Shell {
  readonly nowMs: number;
  readonly network: { lost(packet: Packet): void; late(packet: Packet): void };
  at(atMs: number, run: () => void): void;
}

/** What a process takes out of its socket in one turn of its event loop, at most. */
const turnMax = 32;

/**
 * The receive buffer of a socket and the process that empties it, at its own speed and with pauses.
 * What arrives while the buffer is full is lost, which is where real losses come from.
 */
export class Inbox {
  readonly #shell: Shell;
  readonly #onTurn: (packets: readonly Packet[]) => void;
  readonly #capacity: number;
  readonly #msPerDatagram: number;
  readonly #process: Process | undefined;
  #waiting: Packet[] = [];
  #scheduled = false;
  #generation = 0;
  /** The process does nothing before this. */
  busyUntilMs = 0;
  paused = false;
  /** Until when it was stopped, or when it last had no room: something came late, or never. */
  troubledMs = Number.NEGATIVE_INFINITY;
  /** When the last pause ended that was so long that peers took the node for dead. */
  wokenMs = Number.NEGATIVE_INFINITY;
  /** When that pause began. */
  asleepMs = Number.POSITIVE_INFINITY;
  arrived = 0;
  overflowed = 0;
  /** The last stop of the process, until the process has noticed it. */
  #stop: { readonly sinceMs: number; untilMs: number } | undefined;

  constructor(
    shell: Shell,
    onTurn: (packets: readonly Packet[]) => void,
    options: {
      readonly capacity: number;
      readonly msPerDatagram: number;
      readonly process?: Process | undefined;
    },
  ) {
    this.#shell = shell;
    this.#onTurn = onTurn;
    this.#process = options.process;
    this.#capacity = options.capacity;
    this.#msPerDatagram = options.msPerDatagram;
  }

  arrive(packet: Packet): void {
    this.arrived += 1;
    const isFree = this.#msPerDatagram === 0 && this.#process === undefined;
    if (isFree && !this.#scheduled && this.busyUntilMs <= this.#shell.nowMs) {
      this.#onTurn([packet]);
      return;
    }
    if (this.#waiting.length >= this.#capacity) {
      this.overflowed += 1;
      this.troubledMs = Math.max(this.troubledMs, this.#shell.nowMs);
      this.#shell.network.lost(packet);
      return;
    }
    this.#shell.network.late(packet);
    this.#waiting.push(packet);
    this.#schedule();
  }

  /** The process stops, as by a signal, a suspended machine or a long collection of garbage. */
  pause(untilMs: number): void {
    this.#stop ??= { sinceMs: this.#shell.nowMs, untilMs };
    this.#stop.untilMs = Math.max(this.#stop.untilMs, untilMs);
    this.busyUntilMs = Math.max(this.busyUntilMs, untilMs);
    this.troubledMs = Math.max(this.troubledMs, untilMs);
    this.paused = true;
  }

  /** Returns, once, how long the process stood still before it ran again; otherwise 0. */
  takePause(): number {
    const stop = this.#stop;
    if (stop === undefined || this.#shell.nowMs < stop.untilMs) return 0;
    this.#stop = undefined;
    const pausedMs = stop.untilMs - stop.sinceMs;
    if (pausedMs >= limits.downAfterMs)
      [this.asleepMs, this.wokenMs] = [stop.sinceMs, stop.untilMs];
    return pausedMs;
  }

  resume(): void {
    if (this.#stop !== undefined)
      this.#stop.untilMs = Math.min(this.#stop.untilMs, this.#shell.nowMs);
    this.paused = false;
    this.busyUntilMs = Math.min(this.busyUntilMs, this.#shell.nowMs);
    if (this.#waiting.length === 0) return;
    this.#generation += 1;
    this.#scheduled = false;
    this.#schedule();
  }

  clear(): void {
    this.#waiting = [];
    this.#generation += 1;
    this.#scheduled = false;
    this.#stop = undefined;
    this.busyUntilMs = 0;
    this.paused = false;
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    const generation = this.#generation;
    const atMs = Math.max(this.#shell.nowMs, this.busyUntilMs);
    const drain = () => this.#drain(generation);
    this.#shell.at(atMs, () => (this.#process ? this.#process.run(drain) : drain()));
  }

  #drain(generation: number): void {
    if (generation !== this.#generation) return;
    this.#scheduled = false;
    const { nowMs } = this.#shell;
    if (this.busyUntilMs > nowMs) {
      this.#schedule();
      return;
    }
    this.paused = false;
    const packets = this.#waiting.splice(0, turnMax);
    this.busyUntilMs = nowMs + packets.length * this.#msPerDatagram;
    if (this.#waiting.length > 0) this.#schedule();
    this.#onTurn(packets);
  }
}
