import { ownerIdName } from "../../../base/stored-names.ts";
import { limits as backingLimits } from "../../../core/backing/limits.ts";
import type { Discard, Held } from "../../../core/commands/key-commands.ts";
import { stampWallMs } from "../../../session/stamp.ts";
import type { KeyService, SessionService } from "../../service.ts";
import { limits } from "../limits.ts";
import { type Flushes, flushTimeOf } from "./flushes.ts";
import { flushesId, pagePrefix, treePrefix } from "./key-ids.ts";
import type { ItemFinder } from "./keyspace.ts";
import { chainOf, linksOf, pagesPrefixOf } from "./pages.ts";
import { isCollection, textIn, typeOf } from "./record-layout.ts";

const stepMax = limits.redisCollectedPerStepMax;

/**
 * Frees records that no client can see any more: flushed keys, empty collections, and trees whose
 * key has ended. No reply depends on it, so it works in small steps.
 */
export class GarbageCollector {
  readonly #service: SessionService;
  readonly #keys: KeyService;
  readonly #flushes: Flushes;
  readonly #items: ItemFinder;
  /** These map ids to the time since which they look like garbage, oldest first. */
  readonly #emptied = new Map<string, { sinceMs: number; by: Discard }>();
  readonly #orphans = new Map<string, number>();
  #treeCursor = "";
  /** The last page of an orphaned tree that was ended. */
  #pageCursor = "";
  /** This is undefined unless a flush is being collected. */
  #flushCursor: string | undefined;
  /** The cursor in the backing store. It is undefined while a scan is in flight. */
  #storedCursor: string | undefined = "";
  #timer: NodeJS.Timeout | undefined;
  #isBusy = false;

