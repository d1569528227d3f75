import type { Prng } from "../../../src/base/prng.ts";
import type { Via } from "../../../src/core/membership/reachability.ts";
import type { Address } from "../../../src/core/outbox.ts";
import type { NetworkOptions } from "../options.ts";
import { exponential } from "./chance.ts";
import { checksumOf, type Trace } from "./trace.ts";

/** A datagram on its way, and what the seal would tell of it. */
export interface Packet {
  readonly from: number;
  /** Where the sender's unicast socket is. */
  readonly source: Address;
  readonly via: Via;
  readonly bytes: Buffer;
  /** With the seal, also where the simulation is the seal. */
  readonly sealedBytes: number;
  /** Of the bytes as they were sent. */
  readonly checksum: number;
  /** Whether the bytes are still those. */
  readonly intact: boolean;
  /** Carries numbered deltas, whose loss the sender is asked to repair. */
  readonly numbered: boolean;
  /** Carries a fragment of a large session. */
  readonly hasLargeFragment?: boolean;
  /** Somebody has recorded it, and sends it again. */
  readonly isRecording?: true;
}

export interface NetworkShell {
  readonly nowMs: number;
  readonly nodeCount: number;
  at(atMs: number, run: () => void): void;
  arrive(to: number, packet: Packet): void;
}

const recordedMax = 300;

/** What is not lost but comes later than this may be asked for again, as if it were lost. */
export const lateMs = 3;

/**
 * A link is cut once all its datagrams have been lost or late for `forMs`. The manual says "about
 * 200 ms": a writer's first and last try lie within that time, and a round trip has two ways. An
 * idle link carries few datagrams, so there is a minimum of those too.
 */
const cutAfter = { datagrams: 4, forMs: 150, lateMs: 100 };

/** A bottleneck for all that one node sends. It drops what would wait for longer than `queueMs`. */
interface Uplink {
  readonly bytesPerMs: number;
  readonly queueMs: number;
  idleMs?: number;
}

/** Links from each node to each other one, with the faults of the run until they are healed. */
export class Network {
  readonly #shell: NetworkShell;
  readonly #options: NetworkOptions;
  readonly #prng: Prng;
  readonly #trace: Trace;
  readonly #badLinks = new Set<number>();
  readonly #cloggedUntilMs = new Map<number, number>();
  /** When a link last kept back for a while, or for good, what was to pass it. */
  readonly #troubledMs = new Map<number, number>();
  readonly #failedInRow = new Map<number, { count: number; readonly sinceMs: number }>();
  readonly #cutMs = new Map<number, number>();
  readonly #recorded: { to: number; packet: Packet }[] = [];
  /** Links that pass nothing, by `linkOf`. */
  readonly blocked = new Set<number>();
  /** Links that add this delay to each datagram. */
  readonly slow = new Map<number, number>();
  /** Links that lose this share of datagrams. */
  readonly lossy = new Map<number, number>();
  /** Links that pass unicast, but no multicast. */
  readonly deaf = new Set<number>();
  /** The largest datagram that all other links pass, its seal included. */
  passedBytes = Number.POSITIVE_INFINITY;
  /** When any node last sent a fragment of a large session. */
  largeSentMs = Number.NEGATIVE_INFINITY;
  /** When a transfer last went on beyond the size of a small session. */
  longTransferMs = Number.NEGATIVE_INFINITY;
  /** Links that pass only so large a datagram. */
  readonly narrow = new Map<number, number>();
  /** By the index of the node. */
  readonly uplinks = new Map<number, Uplink>();
  healed = false;
  datagrams = 0;
  lostNumbered = 0;
  lateNumbered = 0;

  constructor(shell: NetworkShell, options: NetworkOptions, prng: Prng, trace: Trace) {
    this.#shell = shell;
    this.#options = options;
    this.#prng = prng;
    this.#trace = trace;
  }

  linkOf(from: number, to: number): number {
    return from * 1_000 + to;
  }

  /** But for single losses by chance. */
  troubledMs(from: number, to: number): number {
    return this.#troubledMs.get(this.linkOf(from, to)) ?? Number.NEGATIVE_INFINITY;
  }

  /** Until when datagrams last did not pass in time, by whatever fault. */
  cutMs(from: number, to: number): number {
    return this.#cutMs.get(this.linkOf(from, to)) ?? Number.NEGATIVE_INFINITY;
  }

