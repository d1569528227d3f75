import { backOffMs } from "../../base/back-off.ts";
import { TokenBucket } from "../../base/token-bucket.ts";
import type { DeltaCodec } from "../../protocol/delta-codec.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Value } from "../../session/record.ts";
import type { Join } from "../lifecycle/join.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { type Questions, Topic } from "../messages/questions.ts";
import { holdsMore } from "../peer-view.ts";
import { compareBytes } from "../store/packed/packed-id.ts";
import type { Store } from "../store/store.ts";
import type { Fetcher } from "./fetcher.ts";
import type { Freshness } from "./freshness.ts";
import { limits } from "./limits.ts";
import {
  decodeOwnerPage,
  decodeOwnerQuestion,
  encodeOwnerPage,
  encodeOwnerQuestion,
  type OwnerPage,
} from "./owner-pages.ts";
import type { Reads } from "./reads.ts";
import type { Receipts } from "./receipts.ts";

/**
 * - "all": every session of the owner has been visited, or this node holds all sessions by now.
 * - "some": sessions may be missing, since no node that has answered holds everything.
 * - "failed": sessions may be missing, since a peer has not answered or sent them in time.
 * - "unknown": this node is not ready, and no ready peer has answered.
 */
export type OwnerOutcome = "all" | "some" | "failed" | "unknown";

export interface OwnerQuery {
  /** Without an owner, the search only waits for the join as long as a read would. */
  readonly owner: Value | undefined;
  /** Only later ids are visited. */
  readonly after?: string;
  /** Ends the search after a page, if the caller needs no later ids. */
  readonly hasEnough?: () => boolean;
}

interface Search extends OwnerQuery {
  readonly visit: (id: string) => void;
  readonly done: (outcome: OwnerOutcome) => void;
  /** The peers that have been up during the search. One that goes down leaves the result in doubt. */
  readonly asked: Set<Peer>;
  /** The ids up to this one have been visited. */
  after: string;
  /** The outcome of the pages so far. */
  outcome: PageOutcome;
  /** When the present page has first failed, or Infinity. */
  failedMs: number;
  tries: number;
  /** When to ask for the next page, or Infinity while a page is under way. */
  dueMs: number;
  giveUpMs: number;
}

type PageOutcome = Exclude<OwnerOutcome, "unknown">;

/** The ids that peers have named, while they are fetched. */
interface Page {
  readonly search: Search;
  readonly ids: readonly string[];
  /** The peers that have answered. */
  readonly from: readonly Peer[];
  /** The ids whose fetch has not begun. */
  readonly waiting: string[];
  /** How many fetches have not ended, including those that wait. */
  open: number;
  outcome: PageOutcome;
}

interface Parts extends Uses<"peers" | "phase" | "counters"> {
  readonly store: Store;
  readonly codec: Pick<DeltaCodec, "utf8">;
  readonly join: Pick<Join, "phase">;
  readonly fetcher: Pick<Fetcher, "isSource">;
  readonly questions: Questions;
  readonly receipts: Pick<Receipts, "question" | "reaches">;
  readonly freshness: Pick<Freshness, "sources" | "isCatchingUp">;
  readonly reads: Pick<Reads, "resolve" | "hasMinimum">;
  /** The time of the datagram or tick that is being handled. */
  nowMs(): number;
}

/**
 * Finds the sessions of an owner for a node that does not hold them all, because it is joining or has
 * evicted some. A stub has no owner, so the peers are asked for the ids, a page at a time. Each id is
 * then fetched as for a read, and visited before another fetch can evict it. A page that fails is asked
 * for again, so a session may be visited twice. The searches share a budget of fetches, so that together
 * they never reach the limits at which the fetcher refuses commands. Each gets one fetch in turn, so a
 * short search does not wait for the end of long ones.
 *
 * Peers only name sessions. If they ended them, a question that arrives late would end the login that
 * follows a "log out everywhere".
 */
export class OwnerSearch {
  readonly #parts: Parts;
  readonly #searches = new Set<Search>();
  /** The pages with ids that wait, in the order of their next turns. */
  readonly #turns = new Set<Page>();
  readonly #rate = new TokenBucket(limits.ownerFetchesPerSecondMax / 1_000, limits.ownerFetchesMax);
  #fetching = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
    parts.questions.answerWith(Topic.owner, (question, asker) => this.#answer(question, asker));
  }

  /** Whether this node alone cannot tell which sessions an owner has. A cache asks its backing store. */
  get isNeeded(): boolean {
    const { store, join, reads } = this.#parts;
    return join.phase === "joining" || !reads.hasMinimum || (store.isIncomplete && !store.isCache);
  }

