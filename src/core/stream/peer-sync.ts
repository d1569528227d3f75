import type { Commit, Receipt } from "../../protocol/frames.ts";
import { limits } from "../../protocol/limits.ts";
import type { IncomingStream } from "./incoming-stream.ts";

const newRound = () => ({ isAnswered: false, hasTaken: false, hasFound: false, hasGiven: false });

/**
 * Tracks how far this node is in sync with one peer. Other parts report events to it, and ask:
 * - `isAhead`: the peer may have acknowledged writes that this node lacks, as its COMMIT frames
 *   show.
 * - `mayKnowMore` and `mayLack`: after a partition each side may have sessions that the other
 *   lacks, until their digests are equal. While clients write, digests rarely are, so a round of
 *   anti-entropy that transfers no old data is also enough.
 */
export class PeerSync {
  readonly #incoming: IncomingStream;
  #mayKnowMore = true;
  #holdsMore = false;
  #mayLack = true;
  #hasGap = false;
  #losses = 0;
  #lossesJudged = 0;
  /** Whether the peer has returned from an absence, and is not in sync yet. */
  #isMerging = true;
  /** The last round: whether the peer took part, and whether old records went each way. */
  #round = newRound();
  /** Whether the peer's writes wait for this node. */
  #isAwaited = true;
  #isSynchronous = false;
  /** Local reads require the peer's stream up to this sequence number. */
  #required = 0;
  /** The peer's latest COMMIT, and the counter of its datagram. */
  #commit: Pick<Commit, "settled" | "sentMs"> = { settled: -1, sentMs: 0 };
  #commitCounter = 0;
  /** When that COMMIT arrived, or Infinity once an inquiry has echoed it. */
  #commitArrivedMs = 0;
  /** The sequence numbers up to which the peer wants a receipt, and up to which one was sent. */
  #wanted = 0;
  #receipted = 0;
  /** How long this node has been paused since the peer's last answer. */
  #pausedMs = 0;

  constructor(incoming: IncomingStream) {
    this.#incoming = incoming;
  }

  get isAhead(): boolean {
    return !this.#isAwaited || this.lacksWrites;
  }

  get lacksWrites(): boolean {
    return this.#incoming.contiguous < this.#required || (this.#isSynchronous && this.#hasGap);
  }

  get mayKnowMore(): boolean {
    return this.#mayKnowMore;
  }

  /** Whether `mayKnowMore` rests on evidence, and not only on a silence. */
  get holdsMore(): boolean {
    return this.#holdsMore;
  }

  get mayLack(): boolean {
    return this.#mayLack;
  }

  /** Whether part of the peer's stream was lost, and anti-entropy has not yet recovered it. */
  get hasGap(): boolean {
    return this.#hasGap;
  }

  /** How often a part of the peer's stream was lost. */
  get losses(): number {
    return this.#losses;
  }

  /** Whether clients rely on all nodes having the peer's writes. */
  get isSynchronous(): boolean {
    return this.#isSynchronous;
  }

  /** Whether this node may have been left out during a pause, and has not heard from the peer since. */
  get isUnsure(): boolean {
    return this.#pausedMs > 0;
  }

  /** Whether the peer has ever sent this node a COMMIT. */
  get isMet(): boolean {
    return this.#commit.settled >= 0;
  }

  /** Whether the peer waits for this node, and others have all that it sent before the two met. */
  get isEnrolled(): boolean {
    return this.#isAwaited && this.isMet && this.#commit.settled >= this.#incoming.baseline - 1;
  }

