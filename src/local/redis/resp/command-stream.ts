import { isAscii } from "node:buffer";
import { limits as socketLimits } from "../../socket/limits.ts";
import { limits } from "../limits.ts";
import { Arguments } from "./arguments.ts";
import { splitInline } from "./inline-command.ts";

const noBytes = Buffer.alloc(0);
/** A length with more digits is invalid. */
const digitsMax = 10;

const star = 0x2a;
const dollar = 0x24;
const carriageReturn = 0x0d;
const newline = 0x0a;

/** `#readNumber` returns these in place of a number. */
const incomplete = -2;
const invalid = -3;

/** A command that exceeds the limit of its size or of its arguments. */
export interface Overlong {
  /** The arguments before the one that was too long. */
  readonly start: Arguments;
  readonly argumentBytes: number;
}

/**
 * Parses a client's bytes into commands. It keeps its place in an incomplete command, so each byte
 * is read once, however small the chunks are. The caller calls `feed` with a chunk, then `next`.
 * Pipelined commands are parsed ahead, so that they share a reading of the clock, and a lease.
 */
export class CommandStream {
  /** The announced length of an argument that is still arriving, or -1 until that is read. */
  awaitedBytes = -1;
  /** The command that has caused the `fault` by its length, if any. */
  overlong: Overlong | undefined;
  readonly #onBatch: () => void;
  /** Reusable argument objects: one per parsed command, plus one being parsed. */
  readonly #pool: Arguments[] = [new Arguments()];
  #poolIndex = 0;
  #ahead: Arguments[] = [];
  #taken = 0;
  #buffer: Buffer = noBytes;
  /** Whether the stream has allocated the buffer, which may then have room after `#end`. */
  #isOwn = false;
  /** Checking a whole chunk costs less than checking each argument. */
  #isAscii = false;
  /** The command being parsed starts here. */
  #base = 0;
  #position = 0;
  #end = 0;
  /** Its number of arguments, or 0 until its first line is read. */
  #expected = 0;
  #fault: string | undefined;
  /** The bytes of empty lines and empty commands since the last real one. */
  #skippedBytes = 0;
  #fedBytes = 0;

  /** `onBatch` is called before the first of the commands that were parsed at once. */
  constructor(onBatch: () => void = () => {}) {
    this.#onBatch = onBatch;
  }

  /** The protocol error that ends this client's input, in Redis' words. */
  get fault(): string | undefined {
    return this.#taken < this.#ahead.length ? undefined : this.#fault;
  }

  /** The arguments of the incomplete command that have arrived. They are valid until the next `feed`. */
  get arrived(): Arguments {
    this.#current().locate(this.#buffer, this.#base);
    return this.#current();
  }

  /** Bytes that were fed and belong to no command that `next` has returned. */
  get unread(): number {
    return this.#end - this.#base;
  }

  /** The unread bytes plus the empty lines before them. */
  get bytesSinceCommand(): number {
    return this.#skippedBytes + this.unread;
  }

  get heldBytes(): number {
    return this.#isOwn ? this.#buffer.length : this.unread;
  }

