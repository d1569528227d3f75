import { backOffMs } from "../../base/back-off.ts";
import { limits } from "../limits.ts";
import type { Log } from "../log/log.ts";
import { compareWarnings, type WarningCode } from "./warning-codes.ts";

/** An ongoing problem that an operator should not overlook. */
export interface Warning {
  /** The kind of warning, which is also its event name in the log. */
  readonly code: WarningCode;
  /** Says what is wrong, where, and how to fix it. It may change while the warning lasts. */
  readonly text: string;
  /** The affected peers, if there are any. Each new one is logged. */
  readonly about?: readonly string[];
  /** A remark needs no action. It is logged at `info`, fails no `doctor` and fires no alert. */
  readonly isRemark?: boolean;
  /** A lesser warning that affects users now. It counts as critical meanwhile; see `Harm`. */
  readonly isHarmful?: boolean;
}

/** A health check, which returns its active warnings. It is called every few seconds. */
export type Condition = (nowMs: number) => readonly Warning[];

/** The logging state of one warning code. */
interface LogState {
  readonly sinceMs: number;
  /** The subjects of the warning that have been logged. */
  readonly logged: Set<string>;
  /** The time at which the warning cleared, or Infinity while it is active. */
  goneMs: number;
  /** How long the warning must stay clear before it is logged as over. */
  readonly clearForMs: number;
  isOver: boolean;
}

/**
 * Tracks all warnings. `stats` shows the active ones. A warning is logged once when it appears, at
 * `warn` under its code, and once when it is over, at `info` under `<code>_over`. If it returns
 * soon, it must stay clear for twice as long before it is logged as over again, so that a flapping
 * warning does not fill the log.
 *
 * src/README.md has the steps to add one.
 */
export class Warnings {
  readonly #log: Log;
  readonly #conditions: Condition[] = [];
  readonly #known = new Map<WarningCode, LogState>();

  constructor(log: Log) {
    this.#log = log;
  }

  watch(condition: Condition): void {
    this.#conditions.push(condition);
  }

  /** Runs the checks, logs what has changed, and returns the active warnings, the worst first. */
  look(nowMs: number): readonly Warning[] {
    const present = this.#conditions.flatMap((condition) => condition(nowMs)).sort(compareWarnings);
    for (const warning of present) this.#notePresent(warning, nowMs);
    const codes = new Set(present.map(({ code }) => code));
    for (const [code, known] of this.#known) {
      if (!codes.has(code)) this.#noteAbsent(code, known, nowMs);
    }
    return present;
  }

  #notePresent({ code, text, about = [""], isRemark }: Warning, nowMs: number): void {
    let known = this.#known.get(code);
    if (known === undefined || known.isOver) {
      known = {
        sinceMs: nowMs,
        logged: new Set(),
        goneMs: Number.POSITIVE_INFINITY,
        clearForMs: known
          ? backOffMs(known.clearForMs, 1, limits.warningOverMsMax)
          : limits.warningOverMs,
        isOver: false,
      };
      this.#known.set(code, known);
    }
    known.goneMs = Number.POSITIVE_INFINITY;
    const { logged } = known;
    const level = isRemark ? "info" : "warn";
    // A remark that turns into a warning is logged again.
    if (about.every((name) => logged.has(level + name))) return;
    for (const name of about) logged.add(level + name);
    this.#log[level](code, { text });
  }

  #noteAbsent(code: WarningCode, known: LogState, nowMs: number): void {
    known.goneMs = Math.min(known.goneMs, nowMs);
    if (!known.isOver && nowMs >= known.goneMs + known.clearForMs) {
      known.isOver = true;
      this.#log.info(`${code}_over`, { lastedMs: Math.round(known.goneMs - known.sinceMs) });
    }
    if (nowMs >= known.goneMs + limits.warningOverMsMax) this.#known.delete(code);
  }
}
