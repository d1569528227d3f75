import { randomInt } from "node:crypto";
import type { BackingRequest } from "../core/backing/backing-store.ts";
import type { BridgeSettings, BridgeStatus, FromBridge } from "./bridge-messages.ts";
import { Engine, type EngineOptions } from "./engine.ts";
import { KeyChain } from "./key-chain.ts";
import { formatVersion, KeyNames } from "./record-seal.ts";
import { StoredRecords } from "./stored-records.ts";

/** Connects one sidecar to the engine. It keeps nothing, so it may be killed at any time. */
export class Bridge {
  readonly #names: KeyNames;
  readonly #chain: KeyChain;
  readonly #records: StoredRecords;
  #options: EngineOptions;
  #engine: Engine | undefined;
  #storeId = 0;
  #error: string | undefined;
  #evictsBy: string | undefined;

  constructor({ engine, cluster, identity, keys }: BridgeSettings) {
    this.#options = engine;
    this.#names = new KeyNames(cluster, Buffer.from(identity));
    this.#chain = new KeyChain(keys);
    this.#records = new StoredRecords(this.#names, this.#chain);
  }

  change({ engine, keys }: BridgeSettings): void {
    this.#options = engine;
    this.#chain.rekey(keys);
  }

  /** This never rejects. */
  async run(request: BackingRequest): Promise<FromBridge> {
    const about = { kind: "reply", ticket: request.ticket } as const;
    const failure = { ...about, block: new Uint8Array(0), failed: "all" } as const;
    const engine = this.#engine;
    if (engine === undefined || this.#storeId === 0) return failure;
    try {
      const reply = await this.#records.run(engine, request);
      if (reply.failed.length > 0 && engine.lastError) this.#error = reasonOf(engine.lastError);
      return { ...about, ...reply };
    } catch (error) {
      this.#error = reasonOf(error);
      return failure;
    }
  }

  get status(): BridgeStatus {
    return {
      kind: "status",
      storeId: this.#storeId,
      error: this.#error,
      evictsBy: this.#evictsBy,
      unreadable: this.#records.unreadable,
      residentBytes: process.memoryUsage.rss(),
    };
  }

  /** Finds out whether the engine can be used. After a failure it connects anew, and so follows a failover. */
  async look(): Promise<void> {
    try {
      const engine = this.#engine ?? (await Engine.connect(this.#options));
      this.#engine = engine;
      const storeId = await this.#readMeta(engine);
      await this.#readRole(engine);
      if (this.#storeId === 0) this.#error = undefined;
      this.#storeId = storeId;
    } catch (error) {
      this.#storeId = 0;
      this.#error = reasonOf(error);
      this.close();
    }
  }

  close(): void {
    this.#engine?.close();
    this.#engine = undefined;
  }

  async #readMeta({ client }: Engine): Promise<number> {
    const { meta, identity } = this.#names;
    let fields = await client.hgetallBuffer(meta);
    const first = { format: formatVersion, identity, id: randomInt(1, 2 ** 32) };
    if (Object.keys(first).some((name) => fields[name] === undefined)) {
      for (const [name, value] of Object.entries(first)) await client.hsetnx(meta, name, value);
      fields = await client.hgetallBuffer(meta);
    }
    if (String(fields.format) !== String(formatVersion)) {
      throw new Error(`its sessions have format ${fields.format}, which needs a later release`);
    }
    if (String(fields.identity) !== identity) {
      throw new Error("its sessions are of a cluster of this name with another key file");
    }
    const lacking = this.#chain.exchange(fields);
    if (Object.keys(lacking).length > 0) await client.hset(meta, lacking);
    return Number(String(fields.id));
  }

  /** A server that has become a replica still answers reads, but with what may be old. */
  async #readRole({ client }: Engine): Promise<void> {
    const [memory, replication] = await Promise.all([
      client.info("memory"),
      client.info("replication"),
    ]);
    if (!client.isCluster && /^role:slave/m.test(replication)) throw new Error("it is a replica");
    const [, policy] = /^maxmemory_policy:(\S+)/m.exec(memory) ?? [];
    const isBounded = /^maxmemory:[1-9]/m.test(memory);
    this.#evictsBy = isBounded && policy !== "noeviction" ? policy : undefined;
  }
}

/** Redis repeats arguments in some errors. */
function reasonOf(error: unknown): string {
  const [cause = error] = error instanceof AggregateError ? error.errors : [];
  const text = cause instanceof Error ? cause.message : String(cause);
  return text.replace(/(?:, with args | script: ).*/s, "").replace(/\.$/, "");
}