  clog(from: number, to: number, untilMs: number): void {
    this.#cloggedUntilMs.set(this.linkOf(from, to), untilMs);
  }

  heal(): void {
    this.healed = true;
    this.blocked.clear();
    this.slow.clear();
    this.lossy.clear();
    this.uplinks.clear();
    this.#cloggedUntilMs.clear();
    this.#badLinks.clear();
  }

  /** To all, and by unicast to each of `copies` once more. */
  multicast(packet: Packet, copies: readonly number[]): void {
    const lost = !this.healed && this.#prng.chance(this.#options.sharedLoss);
    const queuedMs = this.#enqueue(packet);
    for (let to = 0; to < this.#shell.nodeCount; to++) {
      if (to === packet.from) continue;
      const link = this.linkOf(packet.from, to);
      const deaf = this.deaf.has(link);
      if (!lost && !deaf) this.unicast(to, packet, queuedMs);
      else if (!copies.includes(to)) this.lost(packet);
      if (deaf && !copies.includes(to)) this.#troubledMs.set(link, this.#shell.nowMs);
    }
  }

  unicast(to: number, packet: Packet, queuedMs = this.#enqueue(packet)): void {
    if (to === packet.from || !(to >= 0 && to < this.#shell.nodeCount)) return;
    this.datagrams += 1;
    if (
      queuedMs === Number.POSITIVE_INFINITY ||
      this.#isTooLarge(to, packet) ||
      this.#isLost(packet.from, to)
    ) {
      this.#failed(this.linkOf(packet.from, to), this.#shell.nowMs);
      this.lost(packet);
      return;
    }
    this.#record(to, packet);
    const { duplicate } = this.#options;
    const copies = !this.healed && this.#prng.chance(duplicate) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) this.#deliver(to, packet, queuedMs);
  }

  /** Sends something again that went over the network long ago, maybe to somebody else. */
  replay(): void {
    const old = this.#prng.pick(this.#recorded);
    if (old === undefined) return;
    const to = this.#prng.chance(0.7) ? old.to : this.#prng.below(this.#shell.nodeCount);
    this.#trace.note(this.#shell.nowMs, "replay", to, old.packet.checksum);
    const packet = { ...old.packet, isRecording: true } as const;
    this.#shell.at(this.#shell.nowMs, () => this.#shell.arrive(to, packet));
  }

  /** Sends a change of something recorded: another counter, key or content under the old header. */
  forge(): void {
    const old = this.#prng.pick(this.#recorded);
    if (old === undefined) return;
    const bytes = Buffer.from(old.packet.bytes);
    const kind = this.#prng.below(3);
    if (kind === 0) bytes.writeUIntBE(bytes.readUIntBE(20, 6) + 1 + this.#prng.below(5_000), 20, 6);
    else if (kind === 1) bytes.writeUInt16BE(this.#prng.below(0x1_0000), 4);
    for (let at = 28; kind === 2 && at < bytes.length; at++) bytes[at] = this.#prng.below(256);
    const forged = { ...old.packet, bytes, intact: checksumOf(bytes) === old.packet.checksum };
    this.#trace.note(this.#shell.nowMs, "forge", old.to, checksumOf(bytes));
    this.#shell.at(this.#shell.nowMs, () => this.#shell.arrive(old.to, forged));
  }

  /** One of the two nodes has a new address, which the other does not know yet. */
  misdirected(to: number, packet: Packet): void {
    this.#troubledMs.set(this.linkOf(packet.from, to), this.#shell.nowMs);
    this.#cut(this.linkOf(packet.from, to), this.#shell.nowMs);
    this.lost(packet);
  }

  lost(packet: Packet): void {
    if (packet.numbered) this.lostNumbered += 1;
  }

  late(packet: Packet): void {
    if (packet.numbered) this.lateNumbered += 1;
  }

  /** Returns how long the datagram takes to leave its host, or Infinity if it is dropped there. */
  #enqueue({ from, sealedBytes }: Packet): number {
    const uplink = this.uplinks.get(from);
    if (uplink === undefined) return 0;
    const { nowMs } = this.#shell;
    const queuedMs = Math.max(0, (uplink.idleMs ?? 0) - nowMs) + sealedBytes / uplink.bytesPerMs;
    if (queuedMs > uplink.queueMs) return Number.POSITIVE_INFINITY;
    uplink.idleMs = nowMs + queuedMs;
    return queuedMs;
  }

  #deliver(to: number, packet: Packet, queuedMs: number): void {
    const { nowMs } = this.#shell;
    const link = this.linkOf(packet.from, to);
    const delayMs = queuedMs + this.#delayMs() + (this.slow.get(link) ?? 0);
    const cloggedMs = this.#cloggedUntilMs.get(link) ?? 0;
    if (cloggedMs > nowMs) this.#troubledMs.set(link, cloggedMs);
    const atMs = Math.max(nowMs + delayMs, cloggedMs);
    if (atMs - nowMs > lateMs) this.late(packet);
    const sent = this.#corrupted(packet);
    if (cloggedMs > nowMs || this.slow.has(link)) this.#cut(link, atMs);
    else if (!sent.intact || atMs - nowMs > cutAfter.lateMs) this.#failed(link, atMs);
    else this.#failedInRow.delete(link);
    this.#shell.at(atMs, () => this.#shell.arrive(to, sent));
  }

  #failed(link: number, atMs: number): void {
    const { nowMs } = this.#shell;
    const inRow = this.#failedInRow.get(link) ?? { count: 0, sinceMs: nowMs };
    inRow.count += 1;
    this.#failedInRow.set(link, inRow);
    const isLasting = inRow.count >= cutAfter.datagrams && nowMs >= inRow.sinceMs + cutAfter.forMs;
    if (isLasting || this.blocked.has(link)) this.#cut(link, atMs);
  }

  #cut(link: number, untilMs: number): void {
    this.#cutMs.set(link, Math.max(untilMs, this.#cutMs.get(link) ?? 0));
  }

