import type { SessionView } from "../../../src/core/commands/commands.ts";
import { isVisible } from "../../../src/core/store/expiry/lifetime.ts";
import type { RecordCopier } from "../../../src/core/store/record-copier.ts";
import type { Store } from "../../../src/core/store/store.ts";
import type { StoredRecord } from "../../../src/core/store/stored-record.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { type Hash64, hashId, hashText } from "../../../src/session/fingerprint.ts";
import type { SessionDelta } from "../../../src/session/record.ts";
import { stampsPerMs, stampTimeOf } from "../../../src/session/stamp.ts";
import type { DeltaReader } from "../../../src/wire/delta-reader.ts";
import { clusterIdentity } from "../../../src/wire/keyring.ts";
import type { Issued } from "./issued.ts";
import {
  cellsOf,
  expiryKey,
  grantedMs,
  isMarkKey,
  isOver,
  lifeKey,
  ModelSession,
} from "./model.ts";
import { hold } from "./violation.ts";

interface Shadow {
  model: ModelSession;
  /** Wall time when it last changed: a late change may set an end that is over already. */
  readonly changedMs: number;
  /** As it was when it last changed, peers have all said that they do not have it. */
  isGone: boolean;
}

export interface WatchOptions {
  readonly label: string;
  /** Of its stamps. */
  readonly tag: number;
  readonly tombstoneRetentionMs: number;
  /** The node is too small for the workload: it may lose records, nobody else may. */
  readonly mayEvict: boolean;
  /** It is no member of the cluster: what it has seen has come to an end there only. */
  readonly foreign: boolean;
}

/**
 * Wraps a node's store, and merges each delta into a model too. After every step the store has to
 * hold exactly what the model does, forget nothing early and keep nothing late.
 */
export class StoreWatch {
  readonly #store: Store;
  readonly #issued: Issued;
  readonly #options: WatchOptions;
  readonly #shadows = new Map<string, Shadow>();
  /** The sessions that a client is just writing to. */
  #writing: readonly string[] = [];
  #written: SessionDelta[] = [];
  /** What clients of this node wanted to end: it may end them by itself when they arrive. */
  readonly #toEnd = new Set<string>();
  /** The latest stamp time of an end that this node has written, by id. */
  readonly ownEnds = new Map<string, number>();
  /** What had to go for lack of room, and when last. */
  readonly #evicted = new Map<string, { readonly model: ModelSession; readonly atMs: number }>();

  constructor(store: Store, issued: Issued, options: WatchOptions) {
    this.#store = store;
    this.#issued = issued;
    this.#options = options;
    const apply = store.apply.bind(store);
    store.apply = (delta, wallMs, ...rest) =>
      this.#onApply(() => apply(delta, wallMs, ...rest), delta, wallMs);
    const restamp = store.restamp.bind(store);
    store.restamp = (correction, wallMs) => {
      const outcome = restamp(correction, wallMs);
      this.#afterRestamp(stampTimeOf(wallMs + limits.clockDriftMsMax), correction.byMs);
      return outcome;
    };
    const nobodyHas = store.nobodyHas.bind(store);
    store.nobodyHas = (id) => {
      nobodyHas(id);
      const shadow = this.#shadows.get(id);
      if (shadow !== undefined) shadow.isGone = true;
    };
    const sweep = store.sweep.bind(store);
    store.sweep = (wallMs, untilMs = wallMs) => {
      sweep(wallMs, untilMs);
      this.#afterSweep(untilMs, store.isSweeping);
    };
    const sweepEnded = store.sweepEnded.bind(store);
    store.sweepEnded = (untilMs) => {
      sweepEnded(untilMs);
      this.#afterSweep(untilMs, true);
    };
  }

  /** The records of a snapshot bypass `apply`. */
  watchCopies(copier: RecordCopier): void {
    const copy = copier.copy.bind(copier);
    copier.copy = (reader, wallMs) => {
      if (!copy(reader, wallMs)) return false;
      reader.rewind();
      const delta = (reader as DeltaReader).delta() as SessionDelta;
      const record = this.#store.peek(delta.id) as StoredRecord;
      this.#onApply(() => ({ record, changed: true }), delta, wallMs);
      return true;
    };
  }