  /**
   * Whether an unreachable peer may have acknowledged writes that this node lacks. `isFollowed`: its
   * stream still arrives, so being left out does no harm.
   */
  mayHaveLeftWrites(isFollowed: boolean): boolean {
    const mayLack = this.lacksWrites || this.isUnsure || (!this.#isAwaited && !isFollowed);
    return this.#isSynchronous && mayLack;
  }

  /** Records that part of the peer's stream was given up. */
  lost(): void {
    this.#losses += 1;
    this.#hasGap = true;
    this.#round.isAnswered = false;
  }

  /** The peer holds writes that neither this node nor the backing store has. */
  holdsUnsaved(): void {
    this.#isSynchronous = true;
    this.#round.isAnswered &&= this.#hasGap;
    this.#hasGap = true;
  }

  /** Records that either node may have missed writes of the other. */
  partitioned(): void {
    this.#mayKnowMore = true;
    this.#mayLack = true;
    this.#round = newRound();
  }

  /** Records that both nodes hold the same, apart from writes in flight. */
  converged(): void {
    this.#hasGap = false;
    this.#mayKnowMore = false;
    this.#holdsMore = false;
    this.#isMerging = false;
    this.#mayLack = false;
  }

  /** A round of anti-entropy begins, so the one before it is complete. */
  roundBegun(): void {
    const { isAnswered, hasTaken, hasFound, hasGiven } = this.#round;
    this.#mayKnowMore &&= !isAnswered || hasTaken;
    this.#holdsMore &&= !isAnswered || (hasTaken && hasFound);
    this.#hasGap &&= !isAnswered || hasTaken;
    this.#mayLack &&= !isAnswered || hasGiven;
    this.#round = newRound();
  }

  roundAnswered(): void {
    this.#round.isAnswered = true;
  }

  /** This round cannot prove both in sync, since it brought an old record or a transfer failed. */
  tookOld(): void {
    this.#round.hasTaken = true;
  }

  /** Without old records in the round, an unknown session was merely in flight. */
  tookUnknown(): void {
    if (this.#round.hasTaken) this.showedMore();
  }

  /** This refutes earlier rounds too, which may have lost digests. */
  showedMore(): void {
    this.#round.hasFound = true;
    this.#mayKnowMore = true;
    this.#holdsMore = true;
  }

  /** The peer's digest differs. Lost writes count only now, or a dead peer's would fail new visitors. */
  differs(hasReturned: boolean): void {
    // A lossy peer has new gaps all the time, and mostly of known sessions.
    this.#isMerging = this.#mayKnowMore && (this.#isMerging || hasReturned);
    const hasLost = this.#hasGap && this.#losses > this.#lossesJudged;
    this.#lossesJudged = this.#losses;
    const isMissed = hasLost || (hasReturned && this.#incoming.missingCount > 0);
    this.#holdsMore ||= this.#isMerging && isMissed;
  }

  gaveOld(): void {
    this.#round.hasGiven = true;
  }

  paused(pausedMs: number): void {
    this.#pausedMs += pausedMs;
  }

  /** The peer waits for a receipt. It asks again if that was lost. */
  confirmAsked(last: number, nowMs: number): void {
    this.#incoming.announce(last, nowMs);
    this.#isSynchronous = true;
    this.#wanted = Math.max(this.#wanted, last);
    this.#receipted = Math.min(this.#receipted, last - 1);
  }

  /** Takes a COMMIT from the datagram with this counter. Returns false if a later one has come. */
  committed(commit: Commit, counter: number, isAnswer: boolean, nowMs: number): boolean {
    if (counter < this.#commitCounter) return false;
    this.#commit = commit;
    this.#commitCounter = counter;
    this.#commitArrivedMs = nowMs;
    this.#isAwaited = commit.isAwaited;
    this.#isSynchronous ||= commit.committed > 0;
    // After a long pause, reads also require asynchronous writes, which are old by now.
    const isLong = this.#pausedMs >= limits.ownPauseMsMin;
    this.#required = Math.max(this.#required, commit.committed, isLong ? commit.settled : 0);
    this.#incoming.announce(this.#required, nowMs);
    if (isAnswer) this.#pausedMs = 0;
    return true;
  }

  /** Whether the peer waits for a receipt, and one would confirm something new. */
  get isReceiptOwed(): boolean {
    return this.#receipted < this.#wanted && this.#receipted < this.#incoming.contiguous;
  }

  /**
   * Returns the fields of the next receipt. Any delay by the retry budget is added to the echo, like
   * QUIC's ACK delay, or a node that asks many peers would look slow to all and keep asking. Only the
   * first echo is adjusted, since this node may have stopped hearing the peer.
   */
  takeReceipt(isAsking: boolean, heldUntilMs: number): Pick<Receipt, "last" | "echoMs"> {
    const last = this.#incoming.contiguous;
    this.#receipted = last;
    const { sentMs } = this.#commit;
    const heldMs = Math.max(0, Math.floor(heldUntilMs - this.#commitArrivedMs));
    if (isAsking) this.#commitArrivedMs = Number.POSITIVE_INFINITY;
    if (last < this.#required || sentMs === 0) return { last, echoMs: 0 };
    return { last, echoMs: Math.min(sentMs + heldMs, 2 ** 48 - 1) };
  }
}