  #delayMs(): number {
    const { delayMs, jitterMs, reorder } = this.#options;
    const baseMs = delayMs + exponential(this.#prng, jitterMs);
    if (this.healed || reorder === null || !this.#prng.chance(reorder.chance)) return baseMs;
    return baseMs + this.#prng.fraction() * reorder.ms;
  }

  #isTooLarge(to: number, { from, sealedBytes, numbered }: Packet): boolean {
    const link = this.linkOf(from, to);
    if (sealedBytes <= (this.narrow.get(link) ?? this.passedBytes)) return false;
    // A link that has always been narrow is no trouble: nothing but probes is too large for it.
    if (numbered) this.#troubledMs.set(link, this.#shell.nowMs);
    return true;
  }

  #isLost(from: number, to: number): boolean {
    const link = this.linkOf(from, to);
    if (this.blocked.has(link)) {
      this.#troubledMs.set(link, this.#shell.nowMs);
      return true;
    }
    if (this.healed) return false;
    const { burst, loss } = this.#options;
    if (this.#prng.chance(this.lossy.get(link) ?? loss)) return true;
    if (burst === null) return false;
    const bad = this.#badLinks.has(link);
    if (this.#prng.chance(bad ? burst.leave : burst.enter)) {
      if (bad) this.#badLinks.delete(link);
      else this.#badLinks.add(link);
    }
    return bad && this.#prng.chance(burst.loss);
  }

  #corrupted(packet: Packet): Packet {
    if (this.healed || !this.#prng.chance(this.#options.corrupt)) return packet;
    const bytes = Buffer.from(packet.bytes);
    const flips = this.#prng.chance(0.7) ? 1 : 1 + this.#prng.below(40);
    for (let flip = 0; flip < flips; flip++) {
      const index = this.#prng.below(bytes.length);
      bytes[index] = (bytes[index] ?? 0) ^ (1 << this.#prng.below(8));
    }
    const cut = this.#prng.chance(0.1) ? this.#prng.below(bytes.length) : bytes.length;
    const left = bytes.subarray(0, cut);
    return { ...packet, bytes: left, intact: checksumOf(left) === packet.checksum };
  }

  #record(to: number, packet: Packet): void {
    if (this.#options.replay === null && this.#options.forge === null) return;
    if (this.#recorded.length < recordedMax) this.#recorded.push({ to, packet });
    // What is replaced is drawn, so that some stays for long: longer than its sender, maybe.
    else if (this.#prng.chance(0.05)) {
      this.#recorded[this.#prng.below(recordedMax)] = { to, packet };
    }
  }
}

export function packetOf(sent: Omit<Packet, "checksum" | "intact">): Packet {
  return { ...sent, checksum: checksumOf(sent.bytes), intact: true };
}