  /** Calls `visit` for each session that may be the owner's, when memory may answer for it, and then `done`. */
  start(query: OwnerQuery, nowMs: number, visit: Search["visit"], done: Search["done"]): void {
    const { reads, counters } = this.#parts;
    if (!reads.hasMinimum) done("unknown");
    // The join may have ended while the call has waited for its turn.
    else if (!this.isNeeded) done("all");
    else if (this.#searches.size >= limits.ownerSearchesMax) {
      counters.reconcile.fetchesRefused += 1;
      done(this.#isJoining ? "unknown" : "failed");
    } else {
      const search: Search = {
        ...query,
        visit,
        done,
        asked: new Set(),
        after: query.after ?? "",
        outcome: "all",
        failedMs: Number.POSITIVE_INFINITY,
        tries: 0,
        dueMs: nowMs,
        giveUpMs: nowMs + protocolLimits.fetchMsMax,
      };
      this.#searches.add(search);
      this.#step(search, nowMs);
    }
  }

  get dueMs(): number {
    let dueMs = this.#nextFetchMs;
    for (const search of this.#searches) dueMs = Math.min(dueMs, search.dueMs);
    return dueMs;
  }

  tick(nowMs: number): void {
    for (const search of this.#searches) {
      if (search.dueMs === Number.POSITIVE_INFINITY) continue;
      if (!this.isNeeded) this.#end(search, "all");
      else if (nowMs >= search.dueMs) this.#step(search, nowMs);
    }
    this.#startFetches(nowMs);
  }

  get #nextFetchMs(): number {
    const mayStart = this.#turns.size > 0 && this.#fetching < limits.ownerFetchesMax;
    return mayStart ? this.#rate.dueMs : Number.POSITIVE_INFINITY;
  }

  #startFetches(nowMs: number): void {
    for (const page of this.#turns) {
      if (nowMs < this.#nextFetchMs) return;
      const id = page.waiting.shift() as string;
      // A page that is added again goes to the end, where this loop comes to it once more.
      this.#turns.delete(page);
      if (page.waiting.length > 0) this.#turns.add(page);
      this.#fetch(page, id, nowMs);
    }
  }

  get #isJoining(): boolean {
    return this.#parts.join.phase === "joining";
  }

