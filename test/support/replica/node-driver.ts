import type { Now } from "../../../src/base/now.ts";
import type { Linger } from "../../../src/core/lifecycle/handover.ts";
import type { Replica } from "../../../src/core/replica.ts";
import type { Frame } from "../../../src/protocol/frames.ts";
import { stampTimeOf } from "../../../src/session/stamp.ts";
import type { TestCodec } from "./test-codec.ts";

export interface Scheduler {
  readonly nowMs: number;
  at(atMs: number, run: () => void): void;
}

/** The host of a driver. The optional parts are for hosts whose processes can be held up. */
export interface Machine {
  now(): Now;
  /** Returns false if the process cannot run now. Then the machine wakes it later. */
  beforeTick(): boolean;
  afterTick(): void;
  onLeaving?(): void;
  onLeft(): void;
  /** How far the monotonic clock is behind the scheduler's time. */
  behindMs?(): number;
  /** A busy process sees its timers only at this time. */
  busyUntilMs?(): number;
  /** Calls `run` when the process gets to run. */
  whenRunning?(run: () => void): void;
}

/** Does in virtual time what `src/net/driver.ts` does in real time, for one start of a node. */
export class NodeDriver {
  readonly replica: Replica;
  readonly codec: TestCodec;
  readonly #scheduler: Scheduler;
  readonly #machine: Machine;
  #state: "serving" | "handing over" | "leaving" | "stopped" = "serving";
  #timerAtMs = Number.POSITIVE_INFINITY;
  #isWoken = false;
  /** Whether `Replica.tickWrites` is enough for all commands since the last wake. */
  #areWrites = true;

  constructor(replica: Replica, codec: TestCodec, scheduler: Scheduler, machine: Machine) {
    this.replica = replica;
    this.codec = codec;
    this.#scheduler = scheduler;
    this.#machine = machine;
  }

  get state() {
    return this.#state;
  }

  /**
   * Asks for a tick after this turn, so that none comes in the middle of a command. Returns false
   * if one is already due.
   */
  wake(areWrites = false): boolean {
    this.#areWrites &&= areWrites;
    if (this.#isWoken) return false;
    this.#isWoken = true;
    const tick = () => {
      const wereWrites = this.#areWrites;
      [this.#isWoken, this.#areWrites] = [false, true];
      this.tick(wereWrites);
    };
    this.#scheduler.at(this.#scheduler.nowMs, () => this.#whenRunning(tick));
    return true;
  }

  /** Ends a turn now, and sets the timer for the next one. */
  tick(areWrites = false): void {
    const { replica } = this;
    const machine = this.#machine;
    if (this.#state === "stopped" || !machine.beforeTick()) return;
    const now = machine.now();
    const dueMs = areWrites ? replica.tickWrites(now) : undefined;
    if (dueMs === undefined) replica.tick(now);
    machine.afterTick();
    if (this.#state === "handing over" && replica.mayLeave) {
      this.#state = "leaving";
      machine.onLeaving?.();
      replica.leave(machine.now());
      this.tick();
    } else if (replica.hasLeft) machine.onLeft();
    else this.#arm((dueMs ?? replica.deadline()) + (machine.behindMs?.() ?? 0));
  }

  /** Like SIGTERM: the node serves its clients until it has handed over, and then leaves. */
  handOver(linger?: Linger): void {
    this.#state = "handing over";
    this.replica.handOver(this.#machine.now(), linger);
    this.tick();
  }

  stop(): void {
    this.#state = "stopped";
    this.#timerAtMs = Number.POSITIVE_INFINITY;
  }

  encode(frames: readonly Frame[]): Buffer {
    const clock = Math.max(this.replica.clockTime, stampTimeOf(this.#machine.now().wallMs));
    return this.codec.encode(frames, clock);
  }

  #arm(deadlineMs: number): void {
    const dueMs = Math.max(deadlineMs, this.#scheduler.nowMs);
    if (dueMs >= this.#timerAtMs) return;
    this.#timerAtMs = dueMs;
    this.#scheduler.at(dueMs, () => {
      if (this.#timerAtMs !== dueMs) return;
      this.#timerAtMs = Number.POSITIVE_INFINITY;
      const busyUntilMs = this.#machine.busyUntilMs?.() ?? 0;
      if (busyUntilMs > this.#scheduler.nowMs) this.#arm(busyUntilMs);
      else this.#whenRunning(() => this.tick());
    });
  }

  #whenRunning(run: () => void): void {
    if (this.#state === "stopped") return;
    if (this.#machine.whenRunning === undefined) run();
    else this.#machine.whenRunning(run);
  }
}
