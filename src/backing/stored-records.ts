import { hash } from "node:crypto";
import { ownerName } from "../base/stored-names.ts";
import type {
  BackingReply,
  BackingRequest,
  Load,
  Save,
  Scan,
} from "../core/backing/backing-store.ts";
import { mergeStored, stateOf } from "../core/backing/merge-stored.ts";
import { forgetAtMs } from "../core/store/expiry/lifetime.ts";
import {
  findAttribute,
  latestTime,
  type SessionDelta,
  type SessionState,
  type Value,
  wholeDelta,
} from "../session/record.ts";
import { stampWallMs } from "../session/stamp.ts";
import { deltaCodec } from "../wire/delta-codec.ts";
import type { Each, Engine } from "./engine.ts";
import type { KeyChain } from "./key-chain.ts";
import { limits } from "./limits.ts";
import type { Marks } from "./marks.ts";
import type { Meta } from "./meta.ts";
import { headBytes, isSealedAfter, type KeyNames } from "./record-seal.ts";
import { script } from "./script.ts";
import { SlicedReader } from "./sliced-reader.ts";

type Reply = Omit<BackingReply, "ticket">;
type Page = Pick<Scan, "cursor" | "count">;

/** The deltas that a save has for one record. */
interface Change {
  readonly id: string;
  readonly key: string;
  readonly deltas: SessionDelta[];
}

/** A compare-and-set. The old value must start with `expected`, or be absent if that is empty. */
interface Swap {
  readonly change: Change;
  readonly key: string;
  readonly expected: Buffer;
  readonly value: Buffer;
  /** With 0, the value never expires. */
  readonly ttlMs: number;
}

interface Parts {
  readonly engine: Engine;
  readonly names: KeyNames;
  readonly chain: KeyChain;
  readonly meta: Meta;
  readonly marks: Marks;
}

interface Outcome {
  readonly failed: string[];
  readonly written: string[];
  readonly more: SessionDelta[];
  /** The changes whose stored values are large sessions. They are saved one at a time. */
  readonly large: Change[];
}

const nothing = Buffer.alloc(0);
const cursorForm = /^([\da-f]{8})\.(\d{1,4})\.(\d{1,20})$/;
/** Begins the cursor of a bounded scan that has not read all keys of its page yet. */
const unfinishedMark = "~";
/** Expiry times in an owner's index are rounded up to hours, so most touches need not update it. */
const indexStepMs = 3_600_000;
const never = 2 ** 52;

const swapScript = script<number[]>(`
local done = {}
for at, key in ipairs(KEYS) do
  local expected, value, ttl = ARGV[3 * at - 2], ARGV[3 * at - 1], ARGV[3 * at]
  done[at] = redis.call('GETRANGE', key, 0, math.max(0, #expected - 1)) == expected and 1 or 0
  if done[at] == 1 and ttl == '0' then redis.call('SET', key, value)
  elseif done[at] == 1 then redis.call('SET', key, value, 'PX', ttl) end
end
return done`);

/** Takes a member, its expiry and the current time. The index expires with its last member. */
const indexScript = script<1>(`
local key, score = KEYS[1], redis.call('ZSCORE', KEYS[1], ARGV[1])
if not score or tonumber(score) < tonumber(ARGV[2]) then redis.call('ZADD', key, ARGV[2], ARGV[1]) end
redis.call('ZREMRANGEBYSCORE', key, 0, ARGV[3])
local last = redis.call('ZRANGE', key, -1, -1, 'WITHSCORES')[2]
if last then redis.call('PEXPIRE', key, string.format('%.0f', last - ARGV[3])) end
return 1`);

