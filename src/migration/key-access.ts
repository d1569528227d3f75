import { createHash } from "node:crypto";
import type { Redis } from "ioredis";
import { limits } from "../protocol/limits.ts";
import { type Endpoint, reasonOf } from "./endpoint.ts";
import type { Version } from "./three-way.ts";

/** How the kinds of collections are read and written. */
const kinds = {
  hash: { read: ["HGETALL"], add: "HSET", remove: "HDEL" },
  set: { read: ["SMEMBERS"], add: "SADD", remove: "SREM" },
  zset: { read: ["ZRANGE", "0", "-1", "WITHSCORES"], add: "ZADD", remove: "ZREM" },
} as const;

type Command = [name: string, ...words: (string | Buffer)[]];

/** All texts have one character a byte. */
export interface Content extends Version {
  readonly type: keyof typeof kinds | "string";
  /** Fields or members with their values. A string is one item without a name. */
  readonly items: ReadonlyMap<string, string>;
}

/** A key cannot be moved, but others can. The message is the reason. */
export class LeftOut extends Error {}

/** A key has changed while it was being moved. */
export class Conflict extends Error {}

/** Reads and writes whole keys of one database, one at a time. */
export class KeyAccess {
  readonly #endpoint: Endpoint;
  readonly #database: number;
  readonly #byNode = new Map<string | undefined, Redis>();
  #node: string | undefined;

  constructor(endpoint: Endpoint, database: number) {
    this.#endpoint = endpoint;
    this.#database = database;
  }

  /** Also watches the key, so that `write` fails if it changes. */
  async read(key: Buffer): Promise<Content | undefined> {
    await this.#call(["UNWATCH"]);
    await this.#call(["WATCH", key]);
    const type = String(await this.#call(["TYPE", key]));
    if (type === "none") return undefined;
    if (type !== "string" && !isKind(type)) throw new LeftOut(`of type ${type}`);
    const [name, ...words] = type === "string" ? ["GET"] : kinds[type].read;
    const value = await this.#call([name, key, ...words]);
    const leftMs = Number(await this.#call(["PTTL", key]));
    if (value === null || leftMs === -2) throw new Conflict();
    const items = itemsOf(
      type,
      [value].flat().map((bytes) => (bytes as Buffer).toString("latin1")),
    );
    const endMs = leftMs < 0 ? Number.POSITIVE_INFINITY : Date.now() + leftMs;
    return { type, items, endMs, digest: digestOf(type, items) };
  }

  /**
   * Makes the key that was read last as `before` into `after`. A collection is changed in place, since
   * a sidecar takes the deletion of a session for a logout.
   */
  async write(key: Buffer, before: Content | undefined, after: Content | undefined): Promise<void> {
    const isReplaced = before !== undefined && before.type !== after?.type;
    const commands: Command[] = isReplaced ? [["DEL", key]] : [];
    if (after !== undefined)
      commands.push(...changesOf(key, isReplaced ? undefined : before, after));
    await this.#call(["MULTI"]);
    try {
      for (const command of commands) await this.#call(command);
    } catch (error) {
      if (error instanceof LeftOut || error instanceof Conflict) await this.#call(["DISCARD"]);
      throw error;
    }
    const replies = await this.#call(["EXEC"]);
    if (!Array.isArray(replies)) throw new Conflict();
    const refusal = replies.find((reply) => reply instanceof Error);
    if (refusal !== undefined) throw new LeftOut(`refused: ${reasonOf(refusal)}`);
  }

  async #call(command: Command): Promise<unknown> {
    const [name, ...words] = command;
    const connection =
      this.#byNode.get(this.#node) ?? (await this.#endpoint.connect(this.#database, this.#node));
    this.#byNode.set(this.#node, connection);
    try {
      return await connection.callBuffer(name, words);
    } catch (error) {
      const reason = reasonOf(error);
      const [, node] = /^MOVED \d+ (\S+)/.exec(reason) ?? [];
      if (node !== undefined && node !== this.#node && name === "WATCH") {
        this.#node = node;
        await this.#call(["UNWATCH"]);
        return await this.#call(command);
      }
      if (/^(?:MOVED|ASK|TRYAGAIN|WRONGTYPE) /.test(reason)) throw new Conflict();
      throw reason.startsWith("ERR ")
        ? new LeftOut(`refused: ${reason}`)
        : this.#endpoint.failure(error);
    }
  }
}

function isKind(type: string): type is keyof typeof kinds {
  return Object.hasOwn(kinds, type);
}

function itemsOf(type: Content["type"], texts: string[]): Map<string, string> {
  if (type === "string") return new Map([["", texts[0] ?? ""]]);
  if (type === "set") return new Map(texts.map((member) => [member, ""]));
  const items = new Map<string, string>();
  for (let at = 0; at < texts.length; at += 2) {
    const value = texts[at + 1] as string;
    // Servers write one score with different numbers of digits.
    const isScore = type === "zset" && !value.endsWith("inf");
    items.set(texts[at] as string, isScore ? String(Number(value)) : value);
  }
  return items;
}

function digestOf(type: string, items: ReadonlyMap<string, string>): string {
  const hash = createHash("sha256").update(type);
  for (const name of [...items.keys()].sort()) hash.update(JSON.stringify([name, items.get(name)]));
  return hash.digest("base64url").slice(0, 22);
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
  if (type === "string")
    inParts(
      "SET",
      changed.map(([, value]) => [value]),
    );
  else {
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