  /** The chunk is read in place and must not change until `next` has returned undefined. */
  feed(chunk: Buffer): void {
    const { unread } = this;
    this.#fedBytes += chunk.length;
    if (unread === 0) {
      this.#buffer = chunk;
      this.#isOwn = false;
      this.#isAscii = isAscii(chunk);
      this.#base = 0;
      this.#position = 0;
      this.#end = chunk.length;
      return;
    }
    if (!this.#isOwn || this.#end + chunk.length > this.#buffer.length) {
      const needed = unread + chunk.length;
      this.#moveTo(Buffer.allocUnsafe(needed + Math.min(needed, limits.redisInputSpareBytesMax)));
    }
    chunk.copy(this.#buffer, this.#end);
    this.#end += chunk.length;
  }

  /**
   * Returns the next command, or undefined if it is incomplete or there is a `fault`. It is valid
   * until the next call. At most `countMax` commands are parsed ahead, including this one.
   */
  next(countMax = 1): Arguments | undefined {
    if (this.#taken < this.#ahead.length) return this.#ahead[this.#taken++];
    this.#ahead = [];
    this.#taken = 1;
    // A client that does not pipeline always reuses one object, which stays in the CPU cache.
    if (this.#expected === 0) this.#poolIndex = 0;
    const first = this.#parseOne();
    if (first !== undefined) this.#onBatch();
    if (first === undefined || this.unread === 0) return first;
    this.#ahead.push(first);
    while (this.#ahead.length < Math.min(countMax, socketLimits.localRequestsAheadMax)) {
      const command = this.#parseOne();
      if (command === undefined) break;
      this.#ahead.push(command);
    }
    return first;
  }

  /** The commands that were parsed ahead, in the order in which `next` will return them. */
  get upcoming(): readonly Arguments[] {
    return this.#ahead.slice(this.#taken);
  }

  /** Lets go of the memory of the commands that `next` has returned, which must no longer be used. */
  releaseCommands(): void {
    // Later commands are copied, since they would keep the whole buffer.
    this.#ahead = this.upcoming.map((command) => command.copy());
    this.#taken = 0;
    for (const command of this.#pool) command.locate(noBytes, 0);
    if (this.#isOwn && this.unread > 0) this.#moveTo(Buffer.allocUnsafe(this.unread));
  }

  #moveTo(buffer: Buffer): void {
    const { unread } = this;
    this.#buffer.copy(buffer, 0, this.#base, this.#end);
    this.#buffer = buffer;
    this.#isOwn = true;
    this.#isAscii = false;
    this.#position -= this.#base;
    this.#base = 0;
    this.#end = unread;
  }

  #parseOne(): Arguments | undefined {
    const current = this.#current();
    while (this.#fault === undefined && this.#position < this.#end) {
      if (this.#expected === 0) {
        current.clear();
        current.offset = this.#fedBytes - (this.#end - this.#position);
        if (this.#buffer[this.#position] !== star) {
          if (!this.#readInline()) break;
          if (current.count > 0) return this.#complete(current);
          continue;
        }
        if (!this.#readCount()) break;
        continue;
      }
      if (!this.#readArgument()) break;
      if (current.count < this.#expected) continue;
      current.locate(this.#buffer, this.#base, this.#isAscii);
      this.#startCommand();
      return this.#complete(current);
    }
    if (this.#base === this.#end) this.#buffer = noBytes;
    return undefined;
  }

  #complete(command: Arguments): Arguments {
    this.#skippedBytes = 0;
    this.#poolIndex = (this.#poolIndex + 1) % (socketLimits.localRequestsAheadMax + 1);
    this.#pool[this.#poolIndex] ??= new Arguments();
    return command;
  }

  #startCommand(): void {
    this.#skippedBytes += this.#position - this.#base;
    this.#base = this.#position;
    this.#expected = 0;
  }

  #current(): Arguments {
    return this.#pool[this.#poolIndex] as Arguments;
  }

  #readCount(): boolean {
    const count = this.#readNumber();
    if (count === incomplete) return false;
    if (count > limits.redisArgumentsMax) this.#noteOverlong(0);
    if (count === invalid || count > limits.redisArgumentsMax) {
      return this.#fail("invalid multibulk length");
    }
    if (count <= 0) this.#startCommand();
    else this.#expected = count;
    return true;
  }

  #readArgument(): boolean {
    if (this.awaitedBytes < 0) {
      const first = this.#buffer[this.#position] as number;
      if (first !== dollar) {
        return this.#fail(`expected '$', got '${String.fromCharCode(first)}'`);
      }
      const bytes = this.#readNumber();
      if (bytes === incomplete) return false;
      const start = this.#position - this.#base;
      const isOverlong = start + bytes > limits.redisCommandBytesMax;
      if (isOverlong) this.#noteOverlong(bytes);
      if (bytes < 0 || isOverlong) return this.#fail("invalid bulk length");
      this.awaitedBytes = bytes;
    }
    const end = this.#position + this.awaitedBytes;
    // Like Redis, this skips the two bytes of the line end without checking them.
    if (this.#end < end + 2) return false;
    this.#current().add(this.#position - this.#base, end - this.#base);
    this.#position = end + 2;
    this.awaitedBytes = -1;
    return true;
  }

  /** Reads the number after the type byte, and the line end. */
  #readNumber(): number {
    const buffer = this.#buffer;
    const end = this.#end;
    let at = this.#position + 1;
    const isNegative = buffer[at] === 0x2d && at < end;
    if (isNegative) at += 1;
    const first = at;
    let value = 0;
    for (; at < end && buffer[at] !== carriageReturn; at++) {
      const digit = (buffer[at] as number) - 0x30;
      if (digit < 0 || digit > 9 || at - first >= digitsMax) return invalid;
      value = value * 10 + digit;
    }
    if (at + 1 >= end) return incomplete;
    if (at === first) return invalid;
    this.#position = at + 2;
    return isNegative && value > 0 ? -1 : value;
  }

  /** Reads an inline command, which is a line of words as a person types it. */
  #readInline(): boolean {
    const lineEnd = this.#buffer.subarray(0, this.#end).indexOf(newline, this.#position);
    const bytes = (lineEnd < 0 ? this.#end : lineEnd) - this.#base;
    if (bytes > limits.redisInlineBytesMax) return this.#fail("too big inline request");
    if (lineEnd < 0) return false;
    const words = splitInline(this.#buffer.toString("latin1", this.#base, lineEnd));
    if (words === undefined) return this.#fail("unbalanced quotes in request");
    this.#position = lineEnd + 1;
    this.#startCommand();
    let line = "";
    for (const word of words) {
      line += `$${word.length}\r\n`;
      this.#current().add(line.length, line.length + word.length);
      line += `${word}\r\n`;
    }
    this.#current().locate(Buffer.from(line, "latin1"), 0);
    return true;
  }

  #noteOverlong(argumentBytes: number): void {
    this.overlong = { start: this.arrived.copy(), argumentBytes };
  }

  #fail(fault: string): false {
    this.#fault = fault;
    return false;
  }
}
