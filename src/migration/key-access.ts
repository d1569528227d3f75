import { isAscii } from "node:buffer";
import { hash } from "node:crypto";
import type { Redis } from "ioredis";
import { fitsList, isQueueName, LogoutRules, redisLimits } from "../local/redis/key-facts.ts";
import { reasonOf, redirectOf } from "../redis-connector/connector.ts";
import { type Host, nameOf } from "../redis-connector/engine-url.ts";
import type { Endpoint } from "./endpoint.ts";
import { expiringFields, hasExpiringFields } from "./field-ttls.ts";
import { wordBytes } from "./key-cost.ts";
import { limits } from "./limits.ts";
import type { Version } from "./three-way.ts";

/** The commands that read and write each type of collection. */
const kinds = {
  hash: { read: ["HGETALL"], add: "HSET", remove: "HDEL" },
  set: { read: ["SMEMBERS"], add: "SADD", remove: "SREM" },
  zset: { read: ["ZRANGE", "0", "-1", "WITHSCORES"], add: "ZADD", remove: "ZREM" },
  list: { read: ["LRANGE", "0"], add: "RPUSH" },
} as const;

export type Command = [name: string, ...words: (string | Buffer)[]];

/** All strings are latin1, with one character per byte. */
export interface Content extends Version {
  readonly type: keyof typeof kinds | "string";
  /** Fields or members with their values. A string is one item without a name, and a list has its indexes as names. */
  readonly items: ReadonlyMap<string, string>;
}

/** One key cannot be moved, and the run continues. The message completes "left out 3 keys ...". */
export class NotMoved extends Error {}

/** The key is a session of the native socket. */
export class NativeSession extends NotMoved {}

/** A key has changed or moved to another node during the copy, or a batch has to be split. */
export class Conflict extends Error {}

export interface Change {
  readonly key: Buffer;
  /** The target's content, as `read` has returned it. */
  readonly before: Content | undefined;
  readonly after: Content | undefined;
}

export interface WriteOptions {
  /** Commands for another database, which become part of the transaction. Only a sidecar takes them. */
  readonly beside: { readonly database: number; readonly commands: readonly Command[] };
  /** This key is watched again from the end of the transaction. */
  readonly watched: Buffer | undefined;
}

/** Reads and writes whole keys of one database, in pipelines. */
export class KeyAccess {
  /** The size of the values that `read` has returned so far. */
  bytesRead = 0;
  readonly #endpoint: Endpoint;
  readonly #database: number;
  readonly #rules: LogoutRules;
  readonly #byNode = new Map<string | undefined, Redis>();
  #node: Host | undefined;
  /** Servers before Redis 7.4 and Valkey 9 have no field TTLs, and neither has a sidecar. */
  #mayHaveFieldTtls: boolean;
  /** Whether the last batch had only strings. The next is then read without asking for its types. */
  #expectsStrings = false;

  constructor(endpoint: Endpoint, database: number, rules: LogoutRules = new LogoutRules()) {
    this.#rules = rules;
    this.#endpoint = endpoint;
    this.#database = database;
    this.#mayHaveFieldTtls = !endpoint.isSidecar;
  }

  /** Makes the next `write` fail if one of these keys changes from now on. */
  async watch(keys: readonly Buffer[]): Promise<void> {
    await this.ask([["UNWATCH"], ["WATCH", ...keys]]);
  }

