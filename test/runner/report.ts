/** Counts the results of the test processes, and describes the failures and skips. */
import { relative, resolve } from "node:path";
import { inspect } from "node:util";
import { isAcceptedSkip } from "./expected-skips.ts";
import { type Job, layerOf } from "./plan.ts";

/** The fields of an event of `node:test` that the report uses. */
export interface TestEvent {
  readonly type: string;
  readonly data: {
    readonly name?: string;
    readonly message?: string;
    readonly file?: string;
    readonly line?: number;
    readonly nesting?: number;
    readonly details?: {
      readonly type?: string;
      readonly duration_ms?: number;
      readonly error?: Error & { readonly failureType?: string };
    };
    readonly skip?: string | boolean;
    readonly todo?: string | boolean;
  };
}

/** Each process ends with these totals, which the summary replaces. */
const total = /^(?:tests|suites|pass|fail|cancelled|skipped|todo|duration_ms) [\d.]+$/;

const indented = (text: string): string => text.trimEnd().replace(/^/gm, "    ");

function increment(counts: Map<string, number>, key: string, by = 1): void {
  counts.set(key, (counts.get(key) ?? 0) + by);
}

function skipReasonOf({ skip, todo }: TestEvent["data"]): string | undefined {
  const mark = [skip, todo].find((each) => each !== undefined && each !== false);
  if (mark === undefined) return undefined;
  // A skip without a reason is `true` or the empty string.
  return mark === true || mark === "" ? "no reason is given" : `${mark}`;
}

/** Returns what the process of a job has printed, with the diagnostics of its tests. */
function outputOf(events: readonly TestEvent[]): string {
  const textOf = ({ type, data: { message = "" } }: TestEvent): string => {
    if (type === "test:diagnostic") return total.test(message) ? "" : `${message}\n`;
    return type === "test:stdout" || type === "test:stderr" ? message : "";
  };
  return events.map(textOf).join("");
}

export class Report {
  readonly #passedByLayer = new Map<string, number>();
  readonly #skipsByReason = new Map<string, number>();
  readonly #msByFile = new Map<string, number>();
  readonly #failures: string[] = [];
  readonly #skipPolicy: string | undefined;

  constructor(skipPolicy: string | undefined) {
    this.#skipPolicy = skipPolicy;
  }

  /** A run in which no test has passed has shown nothing, so it is no success. */
  get isSuccess(): boolean {
    return this.#failures.length === 0 && this.#passedByLayer.size > 0;
  }

  /** Counts the events of a finished job, and returns one line per test for `--verbose`. */
  add(job: Job, script: string, events: readonly TestEvent[]): string {
    const failuresBefore = this.#failures.length;
    let lines = `${job.name}\n`;
    for (const event of events) {
      const sign = this.#count(job, script, event);
      const { name, details } = event.data;
      if (sign !== undefined)
        lines += `  ${sign} ${name} (${details?.duration_ms?.toFixed()} ms)\n`;
    }
    const output = outputOf(events);
    if (output === "") return lines;
    if (this.#failures.length > failuresBefore) {
      this.#failures.push(`${this.#failures.pop()}\n  output of ${job.name}:\n${indented(output)}`);
    }
    return `${lines}${indented(output)}\n`;
  }

  /** Returns the sign of the result, or undefined if the event is not the result of a test. */
  #count(job: Job, script: string, { type, data }: TestEvent): string | undefined {
    if (type !== "test:pass" && type !== "test:fail") return undefined;
    const { name = "", file, line = 1, details } = data;
    // Node names the module that has called `test`, which may be a helper of several test files.
    const testFile = job.files.length === 1 ? script : file;
    if (data.nesting === 0 && testFile !== undefined)
      increment(this.#msByFile, relative(".", testFile), details?.duration_ms ?? 0);
    const fail = (text: string): string => {
      const place = file === undefined ? job.name : `${relative(".", file)}:${line}`;
      this.#failures.push(`✖ ${name}\n  at ${place}\n${indented(text)}`);
      return "✖";
    };
    if (type === "test:fail") {
      if (details?.error?.failureType === "subtestsFailed") return "✖";
      return fail(inspect(details?.error?.cause ?? details?.error));
    }
    const reason = skipReasonOf(data);
    if (reason !== undefined) {
      if (!isAcceptedSkip(reason, this.#skipPolicy)) return fail(`unexpected skip: ${reason}`);
      increment(this.#skipsByReason, reason);
      return "-";
    }
    // Node reports a script without tests as one passed test that has the name of the script.
    if (details?.type === "suite" || resolve(name) === script) return undefined;
    increment(this.#passedByLayer, layerOf(job.name));
    return "✔";
  }

  /** Shows where a `[slow]` mark is missing. The time to load a file is not included. */
  slowestFiles(): string {
    const slowest = [...this.#msByFile].sort(([, one], [, other]) => other - one).slice(0, 10);
    const lines = slowest.map(([file, ms]) => `${(ms / 1_000).toFixed(1).padStart(7)} s ${file}\n`);
    return `slowest files:\n${lines.join("")}`;
  }

  summary(): string {
    const sum = (counts: Map<string, number>): number =>
      [...counts.values()].reduce((one, other) => one + other, 0);
    const [passed, skipped] = [sum(this.#passedByLayer), sum(this.#skipsByReason)];
    const lines = [
      ...[...this.#passedByLayer].map(([layer, count]) => `${layer}: ${count} passed`).sort(),
      ...[...this.#skipsByReason].map(([reason, count]) => `${count} skipped: ${reason}`),
      ...(this.#failures.length > 0 ? ["\n✖ failing tests:\n"] : []),
      ...this.#failures.map((failure) => `${failure}\n`),
      `${passed} passed, ${this.#failures.length} failed, ${skipped} skipped`,
    ];
    return `${lines.join("\n")}\n`;
  }
}
