import { writeSync } from "node:fs";
import { OperatorError } from "../../base/operator-error.ts";

const readerGone = new AbortController();

/** This is aborted at the first write after the reader of stdout has gone, as in `sessioncast watch | head`. */
export const outputClosed: AbortSignal = readerGone.signal;

export function print(text: string): void {
  if (!outputClosed.aborted) process.stdout.write(`${text}\n`);
}

export function printJson(value: unknown): void {
  print(JSON.stringify(value, jsonValue));
}

export function printError(text: string): void {
  process.stderr.write(`${text}\n`);
}

/** Ignores write errors, for a process that must keep running. */
export function printIfPossible(text: string): void {
  try {
    writeSync(process.stdout.fd, `${text}\n`);
  } catch {
    // The disk is full, or the pipe is closed.
  }
}

/**
 * Without a listener, a closed pipe would end the process with a stack trace. Other errors on stdout
 * fail the command. Errors on stderr are ignored, because there is nowhere to report them.
 */
export function handleOutputErrors(): void {
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    readerGone.abort();
    if (error.code !== "EPIPE") throw unwritable(error);
  });
  process.stderr.on("error", () => {});
}

function unwritable(cause: NodeJS.ErrnoException): OperatorError {
  return new OperatorError(
    "E_OUTPUT",
    `standard output cannot be written to (${cause.code ?? cause.message})`,
    "Make room on its file system, or send it elsewhere",
    { cause },
  );
}

/** This JSON replacer converts the types that MessagePack can store in attributes but JSON lacks. */
export function jsonValue(_key: string, value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  if (value instanceof Map) return Object.fromEntries(value);
  if (value instanceof Set) return [...value];
  if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
  // A replacer sees a Buffer only after its `toJSON` has turned it into this form.
  const { type, data } = Object(value);
  if (type === "Buffer" && Array.isArray(data)) return Buffer.from(data).toString("base64");
  return value;
}

const progressEveryMs = 100;

/** Shows the progress of a long command on a terminal, and prints nothing elsewhere. */
export class Progress {
  readonly #isShown = process.stderr.isTTY === true;
  #shownMs = Number.NEGATIVE_INFINITY;

  show(text: string): void {
    const nowMs = performance.now();
    if (!this.#isShown || nowMs < this.#shownMs + progressEveryMs) return;
    this.#shownMs = nowMs;
    process.stderr.write(`\r\u001b[K${text}`);
  }

  /** Removes the line. */
  end(): void {
    if (this.#shownMs > 0) process.stderr.write("\r\u001b[K");
  }

  [Symbol.dispose](): void {
    this.end();
  }
}
