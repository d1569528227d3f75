import { BoundedMap } from "../../base/bounded-map.ts";
import { limits } from "./limits.ts";

/**
 * The ids of sessions that do not exist, as a complete node said a moment ago. A session that was
 * created since comes by the stream, as it does to any complete node.
 */
export class NegativeCache {
  /** When each id is forgotten, the earliest first. */
  readonly #untilMs = new BoundedMap<string, number>(limits.absencesMax);

  note(id: string, nowMs: number): void {
    this.#untilMs.set(id, nowMs + limits.absenceMs);
  }

  has(id: string): boolean {
    return this.#untilMs.has(id);
  }

  /** Forgets answers that are too old. */
  tick(nowMs: number): void {
    for (const [id, untilMs] of this.#untilMs) {
      if (nowMs < untilMs) return;
      this.#untilMs.delete(id);
    }
  }

  clear(): void {
    this.#untilMs.clear();
  }

  get dueMs(): number {
    const [dueMs] = this.#untilMs.values();
    return dueMs ?? Number.POSITIVE_INFINITY;
  }

  get size(): number {
    return this.#untilMs.size;
  }
}
