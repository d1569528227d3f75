import { randomInt } from "node:crypto";
import type { Engine } from "./engine.ts";
import type { KeyChain } from "./key-chain.ts";
import { formatVersion, type KeyNames } from "./record-seal.ts";

type Fields = Record<string, Buffer>;

export interface StoreFacts {
  readonly storeId: number;
  /** Whether this call has found the engine empty. */
  readonly isNew: boolean;
  /** Values stored before this time are ignored. With 0, none are. */
  readonly voidMs: number;
  /** When a bridge last recorded its use of the engine, by the engine's clock, or 0 for never. */
  readonly usedMs: number;
  /** All fields as one string, for `fromCopy`. */
  readonly copy: string;
}

/** Manages the hash `meta`, which identifies the cluster that owns the records; see FORMAT.md. */
export class Meta {
  /** Whether the key in use could not be listed in the hash. No value may be stored under that key then. */
  lacksKeys = false;
  readonly #names: KeyNames;
  readonly #chain: KeyChain;

  constructor(names: KeyNames, chain: KeyChain) {
    this.#names = names;
    this.#chain = chain;
  }

  /** Reads or creates the hash, and exchanges keys. Rejects if the engine is unusable. */
  async read(engine: Engine): Promise<StoreFacts> {
    const { meta, identity } = this.#names;
    const all = () => engine.ask(meta, (redis) => redis.hgetallBuffer(meta));
    let fields = await all();
    const first = Object.entries({ format: formatVersion, identity, id: randomInt(1, 2 ** 32) });
    const isNew = first.some(([name]) => fields[name] === undefined);
    if (isNew) {
      for (const [name, value] of first) {
        await engine.ask(meta, (redis) => redis.hsetnx(meta, name, value), "write");
      }
      fields = await all();
    }
    const facts = this.#check(fields);
    const lacking = this.#chain.exchange(fields);
    const add = () => engine.try(meta, (redis) => redis.hset(meta, lacking), "write");
    this.lacksKeys = Object.keys(lacking).length > 0 && (await add()) === undefined;
    return { ...facts, isNew };
  }

  /** Parses the copy of `meta` that another shard holds. */
  fromCopy(copy: string): StoreFacts {
    const pairs = copy.split(" ").map((pair) => pair.split("="));
    const fields: Fields = Object.fromEntries(
      pairs.map(([name, value = ""]) => [name, Buffer.from(value, "base64url")]),
    );
    const facts = this.#check(fields);
    this.#chain.learn(fields);
    return { ...facts, isNew: false };
  }

  async voidBefore(engine: Engine, wallMs: number): Promise<void> {
    const { meta } = this.#names;
    await engine.ask(meta, (redis) => redis.hset(meta, "void", Math.ceil(wallMs)), "write");
  }

  /** Records the time of use. A failure is retried at the next check. */
  async noteUse(engine: Engine, nowMs: number): Promise<void> {
    const { meta } = this.#names;
    await engine.try(meta, (redis) => redis.hset(meta, "used", nowMs), "write");
  }

  #check(fields: Fields): Omit<StoreFacts, "isNew"> {
    if (String(fields.format) !== String(formatVersion)) {
      throw new Error(`its sessions have format ${fields.format}, which needs a later release`);
    }
    if (String(fields.identity) !== this.#names.identity) {
      throw new Error("it was written with a different key file");
    }
    const pairs = Object.entries(fields).map(([name, at]) => `${name}=${at.toString("base64url")}`);
    const voidMs = Number(String(fields.void)) || 0;
    const usedMs = Number(String(fields.used)) || 0;
    return { storeId: Number(String(fields.id)), voidMs, usedMs, copy: pairs.sort().join(" ") };
  }
}
