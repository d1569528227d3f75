import { limits } from "../limits.ts";

/**
 * Follows a count of harm to users, such as that of refused commands. The count is looked at every
 * few seconds. Growth that comes soon after other growth belongs to the same incident.
 */
export class Harm {
  readonly #lastsMs: number;
  #count = 0;
  #grewMs = Number.NEGATIVE_INFINITY;
  /** When the latest incidents began, the oldest first. */
  #incidentsMs: number[] = [];

  constructor(lastsMs: number = limits.harmWindowMs) {
    this.#lastsMs = lastsMs;
  }

  note(count: number, nowMs: number): this {
    const hasGrown = count > this.#count;
    this.#count = count;
    if (!hasGrown) return this;
    this.#grewMs = nowMs;
    const lastMs = this.#incidentsMs.at(-1) ?? Number.NEGATIVE_INFINITY;
    if (nowMs >= lastMs + limits.harmIncidentMs)
      this.#incidentsMs = [...this.#incidentsMs, nowMs].slice(-limits.harmIncidentsMin);
    return this;
  }

  /** Notes the count, and returns whether it has grown within `lastsMs`, by any amount. */
  lasts(count: number, nowMs: number): boolean {
    return nowMs < this.note(count, nowMs).#grewMs + this.#lastsMs;
  }

  /** Whether the harm keeps recurring. One burst, as at the start of an app, is not enough. */
  goesOn(nowMs: number): boolean {
    const recent = this.#incidentsMs.filter((atMs) => nowMs < atMs + limits.harmWindowMs);
    return recent.length >= limits.harmIncidentsMin;
  }
}
