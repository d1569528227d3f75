import type { Commit, Receipt } from "../../protocol/frames.ts";
import { limits } from "../../protocol/limits.ts";
import type { IncomingStream } from "./incoming-stream.ts";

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
  #mayLack = true;
  #hasGap = false;
  #losses = 0;
  /** The last round: whether the peer took part, and whether old records went each way. */
  #round = { isAnswered: false, hasTaken: false, hasGiven: false };
  /** Whether the peer's writes wait for this node. */
  #isAwaited = true;
  #isSynchronous = false;
  /** Answers from memory need the peer's stream up to this number. */
  #required = 0;
  /** The peer's latest COMMIT, and the counter of its datagram. */
  #commit: Pick<Commit, "settled" | "sentMs"> = { settled: -1, sentMs: 0 };
  #commitCounter = 0;
  /** When it arrived, or Infinity once a question has echoed it. */
  #commitArrivedMs = 0;
  /** The peer waits for a receipt up to the first number, and has got one up to the second. */
  #wanted = 0;
  #receipted = 0;
  /** The length of a pause of this node after which the peer has not answered yet, or 0. */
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

  get mayLack(): boolean {
    return this.#mayLack;
  }

  /** Whether a part of the peer's stream will not come, and no comparison has made up for it. */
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

  /** Whether the peer has ever told this node how it stands. */
  get isMet(): boolean {
    return this.#commit.settled >= 0;
  }

  /** Whether the peer waits for this node, and others have all that it sent before the two met. */
  get isEnrolled(): boolean {
    return this.#isAwaited && this.isMet && this.#commit.settled >= this.#incoming.baseline - 1;
  }

  /**
   * Whether a peer that can no longer be asked may have answered writes that this node lacks.
   * `isFollowed`: its stream still arrives, so being left out does no harm.
   */
  mayHaveLeftWrites(isFollowed: boolean): boolean {
    const mayLack = this.lacksWrites || this.isUnsure || (!this.#isAwaited && !isFollowed);
    return this.#isSynchronous && mayLack;
  }

  /** A part of the peer's stream will not come. */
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

  /** The two were separated, or something was lost between them. */
  separated(): void {
    this.#mayKnowMore = true;
    this.#mayLack = true;
    this.#round = { isAnswered: false, hasTaken: false, hasGiven: false };
  }

  /** Both hold the same, apart from writes that are on their way. */
  converged(): void {
    this.#hasGap = false;
    this.#mayKnowMore = false;
    this.#mayLack = false;
  }

  /** A round of anti-entropy begins, so the one before it is complete. */
  roundBegun(): void {
    const { isAnswered, hasTaken, hasGiven } = this.#round;
    this.#mayKnowMore &&= !isAnswered || hasTaken;
    this.#hasGap &&= !isAnswered || hasTaken;
    this.#mayLack &&= !isAnswered || hasGiven;
    this.#round = { isAnswered: false, hasTaken: false, hasGiven: false };
  }

  roundAnswered(): void {
    this.#round.isAnswered = true;
  }

  /** A record arrived that both should have had for long, or a transfer failed. */
  tookOld(): void {
    this.#round.hasTaken = true;
  }

  gaveOld(): void {
    this.#round.hasGiven = true;
  }

  /** Records that this node was paused. */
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
    // After a long pause even writes that waited for nobody are too old to be missed.
    const isLong = this.#pausedMs >= limits.ownPauseMsMin;
    this.#required = Math.max(this.#required, commit.committed, isLong ? commit.settled : 0);
    this.#incoming.announce(this.#required, nowMs);
    if (isAnswer) this.#pausedMs = 0;
    return true;
  }

  /** Whether the peer waits for a receipt, and gets further with one. */
  get isReceiptOwed(): boolean {
    return this.#receipted < this.#wanted && this.#receipted < this.#incoming.contiguous;
  }

  /**
   * Returns what a receipt says now, and notes that it was sent. The time for which the retry budget
   * has held it back is added to the echo, like QUIC's ACK delay. Otherwise a node that has to ask
   * many peers would look slow to all of them, and go on asking for ever. Only the first echo gets
   * that, since this node may have stopped hearing the peer.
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