  /** A list with over `listItems` items is read again with more, so that no long queue is read whole. */
  async read(
    keys: readonly Buffer[],
    listItems: number = limits.migrationListItemsFirst,
  ): Promise<(Content | NotMoved | undefined)[]> {
    // At the first import, a sidecar has none of the keys.
    if (this.#endpoint.isSidecar && (await this.ask([["EXISTS", ...keys]]))[0] === 0)
      return keys.map(() => undefined);
    const types = this.#expectsStrings ? keys.map(() => "string") : await this.#typesOf(keys);
    const wasExpected = this.#expectsStrings;
    this.#expectsStrings = false;
    const commands = keys.flatMap((key, at): Command[] => {
      const type = types[at] as string;
      if (!isMovable(type)) return [];
      const [name, ...words] = type === "string" ? ["GET"] : kinds[type].read;
      const last = type === "list" ? [String(listItems)] : [];
      return [
        [name, key, ...words, ...last],
        ["PTTL", key],
      ];
    });
    const replies = await this.#endpoint.serialized(() => this.ask(commands, wasExpected));
    /** The positions of the keys that were expected to be strings and are not, or are longer lists. */
    const others: number[] = [];
    const contents = types.map((type, at): Content | NotMoved | undefined => {
      if (type === "msgpack")
        return new NativeSession("of the native socket; export those to a file");
      if (!isMovable(type)) return type === "none" ? undefined : new NotMoved(`of type ${type}`);
      const [value, leftMs] = replies.splice(0, 2) as [Buffer | Buffer[] | Error | null, number];
      if (value instanceof Error) return void others.push(at);
      const texts = [value ?? []].flat().map((bytes) => bytes.toString("latin1"));
      if (texts.length === 0 && leftMs === -2) return undefined;
      if (texts.length === 0 || leftMs === -2) throw new Conflict();
      const obstacle = type === "list" ? this.#listObstacle(keys[at] as Buffer, texts) : undefined;
      if (obstacle !== undefined) return obstacle;
      if (type === "list" && texts.length > listItems) return void others.push(at);
      for (const { length } of texts) this.bytesRead += length;
      const items = itemsOf(type, texts);
      const endMs = leftMs < 0 ? Number.POSITIVE_INFINITY : Date.now() + leftMs;
      return { type, items, endMs, digest: digestOf(type, items) };
    });
    if (others.length > 0) {
      const again = others.map((at) => keys[at] as Buffer);
      const rest = await this.read(again, wasExpected ? listItems : 2 * listItems);
      for (const [index, at] of others.entries()) contents[at] = rest[index];
      if (wasExpected) return contents;
    }
    this.#expectsStrings = keys.length > 1 && types.every((type) => type === "string");
    if (wasExpected) return contents;
    const check = async (content: (typeof contents)[number], at: number) =>
      (await this.#hasFieldTtls(keys[at] as Buffer, content))
        ? new NotMoved(`with ${expiringFields}, which a sidecar would keep for ever`)
        : content;
    return await Promise.all(contents.map(check));
  }

  /** Whatever list a sidecar holds can be exported. */
  #listObstacle(key: Buffer, items: readonly string[]): NotMoved | undefined {
    if (this.#endpoint.isSidecar) return undefined;
    if (isQueueName(key.toString(), this.#rules)) return new NotMoved("of a job queue");
    const bytes = items.reduce((sum, { length }) => sum + length, 0);
    return fitsList(items.length, bytes) ? undefined : new NotMoved("with a list that is too long");
  }

  async #hasFieldTtls(key: Buffer, content: Content | NotMoved | undefined): Promise<boolean> {
    if (!this.#mayHaveFieldTtls || content instanceof NotMoved || content?.type !== "hash") {
      return false;
    }
    const fields = Array.from(content.items.keys(), (name) => Buffer.from(name, "latin1"));
    const connection = await this.#connection();
    const has = await hasExpiringFields(connection, key, fields).catch((error) => {
      throw this.#errorOf(error, connection);
    });
    if (has === undefined) this.#mayHaveFieldTtls = false;
    return has === true;
  }

  /** A sidecar reports native sessions as hashes. Only their encoding distinguishes them. */
  async #typesOf(keys: readonly Buffer[]): Promise<string[]> {
    const types = (await this.ask(keys.map((key) => ["TYPE", key]))).map(String);
    const hashes = this.#endpoint.isSidecar ? keys.filter((_, at) => types[at] === "hash") : [];
    const encodings = await this.ask(hashes.map((key) => ["OBJECT", "ENCODING", key]));
    const native = new Set(hashes.filter((_, at) => String(encodings[at]) === "msgpack"));
    return types.map((type, at) => (native.has(keys[at] as Buffer) ? "msgpack" : type));
  }

  /**
   * Applies the changes in one transaction, and returns the keys that the server has refused. A
   * hash or set is changed in place, because a sidecar treats the deletion of a session as a logout.
   */
  async write(
    changes: readonly Change[],
    { beside, watched }: WriteOptions,
  ): Promise<Map<Buffer, NotMoved>> {
    const commands = changes.flatMap(({ key, before, after }): Command[] => {
      const isOtherList = after?.type === "list" && before?.digest !== after.digest;
      const isReplaced = before !== undefined && (before.type !== after?.type || isOtherList);
      const writes = after ? changesOf(key, isReplaced ? undefined : before, after) : [];
      return isReplaced ? [["DEL", key], ...writes] : writes;
    });
    const ownCount = commands.length;
    if (beside.commands.length > 0) {
      commands.push(["SELECT", `${beside.database}`], ...beside.commands);
      commands.push(["SELECT", `${this.#database}`]);
    }
    // A sidecar would refuse this transaction, or even close the connection while receiving it.
    if (this.#endpoint.isSidecar && queuedBytes(commands) > redisLimits.redisQueueBytesMax) {
      throw new NotMoved("too large");
    }
    const next: Command[] = watched === undefined ? [] : [["WATCH", watched]];
    const all = await this.ask([["MULTI"], ...commands, ["EXEC"], ...next]);
    const replies = all[commands.length + 1];
    if (!Array.isArray(replies)) throw new Conflict();
    const refused = new Map<Buffer, NotMoved>();
    for (const [at, reply] of replies.entries()) {
      if (!(reply instanceof Error)) continue;
      if (at >= ownCount) throw this.#endpoint.failure(reply);
      refused.set(commands[at]?.[1] as Buffer, new NotMoved(`refused: ${reasonOf(reply)}`));
    }
    return refused;
  }

  /**
   * Sends all commands at once. After a redirection, the next ones go to the other node. With
   * `allowsWrongType`, that error is returned as the command's reply.
   */
  async ask(commands: readonly Command[], allowsWrongType = false): Promise<unknown[]> {
    if (commands.length === 0) return [];
    const connection = await this.#connection();
    const pipeline = connection.pipeline();
    for (const [name, ...words] of commands) pipeline.callBuffer(name, words.map(quickForm));
    const stall = () => connection.stream.destroy(new Error("Command timed out"));
    const timer = setTimeout(stall, limits.migrationReplyMsMax);
    const replies = await this.#endpoint.ask(pipeline.exec()).finally(() => clearTimeout(timer));
    return (replies ?? []).map(([error, reply]) => {
      if (error === null) return reply;
      if (allowsWrongType && reasonOf(error).startsWith("WRONGTYPE ")) return error;
      throw this.#errorOf(error, connection);
    });
  }

  async #connection(): Promise<Redis> {
    const name = this.#node && nameOf(this.#node);
    const connection =
      this.#byNode.get(name) ?? (await this.#endpoint.connect(this.#database, this.#node));
    // A timer for each command would cost a tenth of the run, so `ask` has one for each pipeline.
    connection.options.commandTimeout = undefined;
    this.#byNode.set(name, connection);
    return connection;
  }

  #errorOf(error: unknown, connection: Redis): Error {
    const reason = reasonOf(error);
    const redirect = redirectOf(error, connection);
    if (redirect?.isAsk === false) this.#node = redirect;
    if (/^(?:MOVED|ASK|TRYAGAIN|CROSSSLOT|WRONGTYPE) /.test(reason)) return new Conflict();
    return reason.startsWith("ERR ")
      ? new NotMoved(`refused: ${reason}`)
      : this.#endpoint.failure(error);
  }
}

