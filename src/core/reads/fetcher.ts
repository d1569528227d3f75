import { backOffMs } from "../../base/back-off.ts";
import { lru } from "../../base/lru.ts";
import { TokenBucket } from "../../base/token-bucket.ts";
import { Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Stamp } from "../../session/stamp.ts";
import { inquiryOf } from "../latency/inquiry.ts";
import { limits as latencyLimits } from "../latency/limits.ts";
import type { LocalHealth } from "../latency/local-health.ts";
import type { Join } from "../lifecycle/join.ts";
import type { Successors } from "../lifecycle/successors.ts";
import type { Evidence } from "../membership/evidence.ts";
import type { Peer } from "../membership/peer.ts";
import type { PeerTable } from "../membership/peer-table.ts";
import type { Uses } from "../membership/uses.ts";
import { holdsMore, isUnlikelyToAnswer, mayKnowMore, mustBeAskedOnMiss } from "../peer-view.ts";
import { fullDonors, isFullDonor } from "../reconcile/donor-selection.ts";
import { type PullParts, RecordPull } from "../reconcile/record-pull.ts";
import { syncEventsOf } from "../stream/peer-stream.ts";
import { Census } from "./census.ts";
import { limits } from "./limits.ts";
import type { Receipts } from "./receipts.ts";
import { showsWrite } from "./shows-write.ts";

interface Parts extends PullParts, Uses<"peers" | "outbox" | "prng" | "counters"> {
  readonly join: Join;
  readonly successors: Pick<Successors, "coversDisk">;
  readonly restoration: { readonly isOpen: boolean };
  readonly health: LocalHealth;
  readonly evidence: Evidence;
  readonly receipts: Receipts;
}

interface Fetch {
  nonce: number;
  readonly id: string;
  /** The write that the state must include, or undefined if any state will do. */
  readonly write: Stamp | undefined;
  readonly key: string;
  readonly waiters: ((isKnown: boolean) => void)[];
  readonly openedMs: number;
  giveUpMs: number;
  askDueMs: number;
  tries: number;
  /** The peers that hold a session too large for a datagram, each with its answer's `kept` flag. */
  readonly holders: Map<Peer, boolean>;
  /** The peers whose transfer contained the record. Others may have evicted it meanwhile. */
  readonly broughtBy: Set<Peer>;
  /** The peers that said they do not hold the session, at a time when this node did not either. */
  readonly without: Set<Peer>;
  /** When each peer was first asked. */
  readonly askedMs: Map<Peer, number>;
  /** Whether a peer has answered that has all that this disk and newer ones could add. */
  isCovered: boolean;
}

/**
 * Fetches single sessions from peers when this node cannot answer by itself, while the client's
 * command waits. If no peer can tell, the client gets an error and never "no session", which would
 * log users out at every deploy. `doubts.ts` lists the cases.
 *
 * One fetch serves all clients that wait for a session. It ends when the session is found, or when
 * a complete node says that it does not exist. A fetch for a given write ends with a state that
 * includes the write, or with the answer of the node that made it. Writes arrive in any order, so a
 * later stamp does not show that an earlier write has arrived; but the writer's own state includes
 * all its writes. If a stub or a partial record is here, the session did exist, so it counts as
 * gone only if all peers say so. The number of fetches is limited, and negative answers are cached
 * briefly. While this node reads its disk, only the answer of one of its `Successors` ends a fetch.
 * If members have outlived that disk, no joining peer's answer does: its disk may be as old.
 */