/** Carries out the requests of the core on an engine; see FORMAT.md. */
export class StoredRecords {
  /** Counts the values that could not be decrypted. */
  readonly unreadable = { foreign: 0, damaged: 0 };
  readonly #engine: Engine;
  readonly #names: KeyNames;
  readonly #chain: KeyChain;
  readonly #meta: Meta;
  readonly #marks: Marks;
  readonly #packer = deltaCodec.packer();
  /** The pages of scans shrink until each has at most one large session, and grow again without any. */
  #scanCountMax = Number.POSITIVE_INFINITY;
  /** The current page of the scan with a bound in bytes. */
  #slicedPage: SlicedReader | undefined;

  constructor({ engine, names, chain, meta, marks }: Parts) {
    this.#engine = engine;
    this.#names = names;
    this.#chain = chain;
    this.#meta = meta;
    this.#marks = marks;
  }

  /** Rejects if the whole request has failed. `metLarge` is called before a large session is read. */
  run(request: BackingRequest, metLarge: () => void): Promise<Reply> {
    if (request.kind === "load") return this.#load(request);
    if (request.kind === "save") return this.#save(request, metLarge);
    const { bytesMax } = request;
    return bytesMax === undefined
      ? this.#scan(request, metLarge)
      : this.#scanSlices(request, bytesMax);
  }

