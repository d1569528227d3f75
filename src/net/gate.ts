import { lru } from "../base/lru.ts";
import type { Now } from "../base/now.ts";
import type { Prng } from "../base/prng.ts";
import { TokenBucket } from "../base/token-bucket.ts";
import type { PeerTable } from "../core/membership/peer-table.ts";
import type { Via } from "../core/membership/reachability.ts";
import type { Address } from "../core/outbox.ts";
import type { Datagram } from "../protocol/frames.ts";
import { stampWallMs } from "../session/stamp.ts";
import type { DatagramCodec, Reject } from "../wire/datagram-codec.ts";
import type { Header } from "../wire/header.ts";
import { tailOf } from "../wire/sent-tails.ts";
import { limits } from "./limits.ts";
import { UnprovenThrottle } from "./unproven-throttle.ts";

/** The replica, as the gate uses it. */
export interface Receiver {
  readonly peers: Pick<PeerTable, "get" | "isRelayed" | "throttledAtMs">;
  receive(datagram: Datagram, source: Address, now: Now, via: Via): void;
}

/**
 * Why a datagram was dropped. `portless`: it came from port 0. `other_network`: see `Origins`.
 * `strayed`: it came from another address than the one where its sender has answered. `unanswered`:
 * its boot is heard but never answers; see `UnprovenThrottle`. `not_ours`: it has this node's boot id, but
 * this node has not sent it. `twins_throttled`: it may come from a second process with the same
 * boot id, but there were too many such datagrams to check this one.
 */
export type GateReject =
  | Reject
  | "portless"
  | "other_network"
  | "replayed"
  | "strayed"
  | "unanswered"
  | "not_ours"
  | "twins_throttled";

/**
 * The result of the checks. `own`: this node had sent the datagram itself. `cloned`: another
 * process seals under this node's boot id. `twin`: another process seals under a peer's boot id.
 */
export type Passage = "taken" | "own" | "cloned" | "twin" | GateReject;

/** A datagram whose header is valid. */
interface Came {
  readonly bytes: Buffer;
  readonly header: Header;
  readonly source: Address;
  readonly now: Now;
}

/**
 * Checks datagrams before the replica sees them. The order of the checks is the defence. Garbage
 * costs a look at the header, and replayed traffic a look into a window or at an address. Only what
 * is left costs the opening of a seal. Nothing is parsed, kept or answered before the seal holds.
 */
export class Gate {
  readonly rejects: Partial<Record<GateReject, number>> = {};
  /** Where the last datagram dropped for each reason came from, if that is known. */
  readonly rejectedFrom: Partial<Record<GateReject, Address>> = {};
  readonly #codec: DatagramCodec;
  readonly #receiver: Receiver;
  readonly #twins = new TokenBucket(limits.twinOpensPerSecond / 1_000, limits.twinOpensPerSecond);
  readonly #unproven: UnprovenThrottle;
  readonly #echoes = lru<number, () => void>(limits.greetingsKeptMax);

  constructor(codec: DatagramCodec, receiver: Receiver, prng: Prng) {
    this.#codec = codec;
    this.#receiver = receiver;
    this.#unproven = new UnprovenThrottle(prng);
  }

  /** The sizes of what is kept about unknown senders, for `stats`. */
  get buffers() {
    return { ...this.#codec.buffers, probations: this.#unproven.size };
  }

  /** The process stood still. */
  resumed(): void {
    this.#unproven.resumed();
  }

  /** Calls `onEcho` if this datagram, which the node is about to send by unicast, comes back. */
  expectEcho(bytes: Buffer, onEcho: () => void): void {
    const header = this.#codec.readHeader(bytes);
    if (typeof header !== "string") this.#echoes.set(header.counter, onEcho);
  }

  /** `source`: undefined if nobody can be answered there. */
  take(bytes: Buffer, source: Address | undefined, via: Via, now: Now): Passage {
    if (source === undefined) return this.refuse("portless");
    const codec = this.#codec;
    const header = codec.readHeader(bytes);
    if (typeof header === "string") return this.refuse(header, source);
    if (codec.isOwn(header)) return this.#takeOwn({ bytes, header, source, now }, via);
    const { boot, counter } = header;
    const { peers } = this.#receiver;
    const peer = peers.get(boot);
    if (peer?.replay.isReplayed(counter, via)) {
      if (!peer.replay.conflictsWithSeen(counter, tailOf(bytes))) return this.refuse("replayed");
      return this.#suspect("twin", { bytes, header, source, now });
    }
    if (peers.isRelayed(boot, source)) return this.refuse("strayed");
    const isUnproven = !peer?.wasUp;
    if (isUnproven && !this.#unproven.admits(boot, source, now.monotonicMs)) {
      return this.refuse("unanswered");
    }
    const opened = codec.open(bytes, header, source, now.monotonicMs);
    if (typeof opened === "string") {
      if (opened === "boots_throttled") peers.throttledAtMs = now.monotonicMs;
      return this.refuse(opened, source);
    }
    if (isUnproven) {
      const ageMs = Math.abs(now.wallMs - stampWallMs(opened.clock));
      this.#unproven.opened(boot, source, now.monotonicMs, ageMs < limits.unprovenRecentMs);
    }
    this.#receiver.receive(opened, source, now, via);
    return "taken";
  }

  /**
   * Checks a datagram under this node's own boot id. Replays of its own datagrams never look like
   * those of a clone.
   */
  #takeOwn(came: Came, via: Via): Passage {
    const echo = this.#codec.echo(came.header, came.bytes);
    if (echo === "other") return this.#suspect("cloned", came);
    if (echo === "again") return this.refuse("replayed");
    if (via === "multicast") return "own";
    const onEcho = this.#echoes.get(came.header.counter);
    onEcho?.();
    return onEcho ? "own" : this.refuse("replayed");
  }

  /**
   * Checks a datagram that differs from the one known under its counter. If another process has
   * sealed it, a machine was copied with its memory. Without a seal anybody could forge that.
   * Opening it serves no other purpose, and anybody can cause it, so only a limited number is
   * opened.
   */
  #suspect(found: "cloned" | "twin", { bytes, header, source, now }: Came): Passage {
    const otherwise = found === "cloned" ? "not_ours" : "replayed";
    if (!this.#codec.isSealed) return this.refuse(otherwise);
    if (!this.#twins.tryTake(now.monotonicMs)) return this.refuse("twins_throttled");
    const opened = this.#codec.open(bytes, header, source, now.monotonicMs);
    return typeof opened === "string" ? this.refuse(otherwise) : found;
  }

  /** Counts a dropped datagram. */
  refuse(reason: GateReject, source?: Address): GateReject {
    this.rejects[reason] = (this.rejects[reason] ?? 0) + 1;
    if (source !== undefined) this.rejectedFrom[reason] = source;
    return reason;
  }
}
