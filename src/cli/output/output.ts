import { spawn } from "node:child_process";
import { fstatSync, writeSync } from "node:fs";
import { OperatorError } from "../../base/operator-error.ts";

const readerGone = new AbortController();

/** Aborted when nobody reads what is printed any more, as in `sessioncast watch | head`. */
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

/**
 * A pipe tells that its reader has gone when something is written to it, and who watches may have
 * nothing to write for hours. GNU tail hears of it at once and ends by SIGPIPE; any other tail, or
 * none, changes nothing. Returns how to end this.
 */
export function watchReader(): () => void {
  if (!fstatSync(process.stdout.fd).isFIFO()) return () => {};
  const words = ["-f", "/dev/null", `--pid=${process.pid}`];
  const tail = spawn("tail", words, { stdio: ["ignore", "inherit", "ignore"] });
  tail.on("error", () => {});
  tail.on("exit", (_, signal) => {
    if (signal === "SIGPIPE") readerGone.abort();
  });
  return () => tail.kill();
}

/** For a process that goes on whatever becomes of its output. */
export function printIfPossible(text: string): void {
  try {
    writeSync(process.stdout.fd, `${text}\n`);
  } catch {
    // A full disk, or a pipe that nobody reads any more.
  }
}

/**
 * Without a listener a closed pipe would end the process with a stack trace. Anything else that
 * keeps a command from showing what it was asked for is an error; of stderr nobody can be told.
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

/** Attributes are whatever the app stored; JSON lacks some of the types that msgpack carries. */
export function jsonValue(_key: string, value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  if (value instanceof Map) return Object.fromEntries(value);
  if (value instanceof Set) return [...value];
  if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
  if (isBufferJson(value)) return Buffer.from(value.data).toString("base64");
  return value;
}

/** What the `toJSON` of a Buffer has made of it before a replacer sees it. */
function isBufferJson(value: unknown): value is { readonly data: readonly number[] } {
  return (
    typeof value === "object" &&
    value !== null &&
    "type" in value &&
    value.type === "Buffer" &&
    "data" in value &&
    Array.isArray(value.data)
  );
}

const progressEveryMs = 100;

/** Tells on a terminal how far a long command is; elsewhere it says nothing. */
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
}