  #step(search: Search, nowMs: number): void {
    const { peers, store, freshness, fetcher } = this.#parts;
    const { owner } = search;
    if (!this.#isJoining) {
      if (owner === undefined || store.isCache) this.#end(search, "some");
      else this.#ask(search, owner, nowMs);
    } else if (freshness.sources === undefined) {
      // The timeout of a read, too, begins only when this node has met the members.
      search.giveUpMs = nowMs + protocolLimits.fetchMsMax;
      search.dueMs = nowMs + limits.fetchRetryMs;
    } else if (owner !== undefined && !store.isCache && peers.up().some(fetcher.isSource)) {
      this.#ask(search, owner, nowMs);
    } else this.#retry(search, nowMs);
  }

  #retry(search: Search, nowMs: number): void {
    const pauseMs = backOffMs(limits.fetchRetryMs, search.tries++, limits.fetchRetryMsMax);
    search.dueMs = Math.min(nowMs + pauseMs, search.giveUpMs);
    if (nowMs >= search.giveUpMs) this.#end(search, "unknown");
  }

  #ask(search: Search, owner: Value, nowMs: number): void {
    const { peers, questions, receipts } = this.#parts;
    search.dueMs = Number.POSITIVE_INFINITY;
    for (const peer of peers.up()) {
      search.asked.add(peer);
      // An inquiry shows a dead peer long before the question, or the client's request, would time out.
      receipts.question(peer, nowMs);
    }
    questions.ask(
      Topic.owner,
      encodeOwnerQuestion({ owner, after: search.after }),
      nowMs,
      (answers, from) => this.#take(search, owner, answers, from),
      (peer) => receipts.reaches(peer),
    );
  }

  #take(search: Search, owner: Value, answers: readonly Uint8Array[], from: readonly Peer[]): void {
    const isWanted = (id: string) =>
      this.#parts.codec.utf8(id).length <= protocolLimits.sessionIdBytesMax &&
      this.#compare(id, search.after) > 0;
    const pages: OwnerPage[] = [];
    const trusted: OwnerPage[] = [];
    for (const [at, peer] of from.entries()) {
      const page = decodeOwnerPage(answers[at] ?? new Uint8Array(0), isWanted);
      if (page === undefined) continue;
      pages.push(page);
      if (page.isCurrent && this.#parts.fetcher.isSource(peer)) trusted.push(page);
    }
    if (this.#isJoining && trusted.length === 0) {
      this.#retry(search, this.#parts.nowMs());
      return;
    }
    const isWhole = trusted.some(({ holdsAll }) => holdsAll);
    const isUnanswered = !this.#isJoining && from.length < search.asked.size;
    const outcome = isWhole ? "all" : isUnanswered ? "failed" : "some";
    // Peers may have ended a session that has come from the disk, which only a fetch shows.
    const own = this.#isJoining ? this.#idsOf(owner, search.after) : [];
    const named = [...new Set([...own, ...pages.flatMap((page) => page.ids)])];
    const ids = named.sort(this.#compare).slice(0, limits.ownerPageIds);
    const page: Page = { search, ids, from, waiting: [...ids], open: ids.length, outcome };
    if (ids.length === 0) this.#concludePage(page);
    else this.#turns.add(page);
    this.#startFetches(this.#parts.nowMs());
  }

  /** The order of the store's index. */
  readonly #compare = (id: string, other: string): number => {
    const { codec } = this.#parts;
    return compareBytes(codec.utf8(id), codec.utf8(other));
  };

  #fetch(page: Page, id: string, nowMs: number): void {
    this.#fetching += 1;
    this.#rate.take(1, nowMs);
    this.#parts.reads.resolve([id], "linked", nowMs, (failure) => {
      this.#fetching -= 1;
      if (failure === undefined) page.search.visit(id);
      else {
        page.outcome = "failed";
        this.#failPagesOfLostPeers();
      }
      if (--page.open === 0) this.#concludePage(page);
    });
  }

  /**
   * Each fetch from a dead peer would keep its place until it times out. So once a fetch has failed,
   * the pages of a peer that is out of reach fail too, and their repetition has only what the others
   * name. Other pages go on, since one session that cannot be fetched must not spare those after it.
   */
  #failPagesOfLostPeers(): void {
    const isThere = (peer: Peer) => peer.state === "up" && this.#parts.receipts.reaches(peer);
    for (const page of this.#turns) {
      if (page.from.every(isThere)) continue;
      this.#turns.delete(page);
      page.outcome = "failed";
      page.open -= page.waiting.length;
      if (page.open === 0) this.#concludePage(page);
    }
  }

  #concludePage({ search, ids, outcome }: Page): void {
    const nowMs = this.#parts.nowMs();
    if (outcome === "failed" && this.#isJoining) this.#end(search, "unknown");
    else if (outcome === "failed" && this.#mayRepeat(search, nowMs)) {
      search.failedMs = Math.min(search.failedMs, nowMs);
      search.dueMs = nowMs + limits.fetchRetryMsMax;
    } else {
      if (outcome !== "all" && search.outcome !== "failed") search.outcome = outcome;
      search.after = ids.at(-1) ?? "";
      search.failedMs = Number.POSITIVE_INFINITY;
      search.giveUpMs = nowMs + protocolLimits.fetchMsMax;
      search.dueMs = nowMs;
      if (ids.length < limits.ownerPageIds || search.hasEnough?.())
        this.#end(search, search.outcome);
    }
  }

  /** After one page has been given up, the others get a single try, so a dead peer delays only once. */
  #mayRepeat({ outcome, failedMs }: Search, nowMs: number): boolean {
    return outcome !== "failed" && nowMs < failedMs + limits.ownerRepeatMs;
  }

  #end(search: Search, outcome: OwnerOutcome): void {
    this.#searches.delete(search);
    search.done(outcome);
  }

  #answer(bytes: Uint8Array, asker: Peer): Uint8Array {
    const { store, peers, phase, freshness, nowMs } = this.#parts;
    const question = decodeOwnerQuestion(bytes);
    if (question === undefined) return new Uint8Array(0);
    const lacksRecords = peers.up().some((peer) => peer !== asker && holdsMore(peer));
    return encodeOwnerPage({
      ids: this.#idsOf(question.owner, question.after),
      isCurrent: phase() === "ready" && !freshness.isCatchingUp(asker, nowMs()),
      holdsAll: !store.isIncomplete && !store.isCache && !lacksRecords,
    });
  }

  #idsOf(owner: Value, after: string): string[] {
    return this.#parts.store.live.ids("", after, owner).take(limits.ownerPageIds).toArray();
  }
}