export class Fetcher {
  readonly #parts: Parts;
  readonly #byNonce = new Map<number, Fetch>();
  readonly #byKey = new Map<string, Fetch>();
  /** Keeps the requests of clients from flooding the network. */
  readonly #rateLimit = new TokenBucket(
    limits.fetchAsksPerSecondMax / 1_000,
    limits.fetchAsksPerSecondMax,
  );
  /**
   * The ids that a complete node has just reported as not existing, and when each is forgotten. If
   * such a session is created later, it arrives by the stream, as on any complete node.
   */
  readonly #negativeCache = lru<string, number>(limits.absencesMax);
  /** The large sessions that wait for a transfer from each peer, or are in it. */
  readonly #pulls = new Map<Peer, { readonly pull: RecordPull; readonly wanted: Set<Fetch> }>();
  #wasJoining = true;
  readonly census: Census;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.census = new Census(parts.prng, parts.outbox);
  }

  /** Whether a complete node said a moment ago that there is no such session. */
  isAbsent(id: string): boolean {
    return this.#negativeCache.has(id);
  }

  /** Calls `done` with whether memory may answer. Fails at once if too many requests wait. */
  start(id: string, write: Stamp | undefined, nowMs: number, done: Fetch["waiters"][0]): void {
    // The id is arbitrary text, so it comes last to keep keys unambiguous.
    const key = `${write?.time ?? 0} ${write?.tag ?? 0} ${id}`;
    const fetch = this.#byKey.get(key) ?? this.#open(key, id, write, nowMs);
    if (fetch === undefined || fetch.waiters.length >= limits.fetchWaitersMax) {
      this.#parts.counters.reconcile.fetchesRefused += 1;
      done(false);
    } else fetch.waiters.push(done);
  }

  /**
   * Returns the pending fetch with this nonce, or undefined if there is none. Call it before the
   * answer is merged, since merging may change the nonce.
   */
  asked(nonce: number): Fetch | undefined {
    return this.#byNonce.get(nonce);
  }

  /** The peer has the session, and its content has been merged. */
  onFound(peer: Peer, fetch: Fetch, kept: boolean): void {
    if (!this.#covers(peer, fetch)) return;
    const isEnough = fetch.write === undefined || (kept && wrote(peer, fetch.write));
    // The record may have been found, and be too large for this node.
    if (this.#parts.store.needsFetch(fetch.id)) return;
    // Another peer may have renewed a session that has expired on this peer.
    const mayLive = fetch.write === undefined && this.#parts.store.hasExpired(fetch.id);
    if (mayLive && !this.#isJoining()) fetch.without.add(peer);
    else if (isEnough || this.#isSettled(fetch)) this.#end(fetch, true);
  }

  /** The session exceeds a datagram, so it is pulled, ahead of all bulk transfers. */
  onTooLarge(peer: Peer, fetch: Fetch, kept: boolean, nowMs: number): void {
    const { pull = new RecordPull(this.#parts, peer, nowMs), wanted = new Set<Fetch>() } =
      this.#pulls.get(peer) ?? {};
    if (wanted.has(fetch)) return;
    this.#pulls.set(peer, { pull, wanted: wanted.add(fetch) });
    fetch.holders.set(peer, kept);
    this.#pullLarge(nowMs);
  }

  /** One transfer per peer runs at a time, since the chunks of many would overflow the socket. */
  #pullLarge(nowMs: number): void {
    for (const [peer, { pull, wanted }] of this.#pulls) {
      if (nowMs < pull.dueMs) continue;
      const asked = [...wanted];
      // An earlier transfer may lack the requested write.
      for (const { broughtBy } of asked) broughtBy.delete(peer);
      const arrived = (count: number, isMerged: boolean) => {
        for (const fetch of asked.slice(0, count)) {
          if (!wanted.delete(fetch) || !isMerged || !fetch.broughtBy.has(peer)) continue;
          this.onFound(peer, fetch, fetch.holders.get(peer) === true);
        }
      };
      if (asked.length === 0 || peer.state !== "up") this.#pulls.delete(peer);
      else pull.ask(asked, nowMs, arrived);
    }
  }

  /** An "absent" answer ends the fetch only if it comes from the writer or a full donor. */
  onAbsent(peer: Peer, fetch: Fetch, nowMs: number): void {
    this.onEvicted(peer, fetch);
    if (!this.#covers(peer, fetch) || this.#parts.store.needsFetch(fetch.id)) return;
    if (fetch.write !== undefined) {
      if (wrote(peer, fetch.write)) this.#end(fetch, true);
    } else if (this.#isJoining() && this.isSource(peer)) {
      this.#negativeCache.set(fetch.id, nowMs + limits.absenceMs);
      this.#end(fetch, true);
    }
  }

  /** Whether a joining node may rely on this peer's answer. */
  readonly isSource = (peer: Peer): boolean =>
    isReady(peer) &&
    this.#parts.successors.coversDisk(peer) &&
    isFullDonor(fullDonors(this.#parts.peers), peer);

  /** Notes that the peer has answered "found" or "absent". Returns whether no disk can add anything. */
  #covers(peer: Peer, fetch: Fetch): boolean {
    const { successors, evidence } = this.#parts;
    const mayBeOutdated = evidence.isOutlived && peer.phase === "joining";
    fetch.isCovered ||= successors.coversDisk(peer) && !mayBeOutdated;
    return this.#isCovered(fetch);
  }

  #isCovered(fetch: Fetch): boolean {
    return fetch.isCovered || !(this.#parts.restoration.isOpen || this.#parts.evidence.isOutlived);
  }

  /**
   * The peer knows of the session and does not hold it; others may. An answer that comes while this
   * node holds the session is not noted: it would no longer be true after an eviction here.
   */
  onEvicted(peer: Peer, fetch: Fetch): void {
    // Before it evicted the session, a holder may have sent it to a peer that has answered already.
    if (this.#parts.store.needsFetch(fetch.id) && fetch.holders.delete(peer))
      this.discardAnswers(fetch.id);
    if (!this.#isHere(fetch.id)) fetch.without.add(peer);
  }

  /**
   * Whether all peers report a session absent that this node does not know either. Once a ready
   * peer has answered, slow and unreachable peers are skipped, unless they are known to hold more.
   * Otherwise every new session would fail until a dead peer is marked down.
   */
  #isNowhere(fetch: Fetch, nowMs: number): boolean {
    const { id, write, without, openedMs, giveUpMs, askedMs } = fetch;
    if (write !== undefined || this.#parts.store.needsFetch(id)) return false;
    if (!this.#isCovered(fetch)) return false;
    // The silence of a peer that holds the session must not log the user out.
    if (fetch.holders.keys().some((peer) => !without.has(peer))) return false;
    const hasWitness = [...without].some(isReady);
    const owing = this.#owing(fetch);
    // A joining node cannot tell which peer holds more, or what lies behind a peer's stubs.
    if (this.#isJoining())
      return this.#parts.join.hasBegun && owing.length === 0 && [...without].some(hasAll);
    // A node that started during the fetch may have missed its last request.
    const isNew = (peer: Peer) => peer.phase === "joining" && peer.upSinceMs > openedMs;
    const listensMs = Math.max(openedMs, this.#parts.receipts.resumedMs);
    // The retry budget may delay the inquiry of a peer that has just died beyond the deadline.
    const hasIgnored = (peer: Peer) =>
      nowMs >= giveUpMs &&
      nowMs >=
        Math.max(askedMs.get(peer) ?? nowMs, peer.lastHeardMs, listensMs) + limits.fetchSilenceMs;
    const isExempt = (peer: Peer) =>
      isUnlikelyToAnswer(peer, listensMs, nowMs) || hasIgnored(peer) || isNew(peer);
    return owing.every((peer) => hasWitness && !holdsMore(peer) && isExempt(peer));
  }

  /** Whether the session is held, and not only a part of it. */
  #isHere(id: string): boolean {
    return this.#parts.store.knows(id) && !this.#parts.store.needsFetch(id);
  }

  /**
   * Discards "absent" answers after a write, or after a local eviction: this node may have sent the
   * session to a peer that has yet to receive it. The nonce changes, since older answers may be in
   * flight. A record in such an answer is still merged.
   */
  discardAnswers(id: string): void {
    if (this.#byKey.size === 0) return;
    for (const fetch of this.#byKey.values()) {
      if (fetch.id !== id) continue;
      this.#byNonce.delete(fetch.nonce);
      fetch.nonce = this.#parts.prng.uint32();
      this.#byNonce.set(fetch.nonce, fetch);
      fetch.without.clear();
    }
  }

  /** Returns a callback that notes each id in a transfer, and tells whether a client awaits it. */
  transferListener(peer: Peer): (id: string) => boolean {
    return (id) => {
      let isWanted = false;
      for (const fetch of this.#byKey.values()) {
        if (fetch.id !== id) continue;
        isWanted = true;
        fetch.broughtBy.add(peer);
      }
      return isWanted;
    };
  }

  tick(nowMs: number): void {
    const isJoining = this.#isJoining();
    if (this.#wasJoining && !isJoining) this.#noteFuller(nowMs);
    this.#wasJoining = isJoining;
    if (this.absent > 0 && !isJoining && !anyMayKnowMore(this.#parts.peers))
      this.#negativeCache.clear();
    while (nowMs >= this.#forgetMs) this.#negativeCache.pop();
    if (this.#pulls.size > 0) this.#waitForLargeSessions();
    const patienceMs = isJoining && this.#byKey.size > 0 ? this.#patienceMs(nowMs) : 0;
    for (const fetch of this.#byKey.values()) {
      if (this.#isHere(fetch.id)) fetch.without.clear();
      if (!this.#parts.evidence.hasMinimum) this.#end(fetch, false);
      else if (this.#isSettled(fetch)) this.#end(fetch, true);
      else if (!isJoining && this.#isGone(fetch)) {
        this.#parts.store.nobodyHas(fetch.id);
        this.#end(fetch, true, true);
      } else if (this.#isNowhere(fetch, nowMs)) this.#end(fetch, true);
      else if (nowMs >= fetch.giveUpMs && !this.#prolong(fetch, nowMs)) this.#end(fetch, false);
      else if (nowMs >= fetch.askDueMs) {
        // Without a given write, one lost answer of any peer may keep the fetch open.
        const mostMs = fetch.write === undefined ? limits.fetchRetryMsMax : undefined;
        fetch.askDueMs = Math.min(
          nowMs + Math.max(backOffMs(limits.fetchRetryMs, fetch.tries, mostMs), patienceMs),
          fetch.giveUpMs,
        );
        fetch.tries += 1;
        // The first request was charged to the rate limit when the fetch was opened.
        if (fetch.tries === 1 || this.#isAllowed(nowMs)) this.#ask(fetch, nowMs);
      }
    }
    if (this.#pulls.size > 0) this.#pullLarge(nowMs);
  }

  /**
   * The least pause between two tries of a joining node. Such a node fetches for every command, with
   * cold code and while it reads its disk. If it falls behind its socket, the answers to its retries
   * would fill that, until no answer comes in time.
   */
  #patienceMs(nowMs: number): number {
    const { peers, health } = this.#parts;
    const ofPeers = [...peers.up()].map((peer) => inquiryOf(peer).patienceMs(nowMs));
    return Math.max(health.isLate(nowMs) ? latencyLimits.reachMs : 0, ...ofPeers);
  }

  /**
   * Gives a joining node's fetch more time while a peer that could end it is heard, and has not
   * answered. The answer may be waiting in this node's own socket. Returns whether it has done so.
   */
  #prolong(fetch: Fetch, nowMs: number): boolean {
    const latestMs = fetch.openedMs + protocolLimits.readRepairMsMax;
    if (!this.#isJoining() || fetch.write !== undefined || nowMs >= latestMs) return false;
    const mayAnswer = (peer: Peer) =>
      isReady(peer) &&
      nowMs < peer.lastHeardMs + protocolLimits.heartbeatMs &&
      !fetch.without.has(peer) &&
      this.#parts.successors.coversDisk(peer);
    if (!this.#parts.peers.up().some(mayAnswer)) return false;
    fetch.giveUpMs = Math.min(nowMs + protocolLimits.fetchMsMax, latestMs);
    return true;
  }

  /**
   * While a large session arrives, the fetches that wait for that peer do not time out. Nor do they
   * ask further peers, each of which would send the session too.
   */
  #waitForLargeSessions(): void {
    for (const { pull, wanted } of this.#pulls.values()) {
      for (const fetch of wanted) {
        const sinceMs = Math.min(pull.largeProgressMs, fetch.openedMs + limits.largeReadMsMax);
        fetch.giveUpMs = Math.max(fetch.giveUpMs, sinceMs + protocolLimits.fetchMsMax);
        fetch.askDueMs = Math.max(fetch.askDueMs, sinceMs + limits.fetchRetryMsMax);
      }
    }
  }

  /** A join takes most ranges from fast donors, which may lack what a slow one holds. */
  #noteFuller(nowMs: number): void {
    const { recordCount, stubs } = this.#parts.store;
    for (const peer of this.#parts.peers.up()) {
      const isFuller = !peer.isBacked && peer.count > recordCount + stubs.size + stubs.dead;
      const isHeard = nowMs < peer.lastHeardMs + protocolLimits.heartbeatMs;
      if (isFuller && isHeard && mayKnowMore(peer)) syncEventsOf(peer).showedMore();
    }
  }

  /** When the oldest entry of the negative cache is forgotten. */
  get #forgetMs(): number {
    const [forgetMs] = this.absent > 0 ? this.#negativeCache.rvalues() : [];
    return forgetMs ?? Number.POSITIVE_INFINITY;
  }

  get dueMs(): number {
    let dueMs = this.#forgetMs;
    for (const fetch of this.#byKey.values()) dueMs = Math.min(dueMs, fetch.askDueMs);
    return dueMs;
  }

  get waiting(): number {
    return this.#byKey.size;
  }

  get waiters(): number {
    let count = 0;
    for (const { waiters } of this.#byKey.values()) count += waiters.length;
    return count;
  }

  get absent(): number {
    return this.#negativeCache.size;
  }

  #isJoining(): boolean {
    return this.#parts.join.phase === "joining";
  }

  #open(key: string, id: string, write: Stamp | undefined, nowMs: number): Fetch | undefined {
    if (this.#byKey.size >= limits.fetchesMax || !this.#isAllowed(nowMs)) return undefined;
    this.#parts.counters.reconcile.fetches += 1;
    const giveUpMs = nowMs + protocolLimits.fetchMsMax;
    const fetch: Fetch = {
      nonce: this.#parts.prng.uint32(),
      id,
      write,
      key,
      waiters: [],
      openedMs: nowMs,
      giveUpMs,
      askDueMs: nowMs,
      tries: 0,
      holders: new Map(),
      broughtBy: new Set(),
      without: new Set(),
      askedMs: new Map(),
      isCovered: false,
    };
    this.#byNonce.set(fetch.nonce, fetch);
    this.#byKey.set(key, fetch);
    return fetch;
  }

  #isAllowed(nowMs: number): boolean {
    const isAllowed = this.#rateLimit.tryTake(nowMs);
    if (!isAllowed) this.#parts.counters.reconcile.fetchesThrottled += 1;
    return isAllowed;
  }

  #isSettled(fetch: Fetch): boolean {
    if (fetch.write === undefined) return this.#isHere(fetch.id) && !this.#parts.join.isDoubtful;
    const held = this.#parts.store.peek(fetch.id);
    return held !== undefined && showsWrite(held, fetch.write) && this.#isCovered(fetch);
  }

  /**
   * Whether the session existed and no peer that is up has it. A node that is cut off from all
   * others cannot know this. Only its writer, which may not be up, knows what became of a write.
   */
  #isGone(fetch: Fetch): boolean {
    const { store, peers } = this.#parts;
    if (!store.needsFetch(fetch.id)) return false;
    const up = [...peers.up()];
    const { write, without } = fetch;
    if (write !== undefined && !up.some((peer) => wrote(peer, write))) return false;
    if (up.length > 0) return up.every((peer) => without.has(peer));
    return !peers.all().some(({ state }) => state === "down");
  }

  /** Asks at least two random peers per try, since one may be dead or joining. */
  #ask(fetch: Fetch, nowMs: number): void {
    const { nonce, id, write } = fetch;
    const up = [...this.#parts.peers.up()];
    // The writer is always asked, since its state includes the write.
    const asked = new Set(up.filter((peer) => write !== undefined && wrote(peer, write)));
    const count = this.#asksAll(fetch) || !this.#isJoining() ? 2 ** fetch.tries : 2;
    let more = 0;
    for (const peer of this.#candidates(up, fullDonors(this.#parts.peers), fetch)) {
      if (asked.size >= count) break;
      // Every two peers cost one token.
      if (more > 0 && more % 2 === 0 && !this.#isAllowed(nowMs)) break;
      asked.add(peer);
      more += 1;
    }
    for (const peer of asked) {
      this.#parts.outbox.unicast(peer.address, [{ tag: Tag.fetch, nonce, id }]);
      fetch.askedMs.getOrInsert(peer, nowMs);
      // A retry also checks whether the peer is reachable.
      if (fetch.tries > 1) this.#parts.receipts.question(peer, nowMs);
    }
  }

  /** The peers whose answer is missing. If it is known who holds more, the others are spared. */
  #owing({ id, without }: Fetch): Peer[] {
    const up = [...this.#parts.peers.up()];
    const ahead = up.filter(mustBeAskedOnMiss);
    const isMiss = !this.#isJoining() && !this.#parts.store.needsFetch(id);
    const isKnown =
      isMiss && ahead.length > 0 && ahead.every((peer) => holdsMore(peer) && hasAll(peer));
    return (isKnown ? ahead : up).filter((peer) => !without.has(peer));
  }

  /** A joining node asks everybody only after a ready peer could not settle the fetch. */
  #asksAll({ id, write, without }: Fetch): boolean {
    if (this.#parts.store.needsFetch(id)) return true;
    return write === undefined && (!this.#isJoining() || [...without].some(isReady));
  }

  /**
   * The peers to ask, best first. If that is everybody, those that hold more lead, then those without
   * stubs. Otherwise it is the ready peers, first the full donors whose answer is final.
   */
  #candidates(up: readonly Peer[], donors: readonly Peer[], fetch: Fetch): Peer[] {
    if (this.#asksAll(fetch)) {
      const open = this.#owing(fetch);
      const [full, short] = [open.filter(hasAll), open.filter((peer) => !hasAll(peer))];
      const all = [...this.#rotateRandomly(full), ...this.#rotateRandomly(short)];
      return all.sort((one, other) => Number(holdsMore(other)) - Number(holdsMore(one)));
    }
    const ready = up.filter(isReady);
    if (ready.length === 0) return this.#rotateRandomly(up);
    const { successors } = this.#parts;
    const sure = ready.filter((peer) => isFullDonor(donors, peer) && successors.coversDisk(peer));
    return [
      ...this.#rotateRandomly(sure),
      ...this.#rotateRandomly(ready.filter((peer) => !sure.includes(peer))),
    ];
  }

  #rotateRandomly(peers: readonly Peer[]): Peer[] {
    const first = this.#parts.prng.below(peers.length);
    return [...peers.slice(first), ...peers.slice(0, first)];
  }

  #end(fetch: Fetch, known: boolean, isGone = false): void {
    this.#byNonce.delete(fetch.nonce);
    this.#byKey.delete(fetch.key);
    for (const { wanted } of this.#pulls.values()) wanted.delete(fetch);
    if (!known) this.#parts.counters.reconcile.fetchesFailed += 1;
    for (const done of fetch.waiters) {
      // The command of one client may have evicted the session before the turn of the next.
      const isHere = isGone || !this.#parts.store.needsFetch(fetch.id);
      done(known && isHere);
    }
  }
}

const isReady = ({ phase }: Peer) => phase === "ready";

function hasAll(peer: Peer): boolean {
  return peer.phase === "ready" && peer.stubs === 0;
}

function wrote(peer: Peer, write: Stamp): boolean {
  return peer.tag === write.tag;
}

/** Whether a peer that is up, and worth waiting for, may hold sessions that this node lacks. */
export function anyMayKnowMore(peers: PeerTable): boolean {
  for (const peer of peers.all()) if (mustBeAskedOnMiss(peer)) return true;
  return false;
}
