import type { Now } from "../../base/now.ts";
import type { BootId } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { copyOf, type SessionDelta } from "../../session/record.ts";
import { stampTimeOf } from "../../session/stamp.ts";
import type { Join } from "../lifecycle/join.ts";
import type { Discovery } from "../membership/discovery.ts";
import type { Peer } from "../membership/peer.ts";
import type { PeerTable } from "../membership/peer-table.ts";
import { backingChannel, type Messages } from "../messages/messages.ts";
import { sharesTime } from "../peer-view.ts";
import { compareHashes } from "../store/digest/stubs.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import { Audit, type AuditReason } from "./audit.ts";
import type { BackingReply, BackingStore } from "./backing-store.ts";
import { Backlog } from "./backlog.ts";
import { Cache, type CacheParts } from "./cache.ts";
import { limits } from "./limits.ts";
import { decodeNotice, encodeNotice, type Notice } from "./notice.ts";
import { type BacklogOwner, PeerBacklog, takenOverTime } from "./peer-backlog.ts";
import { mayRetry, ReadThrough } from "./read-through.ts";
import { Requests } from "./requests.ts";
import { Scans } from "./scans.ts";
import type { BackingSeam, Lookup } from "./seam.ts";
import { Validity } from "./validity.ts";
import { WriteBehind } from "./write-behind.ts";

export interface BackingParts extends CacheParts {
  readonly peers: PeerTable;
  readonly discovery: Discovery;
  readonly join: Join;
  readonly messages: Messages;
  readonly stream: { readonly sequence: number };
  readonly missesMax: number | undefined;
  isPage(id: string): boolean;
  /** Whether this node has all writes that its peers have acknowledged. */
  isFresh(): boolean;
  /** Whether the host has just woken from a suspension, and its time may be behind that of its peers. */
  awaitsTime(): boolean;
}

const nothingSaved = { stored: 0, released: undefined, savedTime: 0 };

/**
 * Turns the in-memory store into a write-behind, read-through cache of a backing store. The state
 * of a session is the merge of both copies. Every node keeps each write until it is saved, so the
 * backing store plus any one node that has missed nothing holds every write. In this mode nodes
 * keep no stubs and compare no digests.
 */