/** ioredis encodes a command much faster if all its words are strings. */
function quickForm(word: string | Buffer): string | Buffer {
  return typeof word !== "string" && isAscii(word) ? word.toString("latin1") : word;
}

/** Returns the size of a transaction as a sidecar counts it. */
function queuedBytes(commands: readonly Command[]): number {
  let bytes = 0;
  for (const words of commands) {
    bytes += redisLimits.redisQueuedCommandBytes + `*${words.length}`.length;
    for (const { length } of words) bytes += wordBytes(length);
  }
  return bytes;
}

function isMovable(type: string): type is Content["type"] {
  return type === "string" || Object.hasOwn(kinds, type);
}

function itemsOf(type: Content["type"], texts: string[]): Map<string, string> {
  if (type === "string") return new Map([["", texts[0] ?? ""]]);
  if (type === "set") return new Map(texts.map((member) => [member, ""]));
  if (type === "list") return new Map(texts.map((item, at) => [String(at), item]));
  const items = new Map<string, string>();
  for (let at = 0; at < texts.length; at += 2) {
    const value = texts[at + 1] as string;
    // Servers format the same score with different numbers of digits.
    const isScore = type === "zset" && !value.endsWith("inf");
    items.set(texts[at] as string, isScore ? String(Number(value)) : value);
  }
  return items;
}