  constructor(service: SessionService, flushes: Flushes, items: ItemFinder) {
    this.#items = items;
    this.#service = service;
    this.#keys = service.keys;
    this.#flushes = flushes;
    this.#schedule(false);
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  emptied(id: string, by: Discard): void {
    this.#emptied.delete(id);
    if (this.#emptied.size < limits.redisGarbageMax) {
      this.#emptied.set(id, { sinceMs: this.#keys.nowMs(), by });
    }
  }

  flushed(): void {
    this.#flushCursor = "";
    if (this.#timer !== undefined) this.#schedule(this.#collectFlushed());
  }

  /** Returns whether more work is due at once. */
  step(): boolean {
    this.#flushes.refresh();
    const dueMs = this.#keys.nowMs() - limits.redisGarbageAgeMs;
    // The other side of a partition may have added to what looks like garbage here.
    if (this.#keys.mayBeBehind()) return this.#collectFlushed();
    this.#findOrphans();
    // Steps come fifty times as often while there is more to do, which must not flood the link.
    if (!this.#isBusy) this.#sweepStored();
    const more = [this.#collectFlushed(), this.#collectEmptied(dueMs), this.#collectOrphans(dueMs)];
    return more.includes(true);
  }

  #schedule(isBusy: boolean): void {
    clearTimeout(this.#timer);
    this.#isBusy = isBusy;
    const delayMs = isBusy ? limits.redisFlushEveryMs : limits.redisCollectEveryMs;
    this.#timer = setTimeout(() => this.#schedule(this.step()), delayMs).unref();
  }

  /** Reads the next records of the backing store, and loads those that may be garbage. */
  #sweepStored(): void {
    const { backing } = this.#service;
    const cursor = this.#storedCursor;
    if (cursor === undefined || !backing?.isSweeper() || !backing.isReachable()) return;
    if (!backing.isValid(flushesId)) {
      this.#service.resolve([flushesId], "read", () => {});
      return;
    }
    this.#storedCursor = undefined;
    const count = backingLimits.backingScanCount;
    backing.scan({ owner: undefined, cursor, count, isBackground: true }, (page) => {
      if (typeof page === "string") this.#storedCursor = page === "unavailable" ? cursor : "";
      else {
        this.#storedCursor = page.cursor;
        for (const held of page.records) this.#sweep(held);
      }
    });
  }

  #sweep(stored: Held): void {
    const { id, newest } = stored.record;
    const load = (wanted: string, then: (held: Held | undefined) => void) =>
      this.#service.resolve([wanted], "read", (failure) => {
        if (failure === undefined) then(this.#keys.lookUp(wanted, false));
      });
    const discardIf = (isGarbage: (held: Held) => boolean) =>
      load(id, (held) => held?.isVisible && isGarbage(held) && this.#keys.discard(held, "hidden"));
    const isOld = stampWallMs(newest.time) < this.#keys.nowMs() - limits.redisGarbageAgeMs;
    if (this.#isFlushed(stored)) discardIf((held) => this.#isFlushed(held));
    else if (id.startsWith(treePrefix)) load(id, () => {});
    else if (id.startsWith(pagePrefix) && isOld) {
      const top = treePrefix + id.slice(pagePrefix.length, id.indexOf("/"));
      load(top, (held) => held?.isVisible || discardIf(() => true));
    }
  }

  #isFlushed(held: Held): boolean {
    const timeOf = (database: number) => this.#flushes.timeOf(database);
    return held.isVisible && held.record.life.stamp.time < flushTimeOf(held.record, timeOf);
  }

  #collectFlushed(): boolean {
    if (this.#flushCursor === undefined) return false;
    const ids = this.#keys.ids("", this.#flushCursor, stepMax);
    for (const id of ids) {
      const held = this.#keys.lookUp(id, false);
      if (held !== undefined && this.#isFlushed(held)) this.#discard(held, "hidden");
    }
    this.#flushCursor = ids.length < stepMax ? undefined : ids.at(-1);
    return this.#flushCursor !== undefined;
  }

  #collectEmptied(dueMs: number): boolean {
    let left: number = stepMax;
    for (const [id, { sinceMs, by }] of this.#emptied) {
      if (sinceMs > dueMs || left-- === 0) break;
      this.#emptied.delete(id);
      const held = this.#keys.lookUp(id, false);
      if (!held?.isVisible) continue;
      const kind = typeOf(held.record);
      if (!isCollection(kind) || this.#items.hasItems(this.#keys, held, kind)) continue;
      // A tombstone counts from the last write to this record, which may be long before that to a page.
      this.#discard(held, linksOf(held.record).length > 0 ? "expiry" : by);
    }
    return left < 0;
  }

  #discard(held: Held, by: Discard): void {
    const pages = chainOf(this.#keys, held).map((id) => this.#keys.lookUp(id, false));
    for (const page of [held, ...pages]) if (page !== undefined) this.#keys.discard(page, by);
  }

  #findOrphans(): void {
    const ids = this.#keys.ids(treePrefix, this.#treeCursor, stepMax);
    for (const id of ids) {
      const isNew = !this.#orphans.has(id) && this.#orphans.size < limits.redisGarbageMax;
      if (isNew && this.#isOrphan(id)) this.#orphans.set(id, this.#keys.nowMs());
    }
    this.#treeCursor = ids.length < stepMax ? "" : (ids.at(-1) as string);
  }

  #isOrphan(treeId: string): boolean {
    const top = this.#keys.lookUp(treeId, false);
    const id = top?.isVisible ? textIn(top.record, ownerIdName) : undefined;
    if (id === undefined) return false;
    const held = this.#keys.lookUp(id, false);
    if (!held?.isVisible) return !this.#keys.isEvicted(id);
    return !linksOf(held.record).includes(treeId.slice(treePrefix.length));
  }

  /** A tree's top page goes last, so that any node can find the rest if this one stops. */
  #collectOrphans(dueMs: number): boolean {
    let left: number = stepMax;
    for (const [treeId, sinceMs] of this.#orphans) {
      if (sinceMs > dueMs) break;
      const prefix = pagesPrefixOf(treeId);
      const after = this.#pageCursor.startsWith(prefix) ? this.#pageCursor : "";
      const ids = this.#isOrphan(treeId)
        ? [...this.#keys.ids(prefix, after, left + 1), treeId]
        : [];
      for (const id of ids) {
        if (left-- === 0) return true;
        const held = this.#keys.lookUp(id, false);
        if (held?.isVisible) this.#keys.discard(held, "hidden");
        this.#pageCursor = id;
      }
      this.#orphans.delete(treeId);
    }
    return false;
  }
}
