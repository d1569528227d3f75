import { strict as assert } from "node:assert";
import type { Now } from "../../../src/base/now.ts";
import { Prng } from "../../../src/base/prng.ts";
import type { Ack } from "../../../src/core/commands/commands.ts";
import type { Via } from "../../../src/core/membership/reachability.ts";
import type { Address } from "../../../src/core/outbox.ts";
import type { Need, Resolved } from "../../../src/core/reads/doubts.ts";
import type { ReplicaOptions } from "../../../src/core/replica.ts";
import { Replica } from "../../../src/core/replica.ts";
import { type BootId, type Frame, type Heartbeat, Tag } from "../../../src/protocol/frames.ts";
import type { SessionDelta } from "../../../src/session/record.ts";
import { stampTimeOf } from "../../../src/session/stamp.ts";
import { deltaCodec } from "../../../src/wire/delta-codec.ts";
import { hashKey } from "./hash-key.ts";
import { knownPath } from "./known-path.ts";
import { RecordingOutbox } from "./recording-outbox.ts";

export const startWallMs = 1_800_000_000_000;
export const settleMs = 600;
export const peerBoot = "00000000aaaa000000000002";
export const peerAddress = "peer:1";

/** One replica, a clock that only the test moves, and a peer whose datagrams the test writes. */
export class LoneReplica {
  readonly outbox = new RecordingOutbox();
  readonly replica: Replica;
  /** For each `resolve` that has ended, whether memory may answer now. */
  readonly resolved: boolean[] = [];
  /** For each `replicate` that has ended, how many peers hold the write. */
  readonly holders: number[] = [];
  nowMs = 0;
  /** By how much its own clock is ahead, and the peer's. */
  aheadMs: number;
  peerAheadMs = 0;
  /** Of datagrams that peers have sent, one count for all. */
  #counter = 0;

  constructor(options: Partial<ReplicaOptions> = {}, aheadMs = 0) {
    this.aheadMs = aheadMs;
    this.replica = new Replica(
      {
        boot: "00000000aaaa000000000001",
        name: "self",
        hashKey,
        bytesMax: 1 << 27,
        countMax: 100_000,
        tombstonesMax: 1_000,
        stubsMax: 1_000,
        tombstoneRetentionMs: 60_000,
        idleMsDefault: 1_800_000,
        absoluteMsDefault: 0,
        ...options,
      },
      deltaCodec,
      this.outbox,
      new Prng(1),
    );
    this.replica.start(this.now);
  }