export class Backing implements BackingSeam, BacklogOwner {
  readonly mayRetry = mayRetry;
  readonly backlog = new Backlog((leaf) => this.#validity.dropped(leaf));
  readonly audit: Audit;
  readonly scans: Scans;
  readonly #parts: BackingParts;
  readonly #requests: Requests;
  readonly #validity: Validity;
  readonly #cache: Cache;
  readonly #reads: ReadThrough;
  readonly #writes: WriteBehind;
  readonly #peerBacklogs = new Map<Peer, PeerBacklog>();
  #now: Now = { monotonicMs: 0, wallMs: 0 };
  #storeId = 0;
  #lastNotice: Notice | undefined;
  #lastNoticeMs = Number.NEGATIVE_INFINITY;
  /** The peers that were up when the last notice was sent. */
  #notifiedPeers = new Set<Peer>();
  /** Until this time, writes may reach the backing store unseen, so records are revalidated often. */
  #unsureMs = 0;
  /** Peers may still be saving a dead node's writes until their `savedTime` reaches this time. */
  #orphanedTime = 0;
  #unsentTime = 0;
  #reviewedMs = Number.NEGATIVE_INFINITY;
  #shareMs = Number.NEGATIVE_INFINITY;
  #wasJoining = true;
  #wasAlone = true;
  #hasUnsoundDonor = false;
  /** The members that peers reached during the join, before this node had met them. */
  readonly #reachedByDonors = new Set<BootId>();
  /** True while nodes save again what the backing store lost. Reads from it may be stale. */
  #isRepairing = false;

  constructor(parts: BackingParts, backingStore: BackingStore) {
    const { backlog } = this;
    this.#parts = parts;
    this.#requests = new Requests(backingStore, parts);
    this.#validity = new Validity(parts.store, parts.missesMax);
    this.audit = new Audit(parts.store);
    const [requests, validity, audit] = [this.#requests, this.#validity, this.audit];
    this.#cache = new Cache({ ...parts, backlog, validity, audit });
    const all = { ...parts, requests, backlog, validity, audit, cache: this.#cache };
    this.#reads = new ReadThrough(all);
    const mayRelease = () =>
      parts.peers.up().every((peer) => this.#of(peer).notice?.released !== undefined);
    this.#writes = new WriteBehind({ ...all, fullness: () => this.fullness, mayRelease });
    this.scans = new Scans({ ...all, writes: this.#writes });
  }

  start(now: Now): void {
    this.#now = now;
    this.#validity.startedMs = now.monotonicMs;
  }

  /**
   * Reports the backing store's id, a random number stored in it, or 0 if it is unreachable. A
   * changed id means that the backing store has lost its content.
   */
  reached(storeId: number): void {
    if (storeId !== 0 && !this.isReachable) this.#writes.endBackOffs();
    this.#requests.isReachable = storeId !== 0;
    if (storeId === 0 || storeId === this.#storeId) return;
    if (this.#storeId !== 0) {
      this.#parts.counters.backing.storeLosses += 1;
      this.lostWrites();
    }
    this.#storeId = storeId;
  }

  /** Saves all records again, because the backing store may have lost confirmed writes. */
  lostWrites(): void {
    this.audit.endExemption();
    this.audit.begin("unstored");
    this.audit.begin("lost");
    for (const id of this.backlog.ids()) this.#writes.add(id, true);
    this.#isRepairing = true;
    this.suspectUnseenWrites();
  }

  /** Revalidates often for a while, as writes may reach the backing store but not this node. */
  suspectUnseenWrites(): void {
    this.#unsureMs = this.#now.monotonicMs + 2 * limits.backingUnsureMs;
  }

  /** Whether this node or a peer has served from the backing store with this id. */
  isInUse(storeId: number): boolean {
    const ofPeers = [...this.#peerBacklogs.values()].map(({ notice }) => notice?.storeId);
    return storeId === this.#storeId || ofPeers.includes(storeId);
  }

  answered(reply: BackingReply, now: Now): void {
    this.#now = now;
    this.#requests.answered(reply, now);
  }

  /** The request with this ticket has met a large session, and is about to read it. */
  metLarge(ticket: number): void {
    this.#requests.metLarge(ticket);
  }

  /** Whether the copy in memory is at least as recent as the backing store's. */
  isValid(id: string): boolean {
    return this.#validity.isValid(id) && !this.#reads.isReading(id);
  }

  /** Calls `done` now or later, with false on failure. `force` reloads even a valid id. */
  load(id: string, force: boolean, done: (isLoaded: boolean, nowMs: number) => void): void {
    const end = (isValid: boolean) =>
      done(isValid || this.#fallBackToCopy(id), this.#now.monotonicMs);
    if (!force && this.isValid(id)) end(true);
    else this.#reads.read(id, force, end);
  }

  isHit(id: string): boolean {
    const isValid = this.isValid(id);
    if (isValid) this.#parts.counters.backing.hits += 1;
    return isValid;
  }

  /** The backing store is asked before the peers, and again after them. */
  lookUp(id: string, lookup: Lookup): void {
    const { join, store, counters } = this.#parts;
    if (!this.isValid(id)) counters.backing.misses += 1;
    const load = (force: boolean, then: () => void) =>
      this.load(id, force, (isLoaded, nowMs) => lookup.storeAnswered(isLoaded, nowMs, then));
    // A peer may have saved a write and evicted it before it was asked.
    const askPeers = () => lookup.askPeers(() => load(true, lookup.done));
    // A joining node lacks its peers' backlogs, and would not ask them once it holds a record.
    if (join.phase === "joining" && !store.knows(id)) askPeers();
    else load(false, () => (lookup.needsPeers() ? askPeers() : lookup.done()));
  }

  reload(id: string): void {
    this.load(id, true, () => {});
  }

  isUnsaved(id: string): boolean {
    return this.backlog.has(id);
  }

  isUsable(id: string): boolean {
    return this.#validity.isUsable(id);
  }

  isStale(record: StoredRecord): boolean {
    return this.#validity.isStale(record);
  }

  markWhole(id: string): void {
    this.#validity.markUsable(id);
  }

  get staleMs(): number {
    return this.#validity.staleMs;
  }

  get isReachable(): boolean {
    return this.#requests.isReachable;
  }

  /** Calls back after the next round of saves, or at once if the backing store is unreachable. */
  flush(done: () => void): void {
    if (this.isReachable) this.#writes.flush(done);
    else done();
  }

  get refusesDeltas(): boolean {
    return this.fullness >= limits.backlogFullForPeers;
  }

  /** The backlog's size relative to its limit. At 1 or more, clients may only remove sessions. */
  get fullness(): number {
    const { bytes, size } = this.backlog;
    const sizeMax = this.#parts.store.memory.countMax * limits.backlogShare;
    return Math.max(bytes / this.backlogBytesMax, size / sizeMax);
  }

  /**
   * Whether a login may proceed although its record could not be read. If other shards of the
   * backing store answer, the last part of the backlog is reserved for their keys.
   */
  get takesBlindWrites(): boolean {
    return !this.isReachable || this.fullness < limits.backlogFullForBlindWrites;
  }

  get backlogBytesMax(): number {
    return Math.floor(this.#parts.store.memory.bytesMax * limits.backlogShare);
  }

  /** The age of the oldest change that this node has yet to save. */
  lagMs(nowMs: number): number {
    return Math.max(0, nowMs - this.#writes.waitsSinceMs);
  }

  get buffers() {
    return { waiters: this.#reads.waiters };
  }

  /** Records a local write. `delta` is undefined if an existing write is only being resent. */
  wrote(record: StoredRecord, delta: SessionDelta | undefined): void {
    this.#writes.addOwn(record.id);
    this.#changed(record, delta, this.#now);
  }

  /** A peer's stream has changed the record. */
  streamed(peer: Peer, record: StoredRecord, delta: SessionDelta, now: Now): void {
    this.#of(peer).written(record.id, now.monotonicMs);
    this.#changed(record, delta, now);
    if (delta.life !== undefined && record.place !== "none" && this.#parts.isPage(record.id))
      this.#validity.pageBegan(record.id, delta.life.stamp.time, now);
  }

  /** Handles a record pulled from a peer. No notice will report when such a record is saved. */
  pulled(peer: Peer, record: StoredRecord, whole: SessionDelta, isChanged: boolean): void {
    const { isSound } = peer;
    const isWhole = whole.life !== undefined && this.backlog.spilled(record.id) === undefined;
    if (isSound && isWhole) this.#validity.inherit(record);
    const isJoining = this.#parts.join.phase === "joining";
    if (isJoining && !isSound) this.#hasUnsoundDonor = true;
    if (!isChanged) return;
    if (peer.isBacked && !isJoining) {
      // Even a full backlog pins the record, or the waiting read could load an older state instead.
      this.#writes.add(record.id, true);
      this.backlog.changed(record);
    } else this.#unsaved(record, peer.isBacked ? "joined" : "unstored");
  }

  /**
   * Keeps a delta that the store dropped as expired. It may still affect the record in the backing
   * store, for example by shortening its lifetime or by marking a second visit.
   */
  late(peer: Peer, delta: SessionDelta, isOfStream: boolean, { monotonicMs }: Now): void {
    if (isOfStream) this.#of(peer).written(delta.id, monotonicMs);
    else this.#writes.add(delta.id);
    const idHash = this.#parts.store.records.hashOf(delta.id);
    this.backlog.keep({ ...delta, attributes: delta.attributes.map(copyOf) }, idHash);
  }

  /** The record has come from a disk or a file. */
  restored(record: StoredRecord): void {
    this.#unsaved(record, "unstored");
  }

  /** Unsent changes stay pinned even once saved, since the peers' caches still need them. */
  isPinned({ id, dirtySince }: StoredRecord): boolean {
    return dirtySince !== undefined || this.backlog.has(id);
  }

  /** Notes that a record was evicted before its change was sent. */
  unsent({ wallMs }: Now): void {
    this.#unsentTime = stampTimeOf(wallMs) + 1;
  }

  freed(row: number): void {
    this.#validity.freed(row);
    this.audit.endExemption(row);
  }

  leaving(record: StoredRecord): void {
    if (this.audit.isPending(record)) this.#writes.add(record.id);
    this.backlog.spill(record);
    this.#validity.left(record);
  }

  unsavedCount(): number {
    return this.backlog.size + Math.ceil(this.#parts.store.recordCount * this.audit.left);
  }

  hasUnsharedWith(boot: BootId): boolean {
    if (!this.audit.has("unstored")) return false;
    return this.audit.has("lost") || !this.audit.sharers.has(boot);
  }

  /** Whether this node has writes to save and is making progress. */
  get isSaving(): boolean {
    return !this.#writes.isIdle && !this.#writes.hasFailed && this.isReachable;
  }

  /** Whether the last round of saves has left changes unsaved. */
  get hasFailedSaves(): boolean {
    return this.#writes.hasFailed;
  }

  /** Saves without pauses, because the node is about to stop. */
  hurry(): void {
    this.#writes.hurries = true;
  }

  coveredTimeOf({ boot }: Peer): number {
    if (!this.#reachedByDonors.has(boot)) return 0;
    const { wallMs, monotonicMs } = this.#now;
    const startedMs = wallMs - (monotonicMs - this.#validity.startedMs);
    // Peers still list a member as reachable for `downAfterMs` after it is cut off.
    return stampTimeOf(startedMs - protocolLimits.downAfterMs);
  }

  takeOver(id: string): void {
    this.#parts.counters.backing.takenOver += 1;
    this.#writes.add(id, true);
  }

  invalidate(by?: PeerBacklog): void {
    this.#parts.counters.backing.invalidations += 1;
    this.#validity.invalidate(this.#now.monotonicMs, by);
    this.audit.begin("stale");
  }

  settle(by: PeerBacklog, wasRight: boolean): void {
    this.#validity.settle(by, wasRight);
  }

  /** A dead peer's last writes may not have arrived, so all is revalidated. `isMissed`: some have not. */
  peerLost(isMissed: boolean): void {
    this.#validity.expire(this.#now.monotonicMs);
    this.#orphanedTime = takenOverTime(this.#now);
    if (isMissed) this.#askAll();
  }

  /** During a long pause, another node may have started, written and stopped. */
  resumed(pausedMs: number, _nowMs: number, now: Now): void {
    this.#now = now;
    if (pausedMs >= limits.backingAwayMs) {
      const witnesses = [...this.#parts.peers.up()].filter(({ isBacked }) => isBacked);
      for (const peer of witnesses) this.#of(peer).invalidateUntilNotice();
      if (witnesses.length === 0) this.invalidate();
    }
    if (pausedMs >= protocolLimits.ownPauseMsMin) this.peerLost(pausedMs >= limits.backingAwayMs);
  }

  receive(peer: Peer, text: Uint8Array, now: Now): void {
    this.#now = now;
    const message = decodeNotice(text);
    if (message === undefined) this.#parts.counters.messages.malformed += 1;
    else if (message.kind === "notice") {
      const { storeId } = message;
      const isSame = storeId === this.#storeId;
      peer.announceBacking(isSame || storeId === 0 || this.#storeId === 0, message.isSound);
      const notice = storeId === 0 ? { ...message, ...nothingSaved } : message;
      if (peer.isBacked) this.#of(peer).onNotice(notice, isSame, now.monotonicMs);
      else this.#parts.counters.backing.foreignNotices += 1;
    } else if (peer.isBacked && sharesTime(peer)) {
      this.#cache.takeCopies(message, this.#hasAllWrites(), now);
    }
  }

  /**
   * Sends loaded records to the peers, batched over a few milliseconds. They go out before later
   * writes, which may be encoded as differences from them.
   */
  share(hasWrites: boolean, now: Now): void {
    if (!this.#cache.hasShared || (!hasWrites && now.monotonicMs < this.#shareMs)) return;
    this.#shareMs = now.monotonicMs + limits.backingCopiesMs;
    const { messages } = this.#parts;
    const copies = this.#cache.takeShared(now);
    if (!this.#hasAllWrites()) return;
    if (messages.queuedBytes > limits.backingCopiesBytesMax) return;
    messages.publish(backingChannel, encodeNotice(copies), now.monotonicMs);
    messages.tick(now.monotonicMs);
  }

  tick(nowMs: number, now: Now): void {
    const { peers, join, discovery } = this.#parts;
    this.#now = now;
    for (const peer of peers.all()) this.#of(peer).tick(join.hasBegun, now);
    if (this.audit.has("unstored")) this.#noteSharers();
    if (nowMs >= this.#reviewedMs + limits.backingRoundMs) this.#reviewValidity(nowMs);
    for (const { member } of this.#wasJoining ? discovery.unmet() : [])
      this.#reachedByDonors.add(member.boot);
    if (this.#wasJoining && join.phase !== "joining") this.#joined(nowMs);
    this.#wasJoining = join.phase === "joining";
    // A node that started cut off may have shared the backing store with others that it never met.
    const isAlone = peers.up().next().done === true;
    if (this.#wasAlone && !isAlone) this.#validity.expire(nowMs);
    this.#wasAlone = isAlone;
    this.#reads.tick(now);
    if (!this.#wasJoining || !this.#writes.isIdle) this.#writes.tick(now);
    this.scans.tick(now);
    this.#requests.tick(now);
    this.#sendNotice(nowMs);
  }

  get dueMs(): number {
    const mayWrite = !this.#wasJoining || !this.#writes.isIdle;
    const writesMs = mayWrite ? this.#writes.dueMs : Number.POSITIVE_INFINITY;
    let dueMs = Math.min(this.#reads.dueMs, writesMs, this.#requests.dueMs, this.#noticeDueMs());
    if (this.#cache.hasShared) dueMs = Math.min(dueMs, this.#shareMs);
    for (const peerBacklog of this.#peerBacklogs.values())
      dueMs = Math.min(dueMs, peerBacklog.dueMs);
    return dueMs;
  }

  #of(peer: Peer): PeerBacklog {
    return this.#peerBacklogs.getOrInsertComputed(peer, () => new PeerBacklog(peer, this));
  }

  /** Under load, digests match only briefly. One match is enough: streams carry later writes. */
  #noteSharers(): void {
    const { peers, store } = this.#parts;
    for (const { boot, digest } of peers.up()) {
      if (compareHashes(digest, store.trie.root) === 0) this.audit.sharers.add(boot);
    }
  }

  /** Makes reads ask every peer until that peer has saved what it holds now. */
  #askAll(): void {
    for (const peerBacklog of this.#peerBacklogs.values())
      peerBacklog.mayHoldMissed(takenOverTime(this.#now));
  }

  /** A record loaded during the join may lack writes that a donor saved before its transfer. */
  #joined(nowMs: number): void {
    this.#validity.expire(nowMs);
    // An unknown node may write and leave, or may have died with a save in flight.
    this.suspectUnseenWrites();
    if (!this.#hasUnsoundDonor) return;
    this.audit.begin("stale");
    this.#askAll();
  }

  #changed(record: StoredRecord, delta: SessionDelta | undefined, now: Now): void {
    this.backlog.changed(record);
    if (delta === undefined || record.place === "none") return;
    this.#validity.written(record, delta, now);
  }

  #unsaved(record: StoredRecord, reason: AuditReason): void {
    this.audit.endExemption(record.row);
    this.audit.begin(reason);
    if (record.place === "none") this.leaving(record);
  }

  /** Accepts a usable copy after a failed read, and validates it to avoid a retry per command. */
  #fallBackToCopy(id: string): boolean {
    const nowMs = this.#now.monotonicMs;
    this.suspectUnseenWrites();
    if (!this.#validity.isUsable(id)) return false;
    for (const { isInDoubt } of this.#peerBacklogs.values()) if (isInDoubt) return false;
    this.#validity.validate(id, this.#validity.mark(nowMs).atMs);
    return true;
  }

  #hasGap(): boolean {
    for (const { hasGap } of this.#peerBacklogs.values()) if (hasGap) return true;
    return false;
  }

  #hasAllWrites(): boolean {
    return !this.#hasGap() && !this.#wasJoining && this.#parts.isFresh();
  }

  #reviewValidity(nowMs: number): void {
    const { peers, discovery } = this.#parts;
    this.#reviewedMs = nowMs;
    for (const [peer, peerBacklog] of this.#peerBacklogs) {
      if (peers.get(peer.boot) === peer) continue;
      peerBacklog.close();
      this.#peerBacklogs.delete(peer);
    }
    const holdsOrphans = (peer: Peer) =>
      peer.isBacked && (this.#of(peer).notice?.savedTime ?? 0) < this.#orphanedTime;
    const up = [...peers.up()];
    const isRepairing = this.#isRepairing && up.some((peer) => peer.isBacked && !peer.isSound);
    if (isRepairing || discovery.unreachable().length > 0 || up.some(holdsOrphans)) {
      this.suspectUnseenWrites();
    }
    const isUnsure = nowMs < this.#unsureMs;
    this.#isRepairing &&= isUnsure;
    this.#validity.expire(nowMs - (isUnsure ? limits.backingUnsureMs : limits.backingValidMs));
  }

  #notice(): Notice {
    const isSound = !this.audit.has("stale") && !this.audit.has("unstored") && !this.#hasGap();
    const { stored, released, savedTime } = this.#writes;
    const [storeId, unsentTime] = [this.#storeId, this.#unsentTime];
    return { kind: "notice", storeId, stored, released, savedTime, unsentTime, isSound };
  }

  #noticeDueMs(): number {
    const { stored, released, storeId, isSound, unsentTime } = this.#notice();
    const told = this.#lastNotice;
    if (told?.storeId !== storeId || told.isSound !== isSound) return Number.NEGATIVE_INFINITY;
    for (const peer of this.#parts.peers.up()) {
      if (!this.#notifiedPeers.has(peer)) return Number.NEGATIVE_INFINITY;
    }
    // Each notice goes to each peer, so they become rarer in a large cluster.
    const soonMs = this.#writes.hurries
      ? 0
      : this.#notifiedPeers.size * limits.backingNoticePerPeerMs;
    const { backingNoticeMs } = limits;
    const hasNews =
      stored > told.stored || released !== told.released || unsentTime > told.unsentTime;
    return this.#lastNoticeMs + Math.min(backingNoticeMs, hasNews ? soonMs : backingNoticeMs);
  }

  #sendNotice(nowMs: number): void {
    if (nowMs < this.#noticeDueMs()) return;
    this.#lastNotice = this.#notice();
    this.#lastNoticeMs = nowMs;
    this.#notifiedPeers = new Set(this.#parts.peers.up());
    this.#parts.messages.publish(backingChannel, encodeNotice(this.#lastNotice), nowMs);
  }
}
