import { codeOf } from "../../base/error-code.ts";
import type { Warning } from "../health/warnings.ts";
import { limits } from "../limits.ts";

export interface LogOutputOptions {
  /** Like `writeSync`, returns the number of bytes written, and throws if it can write none. */
  readonly write: (bytes: Buffer) => number;
  /** Formats the line that reports how many lines were lost. */
  readonly describeLoss: (lines: number, code: string) => string;
}

/**
 * Writes log lines to an output that may be a full disk, a closed pipe, or a pipe that nobody
 * reads. In those cases it drops lines and the process continues. A Node stream would throw, close
 * permanently on its first error, or buffer without limit.
 */
export class LogOutput {
  readonly #options: LogOutputOptions;
  /** The unwritten remainder of the last line, which must be written before anything else. */
  #rest: Buffer = Buffer.alloc(0);
  #lost = 0;
  #code = "";
  #retry: NodeJS.Timeout | undefined;

  constructor(options: LogOutputOptions) {
    this.#options = options;
  }

  /** The warning that lines are being lost, for as long as that lasts. */
  get warnings(): readonly Warning[] {
    if (this.#lost === 0) return [];
    const text =
      `the log has lost ${this.#lost} lines, since standard error cannot be written (${this.#code}): ` +
      "free space on its file system, or send the log elsewhere";
    return [{ code: "log_lost", text }];
  }

  write(line: string): void {
    if (!this.#catchUp() || !this.#put(Buffer.from(line))) this.#lost += 1;
    if (this.#isBehind()) this.#retryLater();
  }

  #isBehind(): boolean {
    return this.#lost > 0 || this.#rest.length > 0;
  }

  /** Writes the remainder and the report of lost lines. Returns whether both are complete. */
  #catchUp(): boolean {
    if (this.#rest.length > 0) this.#put(this.#rest);
    if (this.#rest.length === 0 && this.#lost > 0) {
      const note = this.#options.describeLoss(this.#lost, this.#code);
      if (this.#put(Buffer.from(note))) this.#lost = 0;
    }
    return !this.#isBehind();
  }

  /** Returns whether any bytes were written, and keeps the remainder for later. */
  #put(bytes: Buffer): boolean {
    try {
      this.#rest = bytes.subarray(this.#options.write(bytes));
      return true;
    } catch (error) {
      this.#code = codeOf(error) ?? "unknown";
      return false;
    }
  }

  /** Retries on a timer, since the next log line may be days away. */
  #retryLater(): void {
    this.#retry ??= setTimeout(() => {
      this.#retry = undefined;
      if (!this.#catchUp()) this.#retryLater();
    }, limits.logRetryMs).unref();
  }
}