  /** Runs a client's command on some sessions; what it wrote, if anything, is returned too. */
  writing<T>(
    ids: readonly string[],
    command: () => T,
  ): { readonly outcome: T; readonly written: readonly SessionDelta[] } {
    this.#writing = ids;
    this.#written = [];
    const outcome = command();
    const written = this.#written;
    this.#writing = [];
    this.#written = [];
    return { outcome, written };
  }

  /** A client asks for the end of this session. */
  noteEnd(id: string): void {
    this.#toEnd.add(id);
  }

  /** The sessions among these whose end a client has asked for. */
  endsAmong(destroys: readonly { readonly idHash: Hash64 }[]): string[] {
    const stored = new Set(destroys.map(({ idHash }) => hashText(idHash)));
    return [...this.#toEnd].filter((id) => stored.has(hashText(this.#hash(id))));
  }

  /** What this node knows of a session now; undefined: nothing. */
  known(id: string): ModelSession | undefined {
    return this.#store.has(id) ? this.#shadows.get(id)?.model : undefined;
  }

  /** What this node has held of a session and evicted since; undefined: it did not. */
  evictedSince(id: string, sinceMs: number): ModelSession | undefined {
    const evicted = this.#evicted.get(id);
    return evicted !== undefined && evicted.atMs >= sinceMs ? evicted.model : undefined;
  }

  /** What has gone outside of a sweep has left a stub. After each turn of the node. */
  checkEvicted(nowMs: number, wallMs: number): void {
    const { label, mayEvict, tombstoneRetentionMs } = this.#options;
    if (!mayEvict) return;
    for (const [id, { model }] of this.#shadows) {
      if (this.#store.has(id)) continue;
      // It may have had to go more than once, and each time have held something else.
      const held = model.clone();
      held.joinCells(this.#evicted.get(id)?.model.cells ?? []);
      this.#evicted.set(id, { model: held, atMs: nowMs });
      this.#shadows.delete(id);
      const over = isOver(model.endMs(tombstoneRetentionMs), wallMs);
      const fact = () => `${label} evicted ${id} and does not know of it any more`;
      const isDropped = model.dead && this.#store.droppedTombstoneTime(id) !== undefined;
      hold(over || isDropped || this.#store.needsFetch(id), "evicted-is-known-of", fact);
    }
  }

  *all(): Generator<readonly [string, ModelSession]> {
    for (const [id, { model }] of this.#shadows) {
      if (this.#store.has(id)) yield [id, model];
    }
  }

  /** What a client was shown, against what it had to be shown. */
  checkView(id: string, view: SessionView | undefined, wallMs: number): void {
    const { label } = this.#options;
    const model = this.known(id);
    if (view === undefined) {
      const fact = () => `${label} hides ${id} too early`;
      hold(wallMs >= this.#certainUntilMs(id), "visible-until-its-end", fact);
      // An update without its create is proof that there was a session.
      const isPart = model !== undefined && !model.cells.has(lifeKey);
      const isGone = this.#shadows.get(id)?.isGone === true;
      hold(!isPart || isGone, "a-part-is-no-answer", () => `${label} denies ${id}, and has a part`);
      return;
    }
    const name = () => `${label} shows ${id}`;
    hold(model?.alive === true, "visible-only-alive", name);
    if (model === undefined) return;
    const endMs = model.endMs(this.#options.tombstoneRetentionMs);
    hold(wallMs < endMs, "hidden-after-its-end", name);
    const shown = view.attributes
      .flatMap(({ name, value }) => (value === undefined ? [] : [[name, value] as const]))
      .sort(([left], [right]) => (left < right ? -1 : 1));
    hold(sameLists(shown, model.shown), "shown-as-written", name);
  }

  /** Whether a client of this node may, and whether it must, find the session. */
  visibility(id: string, wallMs: number): { readonly may: boolean; readonly must: boolean } {
    const model = this.known(id);
    if (model === undefined || !model.alive) return { may: false, must: false };
    const endMs = model.endMs(this.#options.tombstoneRetentionMs);
    return { may: wallMs < endMs, must: wallMs < this.#certainUntilMs(id) };
  }

  /** The store's records, as far as their sessions are known here. */
  records(): StoredRecord[] {
    const leaves = new Set([...this.all()].map(([id]) => this.#store.leafOf(id)));
    return [...leaves].flatMap((leaf) => [...this.#store.records.ofLeaf(leaf)]);
  }

  /** Each record of the store is known here, and the other way round. */
  checkAll(): void {
    let count = 0;
    for (const record of this.records()) {
      count += 1;
      const difference = this.known(record.id)?.difference(record);
      hold(difference === undefined, "store-is-the-join", () => `${record.id}: ${difference}`);
    }
    const known = [...this.all()].length;
    const { recordCount, trie, records } = this.#store;
    const counted = recordCount + (trie.omitsAged ? records.tombstones.agedSize : 0);
    const fact = () =>
      `${this.#options.label} holds ${count} and counts ${counted} of ${known} records`;
    hold(count === known && count === counted, "store-is-the-join", fact);
  }

  #certainUntilMs(id: string): number {
    const model = this.known(id);
    if (model === undefined || !model.alive) return 0;
    const { idleMs, deadlineMs } = model.idle;
    const idleEndMs = deadlineMs === 0 ? Infinity : deadlineMs + grantedMs(idleMs);
    const { absoluteDeadlineMs } = model;
    return Math.min(idleEndMs, absoluteDeadlineMs === 0 ? Infinity : absoluteDeadlineMs);
  }

  #onApply(
    apply: () => ReturnType<Store["apply"]>,
    delta: SessionDelta,
    wallMs: number,
  ): ReturnType<Store["apply"]> {
    const { id } = delta;
    const { label } = this.#options;
    const cells = cellsOf(delta);
    // No client writes a keep mark, and any node may add one.
    const own = this.#noteWriter(
      delta,
      cells.filter(([key]) => !isMarkKey(key)),
    );
    const held = this.#held(id);
    const model = held?.model ?? new ModelSession();
    const wasPart = !model.cells.has(lifeKey);
    const changed = model.joinCells(cells);
    // A create that has ended is not taken in, whether or not a late write has left a part of it here.
    const isNew = held === undefined || (wasPart && model.alive);
    const over = isOver(model.forgetAtMs(this.#options.tombstoneRetentionMs), wallMs);
    const hasStub = this.#store.hasStub(id);
    const before = hasStub ? this.#store.stubs.find(this.#hash(id)) : undefined;
    const applied = apply();
    const name = () => `${label} with ${id}`;
    if (applied === undefined) {
      hold(isNew && (over || !changed) && !this.#store.has(id), "taken-in-unless-over", name);
      this.#shadows.delete(id);
      return applied;
    }
    hold(!isNew || !over, "not-taken-in-when-over", name);
    hold(applied.changed === changed, "changed-as-told", name);
    const difference = model.difference(applied.record);
    hold(difference === undefined, "store-is-the-join", () => `${name()}: ${difference}`);
    const { high, low } = applied.record.fingerprint;
    // Unless it was just this part that the stub was of.
    const isSame = before?.fingerprint.high === high && before.fingerprint.low === low;
    const ends = own || !hasStub || delta.life !== undefined || isSame;
    hold(ends, "no-part-of-a-stub", () => `${name()} keeps a part of what it gave up`);
    if (own) {
      const lost = cells.find(([key, cell]) => model.cells.get(key) !== cell);
      hold(lost === undefined, "own-write-wins", () => `${name()}: ${lost?.[0]} was older`);
    }
    const changedMs = changed ? wallMs : (held?.changedMs ?? wallMs);
    const isGone = held?.isGone === true && !changed;
    this.#shadows.set(id, { model, changedMs, isGone });
    const isShown = isVisible(applied.record, wallMs);
    hold(!isShown || model.cells.has(lifeKey), "nothing-shown-of-a-part", name);
    return applied;
  }

  #hash(id: string): Hash64 {
    return hashId(clusterIdentity("simulated").hashKey, id);
  }

  /** Whether the delta is a client's write on this node. */
  #noteWriter(delta: SessionDelta, cells: ReturnType<typeof cellsOf>): boolean {
    const { label, tag } = this.#options;
    const name = () => `${label} wrote ${delta.id}`;
    if (this.#writing.length === 0) {
      const isOwn = delta.life?.alive === false && delta.life.stamp.tag === tag;
      if (!isOwn || this.#issued.has(delta.id, cells)) {
        this.#issued.check(delta.id, cells);
        return false;
      }
      hold(this.#toEnd.has(delta.id), "ends-what-was-to-end", name);
    } else hold(this.#writing.includes(delta.id), "writes-what-was-asked", name);
    this.#issued.add(delta.id, cells);
    this.#written.push(delta);
    if (delta.life?.alive === false)
      this.ownEnds.set(delta.id, Math.max(delta.life.stamp.time, this.ownEnds.get(delta.id) ?? 0));
    return true;
  }

  #held(id: string): Shadow | undefined {
    const shadow = this.#shadows.get(id);
    if (shadow === undefined || this.#store.has(id)) return shadow;
    const { label, mayEvict } = this.#options;
    hold(mayEvict, "nothing-vanishes", () => `${label} lost ${id} outside of a sweep`);
    this.#shadows.delete(id);
    return undefined;
  }

  /**
   * Stamps in the future are there no more; what they stamped, and its order, is as it was. The
   * ends of sessions have moved with the time.
   */
  #afterRestamp(acceptedTime: number, byMs: number): void {
    const { label } = this.#options;
    for (const [id, shadow] of this.#shadows) {
      const record = this.#store.peek(id);
      if (record === undefined) continue;
      const model = new ModelSession();
      const cells = cellsOf(record);
      model.joinCells(cells);
      const name = () => `${label} with ${id}`;
      // Each goes a millisecond behind the one before, and the first behind what was accepted.
      const latest = acceptedTime + (cells.length + 1) * stampsPerMs;
      const late = cells.some(([, { time }]) => time > latest);
      hold(!late, "restamped-into-the-past", name);
      const same = sameOrder(shadow.model, model) && sameLists(shadow.model.shown, model.shown);
      hold(same && shadow.model.alive === model.alive, "restamping-changes-stamps-only", name);
      const { deadlineMs } = model.idle;
      const hasMoved = timeOf(shadow.model, expiryKey) !== timeOf(model, expiryKey);
      const dueMs = shadow.model.idle.deadlineMs + (hasMoved && deadlineMs > 0 ? byMs : 0);
      hold(deadlineMs <= 1 || deadlineMs === dueMs, "ends-move-with-the-time", name);
      this.#issued.restamped(id, shadow.model, cells);
      shadow.model = model;
    }
  }

  /** `isPart`: more is to follow. */
  #afterSweep(wallMs: number, isPart: boolean): void {
    const { label, mayEvict, tombstoneRetentionMs } = this.#options;
    for (const [id, { model, changedMs }] of this.#shadows) {
      const endMs = model.forgetAtMs(tombstoneRetentionMs);
      if (this.#store.has(id)) {
        const late = !isPart && isOver(Math.max(endMs, changedMs), wallMs, 2);
        hold(!late, "forgotten-at-its-end", () => `${label} still keeps ${id}`);
        continue;
      }
      const rule = model.dead ? "tombstone-kept" : "kept-until-its-end";
      hold(mayEvict || isOver(endMs, wallMs), rule, () => `${label} forgot ${id} early`);
      if (!this.#options.foreign && isOver(endMs, wallMs)) this.#issued.ended(id, model);
      this.#shadows.delete(id);
    }
  }
}

function timeOf({ cells }: ModelSession, key: string): number {
  return cells.get(key)?.time ?? 0;
}

/** Whether the same components follow each other in the same order. */
function sameOrder(left: ModelSession, right: ModelSession): boolean {
  const order = ({ cells }: ModelSession) =>
    [...cells]
      .sort(([key, one], [otherKey, other]) => {
        return one.time - other.time || one.tag - other.tag || (key < otherKey ? -1 : 1);
      })
      .map(([key]) => key)
      .join("\n");
  return order(left) === order(right);
}

function sameLists(
  left: readonly (readonly [string, string])[],
  right: readonly (readonly [string, string])[],
): boolean {
  return (
    left.length === right.length &&
    left.every(([name, value], index) => {
      const other = right[index];
      return other !== undefined && other[0] === name && other[1] === value;
    })
  );
}
