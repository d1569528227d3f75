import { isAscii } from "node:buffer";
import { limits as socketLimits } from "../../socket/limits.ts";
import { limits } from "../limits.ts";
import { Arguments } from "./arguments.ts";
import { splitInline } from "./inline-command.ts";

const noBytes = Buffer.alloc(0);
/** Above this many digits a length is wrong, whatever it says. */
const digitsMax = 10;

const star = 0x2a;
const dollar = 0x24;
const carriageReturn = 0x0d;
const newline = 0x0a;

/** The line is not here yet, or is no number. */
const incomplete = -2;
const invalid = -3;

/**
 * Cuts a client's bytes into commands. It keeps its place within an incomplete one, so that bytes
 * are looked at once, however small the pieces are in which they come. The caller pulls: it calls
 * `feed` with a chunk, then `next`. If several commands are there, they are cut together, so that
 * their keys can be looked up together.
 */
export class CommandStream {
  readonly #cut: (commands: readonly Arguments[]) => void;
  /** Used again in turns: as many as are cut ahead, and the one that is incomplete. */
  readonly #pool: Arguments[] = [new Arguments()];
  #place = 0;
  #ahead: Arguments[] = [];
  #taken = 0;
  #buffer: Buffer = noBytes;
  /** The memory is this stream's own, and may have room behind `#end`. */
  #isOwn = false;
  /** One look at a whole chunk costs less than one at each text in it. */
  #isAscii = false;
  /** The command under way begins here. */
  #base = 0;
  #position = 0;
  #end = 0;
  /** How many arguments it has; 0: its first line has not been read. */
  #expected = 0;
  /** The length of the argument that comes; -1: that has not been read. */
  #argumentBytes = -1;
  #fault: string | undefined;
  /** The bytes of empty lines and empty commands since the last real one. */
  #skippedBytes = 0;

  /** `cut` is called with the commands that come next, if there are several. */
  constructor(cut: (commands: readonly Arguments[]) => void = () => {}) {
    this.#cut = cut;
  }

  /** Why nothing more of this client can be understood, in Redis' words. */
  get fault(): string | undefined {
    return this.#taken < this.#ahead.length ? undefined : this.#fault;
  }

  /** Bytes that were fed and belong to no command that `next` has returned. */
  get unread(): number {
    return this.#end - this.#base;
  }

  /** The same, and the empty lines before them. */
  get bytesSinceCommand(): number {
    return this.#skippedBytes + this.unread;
  }

  get heldBytes(): number {
    return this.#isOwn ? this.#buffer.length : this.unread;
  }

  /** The chunk is read in place and must not change until `next` has returned undefined. */
  feed(chunk: Buffer): void {
    const { unread } = this;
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
      const grown = Buffer.allocUnsafe(needed + Math.min(needed, limits.redisInputSpareBytesMax));
      this.#buffer.copy(grown, 0, this.#base, this.#end);
      this.#buffer = grown;
      this.#isOwn = true;
      this.#isAscii = false;
      this.#position -= this.#base;
      this.#base = 0;
      this.#end = unread;
    }
    chunk.copy(this.#buffer, this.#end);
    this.#end += chunk.length;
  }

  /**
   * Undefined: there is no whole command yet, or there is a `fault`. The arguments are valid until
   * the next call. At most `countMax` commands are cut ahead, this one included.
   */
  next(countMax = 1): Arguments | undefined {
    if (this.#taken < this.#ahead.length) return this.#ahead[this.#taken++];
    this.#ahead = [];
    this.#taken = 1;
    // A client that sends one command at a time always gets the same one, which stays in the cache.
    if (this.#expected === 0) this.#place = 0;
    const first = this.#cutOne();
    if (first === undefined || this.unread === 0) return first;
    this.#ahead.push(first);
    while (this.#ahead.length < Math.min(countMax, socketLimits.localRequestsAheadMax)) {
      const command = this.#cutOne();
      if (command === undefined) break;
      this.#ahead.push(command);
    }
    if (this.#ahead.length > 1) this.#cut(this.#ahead);
    return first;
  }

  /** The commands that were cut ahead, as `next` will return them. */
  get upcoming(): readonly Arguments[] {
    return this.#ahead.slice(this.#taken);
  }

  #cutOne(): Arguments | undefined {
    const found = this.#found();
    while (this.#fault === undefined && this.#position < this.#end) {
      if (this.#expected === 0) {
        found.clear();
        if (this.#buffer[this.#position] !== star) {
          if (!this.#readInline()) break;
          if (found.count > 0) return this.#complete(found);
          continue;
        }
        if (!this.#readCount()) break;
        continue;
      }
      if (!this.#readArgument()) break;
      if (found.count < this.#expected) continue;
      found.locate(this.#buffer, this.#base, this.#isAscii);
      this.#begin();
      return this.#complete(found);
    }
    if (this.#base === this.#end) this.#buffer = noBytes;
    return undefined;
  }

  #complete(command: Arguments): Arguments {
    this.#skippedBytes = 0;
    this.#place = (this.#place + 1) % (socketLimits.localRequestsAheadMax + 1);
    this.#pool[this.#place] ??= new Arguments();
    return command;
  }

  /** The next command begins where the last one ended. */
  #begin(): void {
    this.#skippedBytes += this.#position - this.#base;
    this.#base = this.#position;
    this.#expected = 0;
  }

  #found(): Arguments {
    return this.#pool[this.#place] as Arguments;
  }

  #readCount(): boolean {
    const count = this.#readNumber();
    if (count === incomplete) return false;
    if (count === invalid || count > limits.redisArgumentsMax) {
      return this.#fail("invalid multibulk length");
    }
    if (count <= 0) this.#begin();
    else this.#expected = count;
    return true;
  }

  #readArgument(): boolean {
    if (this.#argumentBytes < 0) {
      const first = this.#buffer[this.#position] as number;
      if (first !== dollar) {
        return this.#fail(`expected '$', got '${String.fromCharCode(first)}'`);
      }
      const bytes = this.#readNumber();
      if (bytes === incomplete) return false;
      const start = this.#position - this.#base;
      if (bytes < 0 || start + bytes > limits.redisCommandBytesMax) {
        return this.#fail("invalid bulk length");
      }
      this.#argumentBytes = bytes;
    }
    const end = this.#position + this.#argumentBytes;
    // The line end behind it belongs to it, and its content does not matter to Redis either.
    if (this.#end < end + 2) return false;
    this.#found().add(this.#position - this.#base, end - this.#base);
    this.#position = end + 2;
    this.#argumentBytes = -1;
    return true;
  }

  /** Reads the number behind the next byte, and the end of its line. */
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

  /** A line of words, as a person types it. */
  #readInline(): boolean {
    const lineEnd = this.#buffer.subarray(0, this.#end).indexOf(newline, this.#position);
    const bytes = (lineEnd < 0 ? this.#end : lineEnd) - this.#base;
    if (bytes > limits.redisInlineBytesMax) return this.#fail("too big inline request");
    if (lineEnd < 0) return false;
    const words = splitInline(this.#buffer.toString("latin1", this.#base, lineEnd));
    if (words === undefined) return this.#fail("unbalanced quotes in request");
    this.#position = lineEnd + 1;
    this.#begin();
    let line = "";
    for (const word of words) {
      line += `$${word.length}\r\n`;
      this.#found().add(line.length, line.length + word.length);
      line += `${word}\r\n`;
    }
    this.#found().locate(Buffer.from(line, "latin1"), 0);
    return true;
  }

  #fail(fault: string): false {
    this.#fault = fault;
    return false;
  }
}
