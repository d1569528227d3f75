import type { BackingReply, BackingRequest, Save, Scan } from "../core/backing/backing-store.ts";
import { mergeStored, stateOf } from "../core/backing/merge-stored.ts";
import { forgetAtMs } from "../core/store/lifetime.ts";
import {
  findAttribute,
  ownerName,
  type SessionDelta,
  type SessionState,
  type Value,
  wholeDelta,
} from "../session/record.ts";
import { deltaCodec } from "../wire/delta-codec.ts";
import type { Engine, Swap } from "./engine.ts";
import type { KeyChain } from "./key-chain.ts";
import { limits } from "./limits.ts";
import { headBytes, type KeyNames } from "./record-seal.ts";

type Reply = Omit<BackingReply, "ticket">;

/** One record of a save. */
interface Change {
  readonly id: string;
  readonly key: string;
  readonly deltas: SessionDelta[];
}

/** What a save has come to so far. */
interface Outcome {
  readonly failed: string[];
  readonly written: string[];
  readonly more: SessionDelta[];
}

const nothing = Buffer.alloc(0);
const cursorForm = /^([\da-f]{8})\.(\d{1,4})\.(\d{1,20})$/;
/** An owner's index has ends in whole hours, so that most touches leave it alone. */
const indexStepMs = 3_600_000;
const never = 2 ** 52;

/** Carries out the requests of the core on an engine; see FORMAT.md. */
export class StoredRecords {
  /** Values that could not be opened. */
  readonly unreadable = { foreign: 0, damaged: 0 };
  readonly #names: KeyNames;
  readonly #chain: KeyChain;
  readonly #packer = deltaCodec.packer();

  constructor(names: KeyNames, chain: KeyChain) {
    this.#names = names;
    this.#chain = chain;
  }

  /** Rejects if the whole request has failed. */
  run(engine: Engine, request: BackingRequest): Promise<Reply> {
    if (request.kind === "load") return this.#load(engine, request.ids);
    return request.kind === "save" ? this.#save(engine, request) : this.#scan(engine, request);
  }

