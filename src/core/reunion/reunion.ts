import { backOffMs } from "../../base/back-off.ts";
import type { Now } from "../../base/now.ts";
import { announcement, Feature } from "../../protocol/features.ts";
import { type HistoryFrame, type Past, Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { stampTimeOf, tagOf } from "../../session/stamp.ts";
import type { BackingSeam } from "../backing/seam.ts";
import { type Peer, perPeer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import type { LongSplit } from "../outbox.ts";
import { mayKnowLess, mayKnowMore, sharesTime } from "../peer-view.ts";
import { ageOf } from "../reconcile/donor-selection.ts";
import { roundsOf } from "../reconcile/rounds.ts";
import { History } from "./history.ts";
import { limits } from "./limits.ts";
import { OwnPause, reportedPauseOf } from "./pause-reports.ts";
import { Revalidation, type RevalidationParts } from "./revalidation.ts";
import { prevails, type Side, usesOf, wereBothIdle } from "./sides.ts";
import { WokenCache } from "./woken-cache.ts";

/**
 * How this node stands with a peer. `unknown`: it has yet to get the peer's history. `prevails` and
 * `yields`: the two have been apart for too long, and this node keeps or revalidates its old sessions.
 */
export type Standing = "together" | "unknown" | "prevails" | "yields";

/** What the histories of this node and a peer have shown. */
interface Verdict {
  readonly standing: "prevails" | "yields";
  readonly sinceMs: number;
  readonly partedMs: number;
  readonly told: HistoryFrame;
}

interface Meeting {
  /** The last time at which both are known to have shared their state, or 0. */
  togetherMs: number;
  verdict: Verdict | undefined;
  /** The peer's history, which this node adopts once it has the peer's state. */
  inheritance: Past | undefined;
  askDueMs: number;
  tries: number;
}

function newMeeting(togetherMs: number): Meeting {
  return { togetherMs, verdict: undefined, inheritance: undefined, askDueMs: 0, tries: 0 };
}

const meetingOf = perPeer(() => newMeeting(0));

function resetMeeting(peer: Peer, togetherMs: number): void {
  Object.assign(meetingOf(peer), newMeeting(togetherMs));
  ageOf(peer).isTooOld = false;
}

interface Parts
  extends RevalidationParts,
    Uses<"boot" | "peers" | "outbox" | "budget" | "counters" | "phase"> {
  readonly ownRetentionMs: number;
  readonly restoration: { readonly isOpen: boolean; readonly deltas: number };
  backing(): Pick<BackingSeam, "dropCopies">;
  now(): Now;
  /** The peer shows that this node's time has stood still. */
  stoodStill(witness: Peer): void;
}

/**
 * Keeps a long absence from undoing logouts. A node may have slept, been cut off, or have started
 * from the disk of such a node. If that has lasted longer than tombstones are kept, its peers cannot
 * tell its old sessions from ones that they have never seen.
 *
 * So nodes exchange their histories when they meet, and send no records before that. If they parted
 * too long ago, one side prevails (sides.ts). The nodes of the other revalidate their old sessions,
 * and meanwhile show these neither to clients nor to the prevailing side.
 */
export class Reunion {
  dueMs = Number.POSITIVE_INFINITY;
  lastSplit: LongSplit | undefined;
  readonly #parts: Parts;
  readonly #history: History;
  #revalidation: Revalidation | undefined;
  #changes = 0;
  #countsUsesFromMs = Number.NEGATIVE_INFINITY;
  readonly #ownPause = new OwnPause();
  readonly #wokenCache = new WokenCache(
    () => this.#isWithAll(),
    (oldTime) => this.#parts.backing().dropCopies(oldTime),
  );

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#history = new History(tagOf(parts.boot));
  }

  /** The history to keep on disk. */
  get past(): Past {
    return this.#history.excerpt(this.#parts.now().wallMs);
  }

  /** Replaces the history by that of the disk or of the prevailing side, and meets all peers anew. */
  adopt(past: Past, { wallMs }: Now): void {
    this.#history.clear();
    this.#history.merge(past, wallMs);
    this.#meetAgain();
  }

  /**
   * Makes this node's side look unused. A node whose disk has lost sessions must not prevail, or
   * its peers would end them too.
   */
  resign(): void {
    this.#history.forgetUses();
  }

  standingWith(peer: Peer): Standing {
    const { togetherMs, verdict } = meetingOf(peer);
    if (verdict !== undefined) return verdict.standing;
    if (peer.hasAnnounced && !peer.supports(Feature.history)) return "together";
    return this.#isTooLong(this.#parts.now().wallMs - togetherMs, peer) ? "unknown" : "together";
  }

  /** Whether a peer that is up may yet show this node's sessions to be too old. */
  get isUnsure(): boolean {
    const isUnknown = (peer: Peer) => this.standingWith(peer) === "unknown";
    return this.#wokenCache.isUndecided || [...this.#parts.peers.up()].some(isUnknown);
  }

  /** The running revalidation, as long as a peer of the prevailing side is up. */
  get revalidation(): Revalidation | undefined {
    if (this.#revalidation === undefined) return undefined;
    return this.#prevailing().length > 0 ? this.#revalidation : undefined;
  }

  /**
   * Whether the peer gets no records yet. A verdict may be reversed while that peer meets the rest of
   * its side, so until it is firm only single records are served.
   */
  withholds(peer: Peer, isRead: boolean): boolean {
    const { verdict } = meetingOf(peer);
    if (verdict?.standing === "prevails") return !isRead && !this.#isFirm(verdict);
    return this.standingWith(peer) === "unknown";
  }

  #isFirm({ sinceMs }: Verdict): boolean {
    return this.#parts.now().monotonicMs >= sinceMs + limits.verdictFirmMs;
  }

  /** Live records that began up to this stamp time are not shown to the peer. */
  hiddenTime(peer: Peer): number {
    return this.standingWith(peer) === "yields" ? (this.#revalidation?.oldTime ?? 0) : 0;
  }

  receive(peer: Peer, told: HistoryFrame): void {
    const { wallMs, monotonicMs } = this.#parts.now();
    const partedMs = this.#history.partedMs(told, wallMs);
    Object.assign(reportedPauseOf(peer), { ms: told.pausedMs, toldMs: monotonicMs });
    if (told.isAsking) this.#tell(peer, false);
    // After a pause, the frame may come before the heartbeat that shows the peer's time.
    const isAhead = (told.contacts[0]?.atMs ?? 0) > wallMs + protocolLimits.clockDriftMsMax;
    const isLong = partedMs !== undefined && this.#isTooLong(wallMs - partedMs, peer);
    if (isAhead || !sharesTime(peer)) this.#meetApart(peer, partedMs ?? 0, isAhead);
    else if (isLong && !wereBothIdle(this.#side(), told, partedMs))
      this.#judge(peer, told, partedMs);
    // A node that yields keeps doing so. The peer may only seem united because it has merged with
    // another node of this side.
    else if (this.standingWith(peer) !== "yields")
      this.#unite(peer, told, isLong ? undefined : partedMs);
  }

  /** The length of the peer's own recent pause. If it has not told that since `sinceMs`, it is asked. */
  pauseOf(peer: Peer, sinceMs: number): number | undefined {
    if (!peer.supports(Feature.history)) return 0;
    const { ms, toldMs } = reportedPauseOf(peer);
    if (toldMs >= sinceMs) return ms;
    this.#tell(peer, true);
    return undefined;
  }

  /**
   * Handles the history of a peer whose time differs. If a new peer that is ready has inherited
   * this node's state of a moment ago, and its time is ahead, then this node must have slept.
   */
  #meetApart(peer: Peer, partedMs: number, isAhead: boolean): void {
    const isStranger = peer.clock.sharedUntilMs === 0 && peer.phase === "ready";
    const isSudden = this.#parts.now().wallMs < partedMs + protocolLimits.downAfterMs;
    peer.clock.sharedAt(partedMs);
    if (isStranger && isSudden && isAhead) this.#parts.stoodStill(peer);
  }

  resumed(pausedMs: number, nowMs: number, now: Now): void {
    this.#ownPause.resumed(pausedMs, nowMs);
    // Queued datagrams and requests must not make it seem that this node has served meanwhile.
    const quietMs = Math.min(pausedMs, protocolLimits.cautionMs);
    this.#countsUsesFromMs = Math.max(this.#countsUsesFromMs, nowMs + quietMs);
    if (!this.#isTooLong(pausedMs) || !this.#parts.store.isCache) return;
    this.#wokenCache.woke(now);
    this.#meetAgain();
  }

  #isWithAll(): boolean {
    const peers = [...this.#parts.peers.all()].filter(({ state }) => state !== "left");
    return peers.length > 0 && peers.every((peer) => this.standingWith(peer) === "together");
  }

  /** Shifts the times after `keptMs` as the stamps are shifted in a step of the cluster time. */
  timeMoved(keptMs: number, byMs: number): void {
    const shifted = (ms: number) => (ms > keptMs ? Math.max(1, ms + byMs) : ms);
    this.#history.shift(shifted);
    for (const peer of this.#parts.peers.all()) {
      meetingOf(peer).togetherMs = shifted(meetingOf(peer).togetherMs);
    }
    if (this.#revalidation !== undefined) this.#meetAgain();
  }

  tick(nowMs: number, now: Now): void {
    this.dueMs = Number.POSITIVE_INFINITY;
    let isUnited = true;
    for (const peer of this.#parts.peers.all()) {
      if (this.standingWith(peer) === "together") this.#noteContact(peer, now);
      else if (peer.isActive) {
        isUnited = false;
        this.#ask(peer, nowMs);
      }
    }
    // The writes of the other side must not count as a use of this one.
    const changes = this.#parts.sessions.saves + this.#parts.counters.stream.deltasReceived;
    if (isUnited && changes !== this.#changes) {
      if (nowMs >= this.#countsUsesFromMs)
        this.#history.used(changes - this.#changes, now.wallMs, this.#parts.ownRetentionMs);
      this.#changes = changes;
    }
    this.#wokenCache.tick(nowMs);
    this.dueMs = Math.min(this.dueMs, this.#wokenCache.dueMs);
    if (this.#revalidation !== undefined) this.#revalidate(this.#revalidation, now);
  }

  /**
   * Whether tombstones from the start of the absence may be gone. The limit is a little below the
   * retention, so that none expires during the merge.
   */
  #isTooLong(apartMs: number, peer?: Peer): boolean {
    const { ownRetentionMs } = this.#parts;
    const retentionMs = Math.min(ownRetentionMs, peer?.tombstoneRetentionMs ?? ownRetentionMs);
    return apartMs > Math.max(retentionMs - protocolLimits.underWayMs, protocolLimits.cautionMs);
  }

  /**
   * Records a contact in the history once both have merged. Otherwise a brief contact would make
   * the other side's logins look old. A joining peer lacks this node's state, and is not recorded.
   */
  #noteContact(peer: Peer, { wallMs }: Now): void {
    if (!peer.wasUp || !peer.hasAnnounced) return;
    const meeting = meetingOf(peer);
    const { sharedUntilMs } = peer.clock;
    if (this.#hasMerged(peer)) {
      meeting.togetherMs = Math.max(meeting.togetherMs, sharedUntilMs);
      if (meeting.inheritance !== undefined) this.#history.merge(meeting.inheritance, wallMs);
      meeting.inheritance = undefined;
      if (peer.phase !== "joining") this.#history.met(peer.tag, meeting.togetherMs);
    }
    const isSilent = peer.state === "down" || (peer.state === "up" && peer.suspicion.suspected);
    if (isSilent && !peer.replaced) this.#history.lost(peer.tag);
  }

  #hasMerged(peer: Peer): boolean {
    const longMs = Math.min(limits.mergedAfterMs, this.#parts.ownRetentionMs / 4);
    const isInSync = !mayKnowMore(peer) && !mayKnowLess(peer);
    return isInSync || peer.heartbeatMs >= peer.listRequest.upSinceMs + longMs;
  }

  #ask(peer: Peer, nowMs: number): void {
    const meeting = meetingOf(peer);
    if (nowMs >= meeting.askDueMs) {
      const pauseMs = backOffMs(limits.historyRetryMs, meeting.tries, limits.historyRetryMsMax);
      const budgetMs = meeting.tries++ === 0 ? nowMs : this.#parts.budget.spend(1, nowMs);
      meeting.askDueMs = Math.max(nowMs + pauseMs, budgetMs);
      this.#tell(peer, true);
    }
    this.dueMs = Math.min(this.dueMs, meeting.askDueMs);
  }

  #tell(peer: Peer, isAsking: boolean): void {
    const { wallMs, monotonicMs } = this.#parts.now();
    const past = this.#history.excerpt(wallMs, peer.tag);
    const pausedMs = this.#ownPause.recentMs(monotonicMs);
    const { isCache } = this.#parts.store;
    const frame = { tag: Tag.history, isAsking, isCache, pausedMs, ...this.#side(), ...past };
    this.#parts.outbox.unicast(peer.address, [announcement(), frame]);
  }

  /**
   * Describes this node's side. A restarting node counts once. A node that joins without a disk
   * does not count.
   */
  #side(): Side {
    const { peers, phase, boot, restoration } = this.#parts;
    const mates = [...peers.all()].filter(
      (peer) => peer.wasUp && peer.phase !== "joining" && this.standingWith(peer) === "together",
    );
    const counts = phase() !== "joining" || restoration.deltas > 0;
    const boots = [...mates.map((peer) => peer.boot), ...(counts ? [boot] : [])];
    const nodes = new Set(mates.map(({ name }) => name)).size + Number(counts);
    return { nodes, eldest: boots.sort()[0] ?? boot, uses: this.#history.uses };
  }

  #judge(peer: Peer, told: HistoryFrame, partedMs: number): void {
    const { backing, store, now } = this.#parts;
    const meeting = meetingOf(peer);
    // Until the verdict, this node may have counted the peer as one of its own side.
    meeting.togetherMs = 0;
    const standing = prevails(this.#side(), told, partedMs) ? "prevails" : "yields";
    const sinceMs =
      meeting.verdict?.standing === standing ? meeting.verdict.sinceMs : now().monotonicMs;
    meeting.verdict = { standing, sinceMs, partedMs, told };
    ageOf(peer).isTooOld = standing === "prevails";
    if (standing === "prevails") return;
    const oldTime = stampTimeOf(partedMs + limits.partingSlackMs);
    // A cache lacks most sessions, so only the backing store can tell which still exist.
    if (store.isCache || told.isCache) {
      backing().dropCopies(oldTime);
      this.#conclude(peer, meeting.verdict, 0);
      return;
    }
    const forgottenTime = stampTimeOf(now().wallMs - this.#parts.ownRetentionMs);
    this.#revalidation ??= new Revalidation(this.#parts, oldTime, Math.max(oldTime, forgottenTime));
  }

  /**
   * Puts the peer on this node's side. `partedMs` is undefined if no logout can be at stake,
   * because the two have never met or were both idle.
   */
  #unite(peer: Peer, told: HistoryFrame, partedMs: number | undefined): void {
    const { phase, restoration, now } = this.#parts;
    const { wallMs } = now();
    const meeting = meetingOf(peer);
    const { verdict } = meeting;
    resetMeeting(peer, Math.max(meeting.togetherMs, partedMs ?? wallMs));
    // The first contact is the sender itself.
    const past = {
      contacts: told.contacts.slice(peer.phase === "joining" ? 1 : 0),
      uses: told.uses,
    };
    // A node without a state of its own belongs to the peer's side at once.
    const isNew = phase() === "joining" && restoration.deltas === 0 && !restoration.isOpen;
    if (isNew || partedMs === undefined) this.#history.merge(past, wallMs);
    else meeting.inheritance = past;
    if (verdict === undefined) return;
    roundsOf(peer).doubt();
    this.#report(peer, verdict, verdict.told, undefined);
  }

  #prevailing(): Peer[] {
    return [...this.#parts.peers.up()].filter((peer) => this.standingWith(peer) === "yields");
  }

  /**
   * The peer to compare with: the fullest of the side that prevails over all others. Nodes that have
   * slept together count as sides of their own.
   */
  #authority(current: Peer | undefined): { peer: Peer; verdict: Verdict } | undefined {
    const all = this.#prevailing().flatMap((peer) => {
      const { verdict } = meetingOf(peer);
      return verdict && peer.phase === "ready" && sharesTime(peer) ? [{ peer, verdict }] : [];
    });
    const [best] = all
      .map(({ verdict }) => verdict)
      .sort((one, other) => (prevails(one.told, other.told, one.partedMs) ? -1 : 1));
    const side = all
      .filter(({ verdict }) => verdict.told.eldest === best?.told.eldest)
      .sort(({ peer: one }, { peer: other }) => other.count + other.stubs - one.count - one.stubs);
    return side.find(({ peer }) => peer === current) ?? side[0];
  }

  #revalidate(revalidation: Revalidation, now: Now): void {
    // The verdict was reversed, or this node is cut off again.
    if (this.#prevailing().length === 0) {
      this.#meetAgain((peer) => this.standingWith(peer) === "yields");
      return;
    }
    const chosen = this.#parts.restoration.isOpen ? undefined : this.#authority(revalidation.peer);
    const isFirm = chosen && this.#isFirm(chosen.verdict);
    revalidation.tick(isFirm ? chosen.peer : undefined, now);
    if (!isFirm) this.dueMs = Math.min(this.dueMs, now.monotonicMs + limits.revalidationRetryMs);
    else if (revalidation.isOver) this.#conclude(chosen.peer, chosen.verdict, revalidation.ended);
    else this.dueMs = Math.min(this.dueMs, revalidation.dueMs);
  }

  /** Ends the yielding: reports the split, and adopts the history of the prevailing side. */
  #conclude(peer: Peer, verdict: Verdict, ended: number): void {
    this.#report(peer, verdict, this.#history, ended);
    this.#parts.counters.reconcile.endedAsTooOld += ended;
    for (const each of this.#prevailing()) roundsOf(each).doubt();
    this.adopt(verdict.told, this.#parts.now());
  }

  #report(
    { name }: Peer,
    { partedMs }: Verdict,
    yielding: Pick<Side, "uses">,
    ended: number | undefined,
  ): void {
    const { wallMs, monotonicMs: atMs } = this.#parts.now();
    const apartMs = Math.round(wallMs - partedMs);
    const wasUsed = usesOf(yielding, partedMs).length > 0;
    this.lastSplit = { atMs, apartMs, other: name, ended, wasUsed };
    this.#parts.outbox.notify({ event: "long_split_ended", other: name, apartMs, ended });
  }

  /** Ends any revalidation, and asks these peers for their histories again. */
  #meetAgain(isChosen: (peer: Peer) => boolean = () => true): void {
    const revalidation = this.#revalidation;
    this.#revalidation = undefined;
    for (const peer of [...this.#parts.peers.all()].filter(isChosen)) resetMeeting(peer, 0);
    this.dueMs = Number.NEGATIVE_INFINITY;
    revalidation?.close();
  }
}
