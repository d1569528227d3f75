import type { Datagram } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { stampsPerMs } from "../../session/stamp.ts";
import { limits } from "./limits.ts";
import type { Via } from "./reachability.ts";

/**
 * `copy`: the datagram already came by the other path (multicast or unicast), which only shows that
 * both work. `stale`: it was sent long before other datagrams of its boot that have arrived.
 */
export type Novelty = "fresh" | "copy" | "replayed" | "stale";

const wordBits = 32;
/** One extra word ensures that a word is cleared only when all its bits have left the window. */
const wordCount = protocolLimits.replayWindow / wordBits + 1;

/**
 * Detects replayed datagrams of one boot by their counters. A multicast and its unicast copy share
 * a counter, so each path has its own window.
 *
 * Counters do not limit the age of a delayed datagram, since an idle node sends only two a second.
 * So each datagram's time is also compared with that of the newest one, both on the sender's clock.
 * This needs no synchronized clocks: a node whose clock is an hour off is accepted, and a datagram
 * that was delayed for long is not.
 */
export class ReplayWindow {
  readonly #seen = { multicast: new Window(), unicast: new Window() };
  /** The last bytes of received datagrams by counter, and the counters that they belong to. */
  readonly #tails = new Uint32Array(limits.tailsKept);
  readonly #tailCounters = new Float64Array(limits.tailsKept);
  /** The counter of the datagram that was taken last. */
  taken = 0;
  #newest = 0;
  /** The sender's hybrid clock in the newest datagram. */
  #newestClock = 0;

  /** This is cheap and changes nothing, so it can come before the seal is checked. */
  isReplayed(counter: number, via: Via): boolean {
    return this.#seen[via].has(counter);
  }

  /**
   * Whether another datagram was received under this counter. If this one is authentic, two
   * processes send under one boot id. False also if the counter is not remembered any more.
   */
  conflictsWithSeen(counter: number, tail: number): boolean {
    const at = counter % limits.tailsKept;
    return this.#tailCounters[at] === counter && this.#tails[at] !== tail;
  }

  /** Notes an authentic datagram. Call it once for each. */
  take({ counter, tail, clock }: Dated, via: Via): Novelty {
    if (!this.#seen[via].add(counter)) return "replayed";
    this.taken = counter;
    this.#tails[counter % limits.tailsKept] = tail;
    this.#tailCounters[counter % limits.tailsKept] = counter;
    if (this.#seen[via === "unicast" ? "multicast" : "unicast"].holds(counter)) return "copy";
    if (counter > this.#newest) {
      this.#newest = counter;
      this.#newestClock = clock;
      return "fresh";
    }
    return clock + protocolLimits.freshMs * stampsPerMs < this.#newestClock ? "stale" : "fresh";
  }
}

type Dated = Pick<Datagram, "counter" | "tail" | "clock">;

/** A ring bitmap (RFC 6479): advancing clears words instead of shifting bits. */
class Window {
  readonly #words = new Int32Array(wordCount);
  #top = 0;

  /** Whether the counter was added, or is too old to tell. */
  has(counter: number): boolean {
    return counter <= this.#top - protocolLimits.replayWindow || this.holds(counter);
  }

  /** Whether the counter was added, for certain. */
  holds(counter: number): boolean {
    if (counter > this.#top || counter <= this.#top - protocolLimits.replayWindow) return false;
    return ((this.#words[wordOf(counter)] ?? 0) & bitOf(counter)) !== 0;
  }

  /** Adds the counter. Returns false if it was added before, or is too old to tell. */
  add(counter: number): boolean {
    if (this.has(counter)) return false;
    if (counter > this.#top) this.#advance(counter);
    const word = wordOf(counter);
    this.#words[word] = (this.#words[word] ?? 0) | bitOf(counter);
    return true;
  }

  #advance(counter: number): void {
    const from = Math.floor(this.#top / wordBits);
    const steps = Math.min(Math.floor(counter / wordBits) - from, wordCount);
    for (let step = 1; step <= steps; step++) this.#words[(from + step) % wordCount] = 0;
    this.#top = counter;
  }
}

function wordOf(counter: number): number {
  return Math.floor(counter / wordBits) % wordCount;
}

function bitOf(counter: number): number {
  return 1 << (counter % wordBits);
}
