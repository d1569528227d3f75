import { limits } from "../../support/limits.ts";
import { hold } from "./violation.ts";

export interface Expected {
  readonly value: string;
  /** The value must be readable before the first time, and must not be from the second on. */
  readonly fromMs: number;
  readonly toMs: number;
}

/** What one server would hold under each key. It knows nothing of stamps, marks or tombstones. */
export class LifetimeModel {
  readonly judged = { alive: 0, ended: 0, events: 0 };
  readonly #keys = new Map<string, Expected>();
  readonly #histories = new Map<string, string[]>();

  /** Returns null if the key has ended, and undefined if it may end within `marginMs` of now. */
  at(key: string, nowMs: number, marginMs = 0): Expected | null | undefined {
    const expected = this.#keys.get(key);
    if (expected === undefined || nowMs >= expected.toMs) return null;
    return nowMs + marginMs < expected.fromMs ? expected : undefined;
  }

  wrote(key: string, what: string, nowMs: number, expected: Expected | null): void {
    const history = this.#histories.get(key) ?? [];
    this.#histories.set(key, [...history.slice(-7), `${Math.round(nowMs)} ${what}`]);
    if (expected === null) return void this.#keys.delete(key);
    // The manual says that an end which moves by no more than this is not remembered.
    const beforeMs = this.#keys.get(key)?.toMs ?? 0;
    const isSlight = beforeMs > expected.toMs && beforeMs <= expected.toMs + limits.expirySlotMs;
    this.#keys.set(key, isSlight ? { ...expected, toMs: beforeMs } : expected);
  }

  /** Judges a read that was sent and answered at these times. */
  read(key: string, value: string | null, node: number, sentMs: number, nowMs: number): void {
    const expected = this.at(key, sentMs, nowMs - sentMs);
    if (expected === undefined) return;
    this.judged[expected ? "alive" : "ended"] += 1;
    const fact = () =>
      `node ${node} reads ${value} at ${Math.round(nowMs)} after ${this.#histories.get(key)?.join(" | ")}`;
    if (expected === null) hold(value === null, "ended-stays-ended", fact);
    else hold(value === expected.value, "lives-until-its-end", fact);
  }
}
