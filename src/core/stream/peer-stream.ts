import type { Path } from "../membership/path.ts";
import { type Peer, perPeer } from "../membership/peer.ts";
import type { Address } from "../outbox.ts";
import { Feedback } from "./feedback.ts";
import { IncomingStream } from "./incoming-stream.ts";
import type { Requester } from "./outgoing-stream.ts";
import { PeerSync } from "./peer-sync.ts";
import { Reassembly } from "./reassembly.ts";

/** The state of the two streams between this node and one peer. */
class PeerStream {
  readonly #peer: Peer;
  readonly incoming: IncomingStream;
  readonly reassembly = new Reassembly();
  readonly sync: PeerSync;
  /** How well the peer receives this node's stream. */
  readonly feedback = new Feedback();
  /** How far in the future the peer's last refused stamps were, or 0 if they were accepted. */
  skewMs = 0;

  constructor(peer: Peer) {
    this.#peer = peer;
    this.incoming = new IncomingStream(peer.prng);
    this.sync = new PeerSync(this.incoming);
  }

  get address(): Address {
    return this.#peer.address;
  }

  get path(): Path {
    return this.#peer.path;
  }

  /** From this sequence number on, nothing in the peer's stream was lost or refused. */
  get heldFrom(): number {
    return Math.max(this.incoming.intactFrom, this.reassembly.droppedUpTo + 1);
  }

  /** Whether part of the peer's stream is missing, or was given up and has not been reported yet. */
  get lacksData(): boolean {
    return this.incoming.isOpen || this.reassembly.hasDropped;
  }
}

export const streamOf = perPeer((peer) => new PeerStream(peer));

type SyncEvent =
  | "lost"
  | "partitioned"
  | "converged"
  | "roundBegun"
  | "roundAnswered"
  | "tookOld"
  | "tookUnknown"
  | "showedMore"
  | "differs"
  | "gaveOld";

/** Other folders report events here, and ask `peer-view.ts` what follows from them. */
export function syncEventsOf(peer: Peer): Pick<PeerSync, SyncEvent> {
  return streamOf(peer).sync;
}

/** After a step of this node's time, earlier refusals say nothing about the peer's stamps. */
export function acceptStampsOf(peer: Peer): void {
  streamOf(peer).skewMs = 0;
}

/** The peer as a receiver of this node's stream. */
export const receiverOf: (peer: Peer) => Requester = streamOf;

/** The total sizes of these peers' receive buffers, for `stats`. */
export function receiveBuffersOf(peers: readonly Peer[]) {
  const sum = (sizeOf: (stream: PeerStream) => number) =>
    peers.reduce((total, peer) => total + sizeOf(streamOf(peer)), 0);
  return {
    missingSequences: sum(({ incoming }) => incoming.missingCount),
    reassemblyBytes: sum(({ reassembly }) => reassembly.bytes),
    reassemblyMessages: sum(({ reassembly }) => reassembly.messages),
  };
}