  async #load({ ids, takesLarge = false }: Load): Promise<Reply> {
    const keys = ids.map((id) => this.#names.record(id));
    const values = await this.#engine.get(keys, limits.bridgeReadMsMax, takesLarge);
    const [failed, large]: [string[], string[]] = [[], []];
    const records: SessionDelta[] = [];
    for (const [at, value] of values.entries()) {
      const record = value === "large" ? value : value && this.#open(keys[at] as string, value);
      if (record === "large") large.push(ids[at] as string);
      else if (record === undefined || typeof record === "string") failed.push(ids[at] as string);
      else if (record !== null) records.push(record);
    }
    return { block: this.#pack(records), failed, large };
  }

  async #save(save: Save & BackingRequest, metLarge: () => void): Promise<Reply> {
    const all = deltaCodec.decode(save.block) ?? fail("a save has no valid block");
    const byId = Map.groupBy(all, ({ id }) => id);
    const changes = [...byId].map(([id, deltas]) => ({ id, key: this.#names.record(id), deltas }));
    const outcome: Outcome = { failed: [], written: [], more: [], large: [] };
    const { failed, written, more, large } = outcome;
    await this.#saveTogether(changes, save, outcome, save.isLarge === true);
    if (large.length > 0) metLarge();
    for (const change of large) await this.#saveTogether([change], save, outcome, true);
    return { block: this.#pack(more), failed, written, large: large.map(({ id }) => id) };
  }

  async #saveTogether(
    changes: Change[],
    save: Save,
    outcome: Outcome,
    takesLarge: boolean,
  ): Promise<void> {
    let open = changes;
    for (let tries = 0; open.length > 0 && tries < limits.bridgeSwapTriesMax; tries++) {
      open = await this.#trySave(open, save, outcome, takesLarge);
    }
    outcome.failed.push(...open.map(({ id }) => id));
  }

  /** Reads, merges, and writes by compare-and-set. Returns the changes that lost a race. */
  async #trySave(
    all: readonly Change[],
    save: Save,
    { failed, written, more, large }: Outcome,
    takesLarge: boolean,
  ): Promise<Change[]> {
    const keys = all.map(({ key }) => key);
    const found = await this.#engine.get(keys, limits.bridgeCommandMsMax, takesLarge);
    large.push(...all.filter((_, at) => found[at] === "large"));
    const changes = all.filter((_, at) => found[at] !== "large");
    const values = found.filter((value) => value !== "large");
    const records = values.map((value, at) => value && this.#open(changes[at]?.key ?? "", value));
    const knowsKeys = records.includes("foreign") && (await this.#readKeys());
    const swaps: Swap[] = [];
    const indexing = new Map<Change, Promise<unknown>>();
    for (const [at, change] of changes.entries()) {
      const { id, key, deltas } = change;
      const [value, record] = [values[at], records[at]];
      const isKept = record === "foreign" && !(knowsKeys && this.#chain.isRetired(value as Buffer));
      if (record === undefined || isKept) {
        failed.push(id);
        continue;
      }
      // An unreadable value is overwritten, or this save would be retried until the backlog is
      // full.
      const stored = record === null || typeof record === "string" ? undefined : stateOf(record);
      const indexed = stored && indexEntryOf(stored, save);
      const { state, isChanged } = mergeAll(stored, deltas);
      const whole = wholeDelta(state);
      if (mergeStored(stateOf(deltas.at(-1) as SessionDelta), whole).isChanged) more.push(whole);
      if (!isChanged) continue;
      const entry = indexEntryOf(state, save);
      if (entry && (entry.owner !== indexed?.owner || entry.endMs > indexed.endMs)) {
        const index = this.#names.owner(entry.owner);
        const member = key.slice(this.#names.records.length);
        const values = [member, entry.endMs, Math.floor(save.wallMs)];
        indexing.set(
          change,
          this.#engine.try(index, (redis) => indexScript(redis, [index], values), "write"),
        );
      }
      const expected = value?.subarray(0, headBytes) ?? nothing;
      const sealed = this.#chain.sealer.seal(key, this.#pack([whole]));
      swaps.push({ change, key, expected, value: sealed, ttlMs: ttlMsOf(state, save) });
    }
    // The index is written first, so that it lists every stored record of its owner.
    const unindexed = new Set<Change>();
    for (const [change, isDone] of indexing) if (!(await isDone)) unindexed.add(change);
    for (const { id } of unindexed) failed.push(id);
    const ready = swaps.filter(({ change }) => !unindexed.has(change));
    const results = await this.#swap(ready);
    return ready.flatMap(({ change }, at) => {
      if (results[at] === 0) return [change];
      (results[at] === 1 ? written : failed).push(change.id);
      return [];
    });
  }

  /** Reloads the key chain, since other nodes may just have switched to a new key. */
  #readKeys(): Promise<boolean> {
    return this.#meta.read(this.#engine).then(Boolean, () => false);
  }

  /**
   * Returns 1 for each swap that succeeded, 0 for a lost race, and undefined for a failure. A write
   * counts only if the mark after it was stored too.
   */
  async #swap(swaps: readonly Swap[]): Promise<Each<number>> {
    const engine = this.#engine;
    const run = async (some: readonly Swap[]): Promise<Each<number>> => {
      const keys = some.map(({ key }) => key);
      const values = some.flatMap(({ expected, value, ttlMs }) => [expected, value, ttlMs]);
      const done = await engine.try(
        keys[0] ?? "",
        (redis) => swapScript(redis, keys, values),
        "write",
      );
      return done ?? keys.map(() => undefined);
    };
    if (swaps.length === 0) return [];
    if (this.#meta.lacksKeys || !engine.isKindKnown) return swaps.map(() => undefined);
    const parts = swaps.map(({ key }) => engine.partOf(key));
    const mark = async (part: number) => ((await this.#marks.mark(engine, part)) ? [part] : []);
    const groups = engine.kind === "single" ? [swaps] : swaps.map((swap) => [swap]);
    const [results, marked] = await engine.together(() =>
      Promise.all([Promise.all(groups.map(run)), Promise.all([...new Set(parts)].map(mark))]),
    );
    const vouching = marked.flat();
    return results
      .flat()
      .map((done, at) => (vouching.includes(parts[at] ?? -1) ? done : undefined));
  }

  async #scan(scan: Scan, metLarge: () => void): Promise<Reply> {
    const { owner, cursor } = scan;
    const page = { cursor, count: Math.min(scan.count, this.#scanCountMax) };
    const step = await (owner === undefined
      ? this.#nextKeys(page)
      : this.#nextOfOwner(owner, page));
    if (step === undefined) return { block: nothing, failed: [], cursor: undefined };
    const { keys, ...place } = step;
    const found = await this.#engine.get(keys, limits.bridgeCommandMsMax, false);
    const large = keys.filter((_, at) => found[at] === "large");
    if (large.length > 0) metLarge();
    if (large.length > 1 && page.count > 1) {
      this.#scanCountMax = Math.ceil(page.count / large.length);
      return await this.#scan(scan, metLarge);
    }
    if (large.length === 0) this.#scanCountMax *= 2;
    const wholes = await this.#engine.get(large, limits.bridgeCommandMsMax, true);
    const values = found.map(
      (value) => (value === "large" ? wholes.shift() : value) as Buffer | null | undefined,
    );
    const opened = values.map((value, at) => value && this.#open(keys[at] as string, value));
    if (opened.includes(undefined)) fail("a record of a scan cannot be read");
    const records = opened.flatMap((record) =>
      record && typeof record === "object" ? record : [],
    );
    const unreadable = opened.filter((record) => record === "foreign").length;
    return { ...place, block: this.#pack(records), failed: [], unreadable };
  }

  /** After a restart of the bridge, the rest of an unfinished page is left for the next scan. */
  async #scanSlices({ cursor: given, count }: Page, bytesMax: number): Promise<Reply> {
    const isResumed = given.startsWith(unfinishedMark);
    let cursor = given.slice(unfinishedMark.length);
    if (!isResumed) {
      const page = await this.#nextKeys({ cursor: given, count });
      if (page === undefined) return { block: nothing, failed: [], cursor: undefined };
      this.#slicedPage = new SlicedReader(this.#engine, page.keys);
      cursor = page.cursor;
    }
    const reader = this.#slicedPage;
    const records = ((await reader?.step(bytesMax)) ?? []).flatMap(([key, value]) => {
      const record = this.#open(key, value);
      return record && typeof record === "object" ? record : [];
    });
    const mark = reader?.isDone === false ? unfinishedMark : "";
    return { block: this.#pack(records), failed: [], cursor: mark + cursor };
  }

  /** Scans keys. The cursor holds a hash of the layout, a primary's index, and its SCAN cursor. */
  async #nextKeys({ cursor, count }: Page) {
    const nodes = this.#engine.shards;
    const runs = JSON.stringify(nodes.map(({ run, primary }) => [run, primary.slots]));
    const layout = hash("sha256", runs).slice(0, 8);
    const [, ofLayout, index, place = ""] = cursorForm.exec(cursor || `${layout}.0.0`) ?? [];
    const node = nodes[Number(index)];
    if (ofLayout !== layout || node === undefined) return undefined;
    const [[next, names], ...sizes] = await Promise.all([
      node.ask((redis) => redis.scan(place, "COUNT", count)),
      ...nodes.map((one) => one.ask((redis) => redis.dbsize())),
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
  async #nextOfOwner(owner: Value, { cursor, count }: Page) {
    const index = this.#names.owner(owner);
    const all = await this.#engine.ask(index, (redis) =>
      redis.zrangebyscore(index, "-inf", "+inf"),
    );
    const left = all.filter((member) => member > cursor).sort();
    const keys = left.slice(0, count).map((member) => this.#names.records + member);
    return { keys, cursor: left.length > count ? (left[count - 1] as string) : "" };
  }

  /**
   * Decodes a value, or returns null if it predates the voiding of old content. Nodes of 0.2.0 do
   * not mark their salts, so their values are judged by their stamps.
   */
  #open(key: string, value: Buffer): SessionDelta | null | "foreign" | "damaged" {
    const content = this.#chain.opener.open(key, value);
    const record = typeof content === "string" ? content : deltaCodec.decode(content)?.[0];
    const { voidMs } = this.#chain;
    if (voidMs > 0 && !isSealedAfter(voidMs, value)) {
      return typeof record === "object" && stampWallMs(latestTime(record)) > voidMs ? record : null;
    }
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

/** `deltas` must not be empty. */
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
