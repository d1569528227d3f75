import type { Value } from "../../../session/record.ts";
import { OutputBuffer } from "../../protocol/output-buffer.ts";
import type { Arguments } from "./arguments.ts";
import { type Oversize, type Refusal, type RefusalCounters, refusals } from "./refusals.ts";
import { headerBytesOf } from "./stored-value.ts";

const zero = 0x30;

type OnRefused = (reason: Refusal, command: Arguments, oversize?: Oversize) => void;

/** Writes replies in RESP2 or RESP3, whichever the client has asked for. */
export class ReplyWriter extends OutputBuffer {
  /** The protocol of the client that is being served. */
  isResp3 = false;
  /** The command that is answered now. */
  command: Arguments | undefined;
  /** What is written beyond this position may be overwritten, and must be taken back. */
  positionMax = Number.POSITIVE_INFINITY;
  readonly #counters: RefusalCounters;
  readonly #onRefused: OnRefused | undefined;

  constructor(counters: RefusalCounters, onRefused?: OnRefused) {
    super();
    this.#onRefused = onRefused;
    this.#counters = counters;
  }

  /** Whether the reply is too long. A command that only reads may stop then. */
  get isOver(): boolean {
    return this.position > this.positionMax;
  }

  /** Returns a writer for the same command with its own buffer, which may outlast the turn. */
  fork(): ReplyWriter {
    const fork = new ReplyWriter(this.#counters, this.#onRefused);
    fork.isResp3 = this.isResp3;
    fork.command = this.command;
    return fork;
  }

  /** Appends the output of a fork. */
  append(written: Buffer): void {
    this.copy(written, 0, written.length);
  }

  ok(): void {
    this.latin1("+OK\r\n");
  }

  status(text: string): void {
    this.latin1(`+${text}\r\n`);
  }

  /** `text` replaces the reason's usual error. */
  refuse(reason: Refusal | Oversize, text?: string): void {
    if (typeof reason === "string") this.#error(reason, text ?? refusals[reason]);
    else this.#error("tooLarge", `${refusals.tooLarge} of ${reason.limit} bytes`, reason);
  }

  integer(value: number | bigint): void {
    if (typeof value === "number" && value >= 0 && value < 10) {
      this.reserve(4);
      this.buffer[this.end++] = 0x3a;
      this.buffer[this.end++] = zero + value;
      this.#lineEnd();
    } else this.latin1(`:${value}\r\n`);
  }

  null(): void {
    this.latin1(this.isResp3 ? "_\r\n" : "$-1\r\n");
  }

  nullArray(): void {
    this.latin1(this.isResp3 ? "_\r\n" : "*-1\r\n");
  }

  /** Writes a byte string. */
  bulk(raw: string): void {
    this.#header(0x24, raw.length);
    this.latin1(raw);
    this.#end();
  }

  /** Writes text for people, which RESP3 marks as verbatim. */
  verbatim(text: string, format = "txt"): void {
    if (this.isResp3) this.latin1(`=${text.length + 4}\r\n${format}:${text}\r\n`);
    else this.bulk(text);
  }

  /** Writes a stored value in one copy. The RESP length then overwrites its MessagePack header. */
  value(value: Value): void {
    const headerBytes = headerBytesOf(value.charCodeAt(0));
    const bytes = value.length - headerBytes;
    // A value of another writer may have a longer header than it needs.
    if (headerBytes > 3 + digitsOf(bytes)) {
      this.bulk(value.slice(headerBytes));
      return;
    }
    this.reserve(value.length + 16);
    const start = this.end;
    const from = start + 3 + digitsOf(bytes) - headerBytes;
    this.end = from;
    this.latin1(value);
    const { end } = this;
    this.end = start;
    this.#header(0x24, bytes);
    this.end = end;
    this.#end();
  }

  /** Copies a value straight from the store, without its header. */
  copyValue(source: Uint8Array, start: number, bytes: number): void {
    const headerBytes = headerBytesOf(source[start] as number);
    this.#header(0x24, bytes - headerBytes);
    this.copy(source, start + headerBytes, bytes - headerBytes);
    this.#end();
  }

  array(count: number): void {
    this.#header(0x2a, count);
  }

  map(pairs: number): void {
    if (this.isResp3) this.#header(0x25, pairs);
    else this.#header(0x2a, 2 * pairs);
  }

  set(count: number): void {
    this.#header(this.isResp3 ? 0x7e : 0x2a, count);
  }

  /** Starts a message that the client has not asked for. */
  push(count: number): void {
    this.#header(this.isResp3 ? 0x3e : 0x2a, count);
  }

  double(value: string): void {
    if (this.isResp3) this.latin1(`,${value}\r\n`);
    else this.bulk(value);
  }

  boolean(value: boolean): void {
    if (this.isResp3) this.latin1(value ? "#t\r\n" : "#f\r\n");
    else this.integer(value ? 1 : 0);
  }

  bigNumber(digits: string): void {
    if (this.isResp3) this.latin1(`(${digits}\r\n`);
    else this.bulk(digits);
  }

  /** A reply that is too long takes no further memory. */
  protected override reserve(bytes: number): void {
    if (this.end + bytes <= this.buffer.length) return;
    if (this.isOver) this.truncate(this.positionMax + 1);
    super.reserve(bytes);
  }

  #error(reason: Refusal, text: string, oversize?: Oversize): void {
    this.#counters[reason] += 1;
    if (this.command !== undefined) this.#onRefused?.(reason, this.command, oversize);
    this.latin1(`-${text.replace(/[\r\n]/g, " ")}\r\n`);
  }

  #header(tag: number, count: number): void {
    this.reserve(16);
    this.buffer[this.end] = tag;
    const digits = digitsOf(count);
    let rest = count;
    for (let at = this.end + digits; at > this.end; at--) {
      const shorter = Math.floor(rest / 10);
      this.buffer[at] = zero + rest - 10 * shorter;
      rest = shorter;
    }
    this.end += 1 + digits;
    this.#lineEnd();
  }

  #end(): void {
    this.reserve(2);
    this.#lineEnd();
  }

  #lineEnd(): void {
    this.buffer[this.end++] = 0x0d;
    this.buffer[this.end++] = 0x0a;
  }
}

function digitsOf(count: number): number {
  let digits = 1;
  for (let bound = 10; count >= bound; bound *= 10) digits += 1;
  return digits;
}
