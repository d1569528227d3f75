import { limits } from "../../protocol/limits.ts";
import type { Log } from "../log.ts";
import { compareWarnings, type WarningCode } from "./warning-codes.ts";

/** Something that lasts and that an operator should not overlook. */
export interface Warning {
  /** Names the kind: the event of its lines in the log. */
  readonly code: WarningCode;
  /** The fact, the place and the remedy. It may change while the warning lasts. */
  readonly text: string;
  /** The peers that it concerns, if it does: the log tells of each that is new. */
  readonly about?: readonly string[];
}

/** What is wrong at this moment, of one kind or several; called every few seconds. */
export type Condition = (nowMs: number) => readonly Warning[];

/** What is known of one code. */
interface Known {
  readonly sinceMs: number;
  /** What the log has told of. */
  readonly told: Set<string>;
  /** Since when it is not there any more; Infinity: it is. */
  goneMs: number;
  /** The log calls it over after such an absence. */
  readonly patienceMs: number;
  isOver: boolean;
}

/**
 * The one place for what lasts. `stats` shows it while it is there. The log tells once that it has
 * appeared, at `warn` under its code, and once that it is over, at `info` under `<code>_over`. What
 * comes back soon must stay away for twice as long before the log calls it over again, so that a
 * warning that comes and goes does not fill the log.
 *
 * To add one: its code in `warning-codes.ts`, then
 * `warnings.watch(() => (isWrong ? [{ code, text }] : []))`, and a line in config/OPERATION.md.
 */
export class Warnings {
  readonly #log: Log;
  readonly #conditions: Condition[] = [];
  readonly #known = new Map<WarningCode, Known>();

  constructor(log: Log) {
    this.#log = log;
  }

  watch(condition: Condition): void {
    this.#conditions.push(condition);
  }

  /** What is wrong at this moment, the worst first; the log hears what has changed. */
  look(nowMs: number): readonly Warning[] {
    const present = this.#conditions.flatMap((condition) => condition(nowMs)).sort(compareWarnings);
    for (const warning of present) this.#appear(warning, nowMs);
    const codes = new Set(present.map(({ code }) => code));
    for (const [code, known] of this.#known) {
      if (!codes.has(code)) this.#miss(code, known, nowMs);
    }
    return present;
  }

  #appear({ code, text, about = [""] }: Warning, nowMs: number): void {
    let known = this.#known.get(code);
    if (known === undefined || known.isOver) {
      const patienceMs = known === undefined ? limits.warningOverMs : known.patienceMs * 2;
      known = {
        sinceMs: nowMs,
        told: new Set(),
        goneMs: Number.POSITIVE_INFINITY,
        patienceMs: Math.min(patienceMs, limits.warningOverMsMax),
        isOver: false,
      };
      this.#known.set(code, known);
    }
    known.goneMs = Number.POSITIVE_INFINITY;
    const { told } = known;
    if (about.every((name) => told.has(name))) return;
    for (const name of about) told.add(name);
    this.#log.warn(code, { text });
  }

  #miss(code: WarningCode, known: Known, nowMs: number): void {
    known.goneMs = Math.min(known.goneMs, nowMs);
    if (!known.isOver && nowMs >= known.goneMs + known.patienceMs) {
      known.isOver = true;
      this.#log.info(`${code}_over`, { lastedMs: Math.round(known.goneMs - known.sinceMs) });
    }
    if (nowMs >= known.goneMs + limits.warningOverMsMax) this.#known.delete(code);
  }
}
