/**
 * Whether a peer and this node are known to hold the same, apart from writes that are on their way.
 * After a separation each may have sessions that the other lacks, until their digests are equal.
 * While clients write, digests hardly ever are. Then a round of anti-entropy in which nothing old
 * was transferred is enough.
 */
export class SyncState {
  /** How often a part of the peer's stream was lost. */
  losses = 0;
  #mayKnowMore = true;
  #mayLack = true;
  #hasGap = false;
  /** The last round: whether the peer took part, and how many old records went each way. */
  #isAnswered = false;
  #taken = 0;
  #given = 0;

  /** Whether the peer may hold sessions that this node lacks. */
  get mayKnowMore(): boolean {
    return this.#mayKnowMore;
  }

  /** Whether the peer may lack sessions that this node holds. */
  get mayLack(): boolean {
    return this.#mayLack;
  }

  /** Whether a part of the peer's stream will not come, and no comparison has made up for it. */
  get hasGap(): boolean {
    return this.#hasGap;
  }

  lost(): void {
    this.losses += 1;
    this.#hasGap = true;
    this.#isAnswered = false;
  }

  reached(): void {
    this.#hasGap = false;
    this.#mayKnowMore = false;
    this.#mayLack = false;
  }

  /** Something was lost between the two, or they were separated. */
  doubted(): void {
    this.#mayKnowMore = true;
    this.#mayLack = true;
    this.#isAnswered = false;
    this.#taken = 0;
    this.#given = 0;
  }

  /** The peer takes part in the latest round. */
  answered(): void {
    this.#isAnswered = true;
  }

  /** A record arrived that both should have had for long, or a transfer failed. */
  tookOld(): void {
    this.#taken += 1;
  }

  gaveOld(): void {
    this.#given += 1;
  }

  /** Begins a round, and draws the conclusion from the one before. */
  beginRound(): void {
    if (this.#isAnswered) {
      this.#mayKnowMore &&= this.#taken > 0;
      this.#hasGap &&= this.#taken > 0;
      this.#mayLack &&= this.#given > 0;
    }
    this.#isAnswered = false;
    this.#taken = 0;
    this.#given = 0;
  }
}
