import type { Need, Resolved } from "../../../core/reads/doubts.ts";
import { limits as readsLimits } from "../../../core/reconcile/limits.ts";
import type { SessionService } from "../../service.ts";
import { limits } from "../limits.ts";
import type { Flushes } from "./flushes.ts";
import { chainMark, flushesId } from "./key-ids.ts";
import { chainOf, childrenOf } from "./pages.ts";

type Batch = readonly [ids: readonly string[], need: Need];
/** An undefined batch ends the turn, so that a large collection does not hold up other clients. */
type Batches = Generator<Batch | undefined, void, void>;

const flushRecord: Batch = [[flushesId], "read"];

/** Loads the records that a command needs from peers and the backing store. */
export class RecordLoader {
  readonly #service: SessionService;
  readonly #flushes: Flushes;
  /** With a backing store, no key can be read until the record of flushes has been loaded. */
  #needsFlushes: boolean;

  constructor(service: SessionService, flushes: Flushes) {
    this.#service = service;
    this.#flushes = flushes;
    this.#needsFlushes = service.backing !== undefined;
  }

  /**
   * While the backing store is down, the flushes that this node knows of must suffice. Only an attempt
   * to load them ends the need, since a command may wait until the backing store is up, as at the start.
   */
  checkFlushes(): void {
    const { backing } = this.#service;
    this.#needsFlushes ||= backing?.isReachable() === true && !backing.isValid(flushesId);
  }

  readonly hasDoubt = (id: string): boolean => this.#isDoubted(id, "read");

  readonly resolve: SessionService["resolve"] = (ids, need, done) => {
    const doubted = need === "linked" ? ids : ids.filter((id) => this.#isDoubted(id, need));
    if (doubted.length === 0) done();
    else this.#load(this.#neededIds([ids, need], doubted), done);
  };

  #isDoubted(id: string, need: Need): boolean {
    return this.#needsFlushes || this.#service.check(id, need) !== undefined;
  }

  #load(batches: Batches, done: Resolved): void {
    const next = batches.next();
    if (next.done) done();
    else if (next.value === undefined) setImmediate(() => this.#load(batches, done));
    else {
      this.#service.resolve(...next.value, (failure) => {
        const mayFail = next.value === flushRecord && !this.#service.backing?.isReachable();
        if (failure === undefined || mayFail) this.#load(batches, done);
        else done(failure);
      });
    }
  }

  /**
   * Lists the record of flushes, the keys, and then the pages of the doubted keys. Each batch is
   * loaded before the next is listed, since only a loaded page names its children.
   */
  *#neededIds(keys: Batch, doubted: readonly string[]): Batches {
    if (this.#needsFlushes) {
      yield flushRecord;
      this.#needsFlushes = false;
      this.#flushes.refresh();
    }
    yield keys;
    // A chain has no links, so a loaded page may reveal a further one.
    let chained: number;
    do {
      chained = this.#chainedPages(doubted);
      yield* this.#pagesBelow([...doubted]);
    } while (this.#chainedPages(doubted) > chained);
  }

  *#pagesBelow(loaded: string[]): Batches {
    const { keys } = this.#service;
    const wanted: string[] = [];
    let left: number = limits.redisSliceIds;
    for (let id = loaded.pop(); id !== undefined; id = loaded.pop()) {
      const held = keys.lookUp(id, true);
      for (const child of held?.isVisible ? childrenOf(keys, held) : []) {
        (this.#service.check(child, this.#needOf(child)) === undefined ? loaded : wanted).push(
          child,
        );
        left -= 1;
      }
      if (left <= 0) {
        yield undefined;
        left = limits.redisSliceIds;
      }
      if (loaded.length > 0 || wanted.length === 0) continue;
      loaded.push(...wanted.splice(0, readsLimits.readRepairBatchMax));
      for (const need of ["linked", "read"] as const) {
        const ids = loaded.filter((page) => this.#needOf(page) === need);
        if (ids.length > 0) yield [ids, need];
      }
      left = limits.redisSliceIds;
    }
  }

  /** Nothing links to the next page of a chain, for which a cache looks on the chance that it exists. */
  #needOf(page: string): Need {
    return this.#service.keys.isCache && page.includes(chainMark) ? "read" : "linked";
  }

  #chainedPages(ids: readonly string[]): number {
    const { keys } = this.#service;
    return ids.reduce((sum, id) => {
      const held = keys.isCache ? keys.lookUp(id, false) : undefined;
      return sum + (held?.isVisible ? chainOf(keys, held).length : 0);
    }, 0);
  }
}