/** Returns the names of the items that a change writes, and then of those that it removes. */
export function changedItemsOf({ before, after }: Change): string[] {
  const old = before?.type === after?.type ? before?.items : undefined;
  const written = [...(after?.items ?? [])].filter(([name, value]) => old?.get(name) !== value);
  const removed = [...(old?.keys() ?? [])].filter((name) => !after?.items.has(name));
  return [...written.map(([name]) => name), ...removed];
}

/** Returns the content of a collection after the first `count` items of a change. */
export function partlyChanged(change: Change, count: number): Content | undefined {
  const { before, after } = change;
  if (after === undefined) return undefined;
  const items = new Map(before?.type === after.type ? before.items : []);
  for (const name of changedItemsOf(change).slice(0, count)) {
    const value = after.items.get(name);
    if (value === undefined) items.delete(name);
    else items.set(name, value);
  }
  return { ...after, items, digest: digestOf(after.type, items) };
}

function digestOf(type: string, items: ReadonlyMap<string, string>): string {
  const texts = [...items.keys()].sort().map((name) => JSON.stringify([name, items.get(name)]));
  return hash("sha256", type + texts.join(""), "base64url").slice(0, 22);
}

function changesOf(key: Buffer, before: Content | undefined, after: Content): Command[] {
  const { type, items, endMs } = after;
  const bytes = (text: string) => Buffer.from(text, "latin1");
  const leftMs = String(Math.max(1, endMs - Date.now()));
  const commands: Command[] = [];
  const inParts = (name: string, entries: string[][]) => {
    for (let at = 0; at < entries.length; at += limits.migrationItemsPerCommandMax) {
      const part = entries.slice(at, at + limits.migrationItemsPerCommandMax);
      commands.push([name, key, ...part.flat().map(bytes)]);
    }
  };
  const changed = [...items].filter(([name, value]) => before?.items.get(name) !== value);
  if (type === "string") {
    const expiry = Number.isFinite(endMs) ? ["PX", leftMs] : [];
    if (changed[0] !== undefined) return [["SET", key, bytes(changed[0][1]), ...expiry]];
  } else if (type === "list") {
    // One command, so that a sidecar that refuses the list keeps no part of it.
    const values = changed.map(([, value]) => bytes(value));
    if (values.length > 0) commands.push([kinds.list.add, key, ...values]);
  } else {
    const entry = ([name, value]: [string, string]) =>
      type === "hash" ? [name, value] : type === "zset" ? [value, name] : [name];
    inParts(kinds[type].add, changed.map(entry));
    const gone = [...(before?.items.keys() ?? [])].filter((name) => !items.has(name));
    inParts(
      kinds[type].remove,
      gone.map((name) => [name]),
    );
  }
  return [...commands, Number.isFinite(endMs) ? ["PEXPIRE", key, leftMs] : ["PERSIST", key]];
}
