import type { Warning } from "../health/warnings.ts";
import { limits } from "../limits.ts";

export interface LogOutputOptions {
  /** As writeSync does: returns how many octets were taken, and throws when none can be. */
  readonly write: (bytes: Buffer) => number;
  /** The line that tells how many lines are missing before it. */
  readonly describeLoss: (lines: number, code: string) => string;
}

/**
 * Where the log goes: that may be a full disk, a closed pipe, or one that nobody reads. Lines are
 * lost then, and the process goes on; a stream of Node would throw, end for good with its first
 * error, or keep in memory what nobody reads.
 */
export class LogOutput {
  readonly #options: LogOutputOptions;
  /** What was not taken of the line written last: it comes before anything else. */
  #rest: Buffer = Buffer.alloc(0);
  #lost = 0;
  #code = "";
  #retry: NodeJS.Timeout | undefined;

  constructor(options: LogOutputOptions) {
    this.#options = options;
  }

  /** That lines cannot be written, as long as that lasts. */
  get warnings(): readonly Warning[] {
    if (this.#lost === 0) return [];
    const text =
      `the log has lost ${this.#lost} lines, since standard error takes none (${this.#code}): ` +
      "make room on its file system, or start the sidecar with another";
    return [{ code: "log_lost", text }];
  }

  write(line: string): void {
    if (!this.#catchUp() || !this.#put(Buffer.from(line))) this.#lost += 1;
    if (this.#isBehind()) this.#retryLater();
  }

  #isBehind(): boolean {
    return this.#lost > 0 || this.#rest.length > 0;
  }

  /** Writes what comes before the next line; whether that has gone. */
  #catchUp(): boolean {
    if (this.#rest.length > 0) this.#put(this.#rest);
    if (this.#rest.length === 0 && this.#lost > 0) {
      const note = this.#options.describeLoss(this.#lost, this.#code);
      if (this.#put(Buffer.from(note))) this.#lost = 0;
    }
    return !this.#isBehind();
  }

  /** Whether a part was taken at least: the rest follows then. */
  #put(bytes: Buffer): boolean {
    try {
      this.#rest = bytes.subarray(this.#options.write(bytes));
      return true;
    } catch (error) {
      this.#code = error instanceof Error && "code" in error ? String(error.code) : "unknown";
      return false;
    }
  }

  /** The next line may be days away. */
  #retryLater(): void {
    this.#retry ??= setTimeout(() => {
      this.#retry = undefined;
      if (!this.#catchUp()) this.#retryLater();
    }, limits.logRetryMs).unref();
  }
}
