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
import { sharesTime } from "../peer-view.ts";
import { ageOf } from "../reconcile/donor-selection.ts";
import { roundsOf } from "../reconcile/rounds.ts";
import { History } from "./history.ts";
import { limits } from "./limits.ts";
import { Revalidation, type RevalidationParts } from "./revalidation.ts";
import { prevails, type Side, usesOf } from "./sides.ts";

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
  askDueMs: number;
  tries: number;
}

const meetingOf = perPeer(
  (): Meeting => ({ togetherMs: 0, verdict: undefined, askDueMs: 0, tries: 0 }),
);

function resetMeeting(peer: Peer, togetherMs: number): void {
  Object.assign(meetingOf(peer), { togetherMs, verdict: undefined, askDueMs: 0, tries: 0 });
  ageOf(peer).isTooOld = false;
}

interface Parts
  extends RevalidationParts,
    Uses<"boot" | "peers" | "outbox" | "budget" | "counters" | "phase"> {
  readonly ownRetentionMs: number;
  readonly restoration: { readonly isOpen: boolean; readonly deltas: number };
  backing(): Pick<BackingSeam, "keepsEvicted" | "dropCopies">;
  now(): Now;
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

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#history = new History(tagOf(parts.boot));
  }

  /** The history to keep on disk. */
  get past(): Past {
    return this.#history.excerpt(this.#parts.now().wallMs);
  }

  /** Takes the history that belongs to the sessions on disk. */
  restore(past: Past, { wallMs }: Now): void {
    this.#history.clear();
    this.#history.merge(past, wallMs);
    this.#meetAgain();
  }

  standingWith(peer: Peer): Standing {
    const { togetherMs, verdict } = meetingOf(peer);
    if (verdict !== undefined) return verdict.standing;
    if (peer.hasAnnounced && !peer.supports(Feature.history)) return "together";
    return this.#isTooLong(this.#parts.now().wallMs - togetherMs, peer) ? "unknown" : "together";
  }

  /** Whether a peer that is up may yet show this node's sessions to be too old. */
  get isUnsure(): boolean {
    return [...this.#parts.peers.up()].some((peer) => this.standingWith(peer) === "unknown");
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
    const { wallMs } = this.#parts.now();
    const partedMs = this.#history.partedMs(told, wallMs);
    if (told.isAsking) this.#tell(peer, false);
    if (!sharesTime(peer)) peer.clock.sharedAt(partedMs ?? 0);
    else if (partedMs !== undefined && this.#isTooLong(wallMs - partedMs, peer))
      this.#judge(peer, told, partedMs);
    // Through another node of this side, the peer may have met this one's history early.
    else if (this.standingWith(peer) !== "yields") this.#unite(peer, told);
  }

  resumed(pausedMs: number, nowMs: number, { wallMs }: Now): void {
    if (!this.#isTooLong(pausedMs)) return;
    // A cache would write its old copies back, even before it has met a peer.
    this.#parts.backing().dropCopies(stampTimeOf(wallMs));
    // Queued datagrams and requests must not make it seem that this node has served meanwhile.
    this.#history.forgetUses();
    this.#countsUsesFromMs = nowMs + protocolLimits.cautionMs;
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
      if (this.standingWith(peer) === "together") this.#noteContact(peer);
      else if (peer.isActive) {
        isUnited = false;
        this.#ask(peer, nowMs);
      }
    }
    // The writes of the other side must not count as a use of this one.
    const changes = this.#parts.sessions.saves + this.#parts.counters.stream.deltasApplied;
    if (isUnited && changes !== this.#changes) {
      if (nowMs >= this.#countsUsesFromMs)
        this.#history.used(now.wallMs, this.#parts.ownRetentionMs);
      this.#changes = changes;
    }
    if (this.#revalidation !== undefined) this.#revalidate(this.#revalidation, now);
  }

  /** Merging takes a moment, in which a tombstone from the start of the absence must not end. */
  #isTooLong(apartMs: number, peer?: Peer): boolean {
    const { ownRetentionMs } = this.#parts;
    const retentionMs = Math.min(ownRetentionMs, peer?.tombstoneRetentionMs ?? ownRetentionMs);
    return apartMs > Math.max(retentionMs - protocolLimits.underWayMs, protocolLimits.cautionMs);
  }

  /** A joining peer has not got this node's state yet, so it passes no history on. */
  #noteContact(peer: Peer): void {
    if (!peer.wasUp || !peer.hasAnnounced) return;
    const meeting = meetingOf(peer);
    meeting.togetherMs = Math.max(meeting.togetherMs, peer.clock.sharedUntilMs);
    if (peer.phase !== "joining") this.#history.met(peer.tag, meeting.togetherMs);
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
    const past = this.#history.excerpt(this.#parts.now().wallMs, peer.tag);
    const isCache = this.#parts.backing().keepsEvicted;
    const frame = { tag: Tag.history, isAsking, isCache, ...this.#side(), ...past };
    this.#parts.outbox.unicast(peer.address, [announcement(), frame]);
  }

  /** A node that is restarting counts too, and only once. One that joins without a disk does not. */
  #side(): Side {
    const { peers, phase, boot, restoration } = this.#parts;
    const mates = [...peers.all()].filter(
      (peer) => peer.wasUp && peer.phase !== "joining" && this.standingWith(peer) === "together",
    );
    const counts = phase() !== "joining" || restoration.deltas > 0;
    const boots = [...mates.map((peer) => peer.boot), ...(counts ? [boot] : [])];
    const nodes = new Set(mates.map(({ name }) => name)).size + Number(counts);
    return { nodes, eldest: boots.sort()[0] ?? boot, usedMs: this.#history.usedMs };
  }

  #judge(peer: Peer, told: HistoryFrame, partedMs: number): void {
    const { backing, now } = this.#parts;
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
    if (backing().keepsEvicted || told.isCache) {
      backing().dropCopies(oldTime);
      this.#conclude(peer, meeting.verdict, 0);
    } else this.#revalidation ??= new Revalidation(this.#parts, oldTime);
  }

  #unite(peer: Peer, told: HistoryFrame): void {
    const { wallMs } = this.#parts.now();
    const { verdict } = meetingOf(peer);
    resetMeeting(peer, wallMs);
    // The first contact is the sender itself.
    const contacts = told.contacts.slice(peer.phase === "joining" ? 1 : 0);
    this.#history.merge({ contacts, usedMs: told.usedMs }, wallMs);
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

  /** This node's state now descends from that of the prevailing side. */
  #conclude(peer: Peer, verdict: Verdict, ended: number): void {
    this.#report(peer, verdict, this.#history, ended);
    this.#parts.counters.reconcile.endedAsTooOld += ended;
    for (const each of this.#prevailing()) roundsOf(each).doubt();
    this.restore(verdict.told, this.#parts.now());
  }

  #report(
    { name }: Peer,
    { partedMs }: Verdict,
    yielding: Pick<Side, "usedMs">,
    ended: number | undefined,
  ): void {
    const { wallMs, monotonicMs: atMs } = this.#parts.now();
    const apartMs = Math.round(wallMs - partedMs);
    const wasUsed = usesOf(yielding, partedMs) > 0;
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