  async #load(engine: Engine, ids: readonly string[]): Promise<Reply> {
    const keys = ids.map((id) => this.#names.record(id));
    const values = await engine.get(keys, limits.bridgeReadMsMax);
    const failed: string[] = [];
    const records: SessionDelta[] = [];
    for (const [at, value] of values.entries()) {
      const record = value && this.#open(keys[at] as string, value);
      if (record === undefined || typeof record === "string") failed.push(ids[at] as string);
      else if (record !== null) records.push(record);
    }
    return { block: this.#pack(records), failed };
  }

  async #save(engine: Engine, save: Save): Promise<Reply> {
    const byId = new Map<string, Change>();
    for (const delta of deltaCodec.decode(save.block) ?? fail("a save has no valid block")) {
      const { id } = delta;
      const change = byId.get(id) ?? { id, key: this.#names.record(id), deltas: [] };
      byId.set(id, change);
      change.deltas.push(delta);
    }
    const outcome: Outcome = { failed: [], written: [], more: [] };
    let open = [...byId.values()];
    for (let tries = 0; open.length > 0 && tries < limits.bridgeSwapTriesMax; tries++) {
      open = await this.#trySave(engine, open, save, outcome);
    }
    const failed = [...outcome.failed, ...open.map(({ id }) => id)];
    return { block: this.#pack(outcome.more), failed, written: outcome.written };
  }

  /** Reads, merges, and writes by compare-and-set. Returns those that another node has written since. */
  async #trySave(
    engine: Engine,
    changes: readonly Change[],
    save: Save,
    { failed, written, more }: Outcome,
  ): Promise<Change[]> {
    const values = await engine.get(
      changes.map(({ key }) => key),
      limits.bridgeCommandMsMax,
    );
    const swaps: (Swap & { change: Change })[] = [];
    const indexing = new Map<Change, Promise<boolean>>();
    for (const [at, change] of changes.entries()) {
      const { id, key, deltas } = change;
      const value = values[at];
      const record = value && this.#open(key, value);
      if (record === undefined || record === "foreign") {
        failed.push(id);
        continue;
      }
      // Nothing is left of a damaged value, so it may be replaced.
      const stored = record === null || record === "damaged" ? undefined : stateOf(record);
      const indexed = stored && indexEntryOf(stored, save);
      const { state, isChanged } = mergeAll(stored, deltas);
      const whole = wholeDelta(state);
      if (mergeStored(stateOf(deltas.at(-1) as SessionDelta), whole).isChanged) more.push(whole);
      if (!isChanged) continue;
      const entry = indexEntryOf(state, save);
      if (entry && (entry.owner !== indexed?.owner || entry.endMs > indexed.endMs)) {
        const index = this.#names.owner(entry.owner);
        const member = key.slice(this.#names.records.length);
        indexing.set(change, engine.index(index, member, entry.endMs, Math.floor(save.wallMs)));
      }
      const expected = value?.subarray(0, headBytes) ?? nothing;
      const sealed = this.#chain.sealer.seal(key, this.#pack([whole]));
      swaps.push({ change, key, expected, value: sealed, ttlMs: ttlMsOf(state, save) });
    }
    // The index comes first, so that it names every record of an owner that is there.
    const unindexed = new Set<Change>();
    for (const [change, isDone] of indexing) if (!(await isDone)) unindexed.add(change);
    for (const { id } of unindexed) failed.push(id);
    const ready = swaps.filter(({ change }) => !unindexed.has(change));
    const results = await engine.swap(ready);
    return ready.flatMap(({ change }, at) => {
      if (results[at] === 0) return [change];
      (results[at] === 1 ? written : failed).push(change.id);
      return [];
    });
  }

  async #scan(engine: Engine, scan: Scan): Promise<Reply> {
    const { owner } = scan;
    const step = await (owner === undefined
      ? this.#nextKeys(engine, scan)
      : this.#nextOfOwner(engine, owner, scan));
    if (step === undefined) return { block: nothing, failed: [], cursor: undefined };
    const { keys, ...place } = step;
    const values = await engine.get(keys, limits.bridgeCommandMsMax);
    const records = values.flatMap((value, at) => {
      const record = value && this.#open(keys[at] as string, value);
      if (record === undefined || record === "foreign") fail("a record of a scan cannot be read");
      return record === null || record === "damaged" ? [] : [record];
    });
    return { ...place, block: this.#pack(records), failed: [] };
  }

  /** A cursor names the layout of the engine, one of its primaries, and a cursor of that one. */
  async #nextKeys(engine: Engine, { cursor, count }: Scan) {
    const { nodes, layout } = await engine.primaries();
    const [, ofLayout, index, place = ""] = cursorForm.exec(cursor || `${layout}.0.0`) ?? [];
    const node = nodes[Number(index)];
    if (ofLayout !== layout || node === undefined) return undefined;
    const [[next, names], ...sizes] = await Promise.all([
      node.scan(place, "COUNT", count),
      ...nodes.map((one) => one.dbsize()),
    ]);
    const nextIndex = Number(index) + (next === "0" ? 1 : 0);
    return {
      keys: names.filter((name) => name.startsWith(this.#names.records)),
      cursor: nextIndex === nodes.length ? "" : `${layout}.${nextIndex}.${next}`,
      scanned: names.length,
      total: sizes.reduce((sum, size) => sum + size, 0),
    };
  }

  /** The cursor is the last member, which stays valid when the index moves to another server. */
  async #nextOfOwner(engine: Engine, owner: Value, { cursor, count }: Scan) {
    const all = await engine.client.zrangebyscore(this.#names.owner(owner), "-inf", "+inf");
    const left = all.filter((member) => member > cursor).sort();
    const keys = left.slice(0, count).map((member) => this.#names.records + member);
    return { keys, cursor: left.length > count ? (left[count - 1] as string) : "" };
  }

  #open(key: string, value: Buffer): SessionDelta | "foreign" | "damaged" {
    const content = this.#chain.opener.open(key, value);
    const record = typeof content === "string" ? content : deltaCodec.decode(content)?.[0];
    if (typeof record === "object") return record;
    this.unreadable[record ?? "damaged"] += 1;
    return record ?? "damaged";
  }

  #pack(records: readonly SessionDelta[]): Uint8Array {
    if (records.length === 0) return nothing;
    for (const record of records) this.#packer.add(record, Number.POSITIVE_INFINITY);
    return this.#packer.take();
  }
}

/** There is at least one delta. */
function mergeAll(stored: SessionState | undefined, deltas: readonly SessionDelta[]) {
  let [state, isChanged] = [stored, false];
  for (const delta of deltas) {
    const merged = mergeStored(state, delta);
    state = merged.state;
    isChanged ||= merged.isChanged;
  }
  return { state: state as SessionState, isChanged };
}

function ttlMsOf(state: SessionState, { wallMs, tombstoneRetentionMs }: Save): number {
  const endMs = forgetAtMs(state, tombstoneRetentionMs);
  return endMs === 0 ? 0 : Math.max(1, Math.ceil(endMs + limits.backingGraceMs - wallMs));
}

function indexEntryOf(state: SessionState, save: Save) {
  const owner = state.life.alive ? findAttribute(state, ownerName)?.value : undefined;
  if (owner === undefined) return undefined;
  const endMs = (forgetAtMs(state, save.tombstoneRetentionMs) || never) + limits.backingGraceMs;
  return { owner, endMs: Math.ceil(endMs / indexStepMs) * indexStepMs };
}

function fail(reason: string): never {
  throw new Error(reason);
}