  get now(): Now {
    return this.replica.time.at(this.nowMs, this.#rightMs + this.aheadMs);
  }

  /** A stamp time of the peer's clock. */
  get peerTime(): number {
    return stampTimeOf(this.#rightMs + this.peerAheadMs);
  }

  get #rightMs(): number {
    return startWallMs + this.nowMs;
  }

  /** A client asks for a session of which memory cannot tell. */
  resolve(id: string, need: Need = "read"): void {
    const done: Resolved = (failure) => this.resolved.push(failure === undefined);
    assert(this.replica.reads.resolve([id], need, this.nowMs, done), "others are asked");
  }

  /** A client waits for peers to have its write. Returns false if too many do. */
  replicate(ack: Ack): boolean {
    return this.replica.barrier.wait(ack, this.nowMs, (holders) => this.holders.push(holders));
  }

  tick(): void {
    this.replica.tick(this.now);
  }

  /** The process stands still, and then goes on as the driver makes it. */
  pause(ms: number): void {
    this.nowMs += ms;
    this.replica.resumed(ms, this.now);
    this.tick();
  }

  /** Ticks when the replica asks for it, and no more, until so much time has passed. */
  pass(ms: number): void {
    const endMs = this.nowMs + ms;
    this.tick();
    for (let dueMs = this.replica.deadline(); dueMs <= endMs; dueMs = this.replica.deadline()) {
      this.nowMs = Math.max(this.nowMs, dueMs);
      this.tick();
    }
    this.nowMs = endMs;
  }

  /** Until it is ready, alone, with nothing left to be looked at. */
  settle(): void {
    this.pass(settleMs);
    this.outbox.takeSent();
    this.outbox.takeEvents();
  }

  receive(...frames: Frame[]): void {
    this.receiveVia("unicast", ...frames);
  }

  receiveVia(via: Via, ...frames: Frame[]): void {
    this.receiveFrom(peerBoot, peerAddress, via, ...frames);
  }

  /**
   * Something that a peer sends, which showed before that it lives, and does so again when asked.
   * How much passes on the way to it is known by then.
   */
  receiveFrom(boot: BootId, address: Address, via: Via, ...frames: Frame[]): void {
    const receive = (said: Frame[]) => this.#receive(boot, address, via, said);
    this.#trust(boot, address);
    receive(frames);
    const peer = this.replica.peers.get(boot);
    if (peer === undefined || peer.name === "" || peer.state === "up") return;
    const before = this.outbox.takeSent();
    this.replica.peers.tick(this.nowMs);
    this.outbox.takeSent();
    this.outbox.sent.push(...before);
    receive([{ tag: Tag.ack, nonce: peer.challenge }]);
    Object.assign(peer, { path: knownPath(), features: peer.features ?? 0 });
    // Unless a test announces features, the peer is not asked for members, and knows of none.
    if (!peer.hasAnnounced) peer.listRequest.isAnswered = true;
  }

  /** From somebody who is heard and never answers a ping. */
  receiveUnproven(...frames: Frame[]): void {
    this.#receive(peerBoot, peerAddress, "multicast", frames);
  }

  #receive(boot: BootId, address: Address, via: Via, said: Frame[]): void {
    const counter = this.nextCounter();
    const frames = said.map((frame) => this.#dated(frame));
    const datagram = { boot, counter, tail: 0, clock: this.peerTime, frames };
    this.replica.receive(datagram, address, this.now, via);
  }

  /** A heartbeat that the test gives no time tells that of the peer's clock. */
  #dated(frame: Frame): Frame {
    if (frame.tag !== Tag.heartbeat || frame.wallMs !== startWallMs) return frame;
    const wallMs = this.#rightMs + this.peerAheadMs;
    return { ...frame, wallMs, machineMs: frame.machineMs - startWallMs + this.#rightMs };
  }

  #trust(boot: BootId, address: Address): void {
    const { peers } = this.replica;
    const peer = peers.get(boot) ?? peers.hear(boot, address, this.nowMs);
    if (peer?.state === "unproven") Object.assign(peer, { lingers: true });
  }

  nextCounter(): number {
    this.#counter += 1;
    return this.#counter;
  }

  /** A datagram of the peer's stream with these deltas. */
  receiveDeltas(sequence: number, ...deltas: SessionDelta[]): void {
    this.receive({ tag: Tag.delta, sequence, block: blockOf(deltas) });
  }
}

/** A replica that is ready and knows a peer that is, too; nothing it sent before counts. */
export function withReadyPeer(options: Partial<ReplicaOptions> = {}): LoneReplica {
  const lone = new LoneReplica(options);
  lone.settle();
  lone.receive(peerHeartbeat());
  lone.outbox.takeSent();
  lone.outbox.takeEvents();
  return lone;
}

export function blockOf(deltas: readonly SessionDelta[]): Uint8Array {
  const packer = deltaCodec.packer();
  for (const delta of deltas) packer.add(delta, Number.POSITIVE_INFINITY);
  return packer.take();
}

export function peerHeartbeat(fields: Partial<Heartbeat> = {}): Heartbeat {
  return {
    tag: Tag.heartbeat,
    name: "peer",
    phase: "ready",
    hello: false,
    sequence: 0,
    digest: { high: 0, low: 0 },
    count: 0,
    wallMs: startWallMs,
    machineMs: fields.wallMs ?? startWallMs,
    stubs: 0,
    keys: [],
    tombstoneRetentionMs: 60_000,
    ...fields,
  };
}

/** A live session without end, as its creator would send it. */
export function created(id: string, time: number, value = "v"): SessionDelta {
  const stamp = { time, tag: 2 };
  return {
    id,
    life: { stamp, alive: true, absoluteDeadlineMs: 0 },
    floor: stamp,
    attributes: [{ name: "a", stamp, value }],
    expiry: { stamp, idleMs: 0, idleDeadlineMs: 0 },
  };
}
