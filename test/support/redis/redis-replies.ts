/** A reply as it came: `-` errors, `+` and `:` as text, and what is an array or a map as a list. */
export type RedisReply = string | null | { readonly type: string; readonly items: RedisReply[] };

/** Reads replies one after the other, without interpreting them. */
export class ReplyReader {
  #text = "";
  #position = 0;

  feed(bytes: Buffer): void {
    this.#text = this.#text.slice(this.#position) + bytes.toString("latin1");
    this.#position = 0;
  }

  /** Undefined: the next reply is not complete. */
  next(): RedisReply | undefined {
    const start = this.#position;
    const reply = this.#read();
    if (reply === undefined) this.#position = start;
    return reply;
  }

  /** What was fed and not read yet. */
  get rest(): string {
    return this.#text.slice(this.#position);
  }

  #read(): RedisReply | undefined {
    const lineEnd = this.#text.indexOf("\r\n", this.#position);
    if (lineEnd < 0) return undefined;
    const type = this.#text.charAt(this.#position);
    const line = this.#text.slice(this.#position + 1, lineEnd);
    this.#position = lineEnd + 2;
    if (type === "_" || (line === "-1" && type !== ":")) return null;
    if (type === "$" || type === "=") {
      const end = this.#position + Number(line);
      if (this.#text.length < end + 2) return undefined;
      const bytes = this.#text.slice(this.#position, end);
      this.#position = end + 2;
      return bytes;
    }
    if (!"*%~>".includes(type)) return type + line;
    const items: RedisReply[] = [];
    for (let left = Number(line) * (type === "%" ? 2 : 1); left > 0; left--) {
      const item = this.#read();
      if (item === undefined) return undefined;
      items.push(item);
    }
    return { type, items };
  }
}

export function allReplies(bytes: Buffer): RedisReply[] {
  const reader = new ReplyReader();
  reader.feed(bytes);
  const replies: RedisReply[] = [];
  for (let reply = reader.next(); reply !== undefined; reply = reader.next()) replies.push(reply);
  if (reader.rest !== "") throw new Error(`these are no replies: ${JSON.stringify(reader.rest)}`);
  return replies;
}

/** Each argument has one character a byte. */
export function encodeCommand(command: readonly string[]): Buffer {
  const parts = command.map((argument) => `$${argument.length}\r\n${argument}\r\n`);
  return Buffer.from(`*${command.length}\r\n${parts.join("")}`, "latin1");
}
