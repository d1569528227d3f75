import type { Path } from "../membership/path.ts";
import { type Peer, perPeer } from "../membership/peer.ts";
import type { Address } from "../outbox.ts";
import { Feedback } from "./feedback.ts";
import { IncomingStream } from "./incoming-stream.ts";
import { PeerSync } from "./peer-sync.ts";
import { Reassembly } from "./reassembly.ts";
import type { Separation } from "./separation.ts";

/** The state of the two streams between this node and one peer. */
class PeerStream {
  readonly #peer: Peer;
  readonly incoming: IncomingStream;
  readonly reassembly = new Reassembly();
  readonly sync: PeerSync;
  /** How well the peer receives this node's stream. */
  readonly feedback = new Feedback();
  /** How far its last stamps were too far in the future; 0: they were accepted. */
  skewMs = 0;
  /** `Separations` sets it once the peer has been up. */
  separation: Separation | undefined;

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

  /** A join that begins once this holds misses no confirmed write of the peer. */
  get isEnrolled(): boolean {
    return this.sync.isEnrolled || !this.#peer.hasAnnounced;
  }

  /** Of the peer's stream from this number on, nothing was given up or refused. */
  get heldFrom(): number {
    return Math.max(this.incoming.unspoiledFrom, this.reassembly.droppedUpTo + 1);
  }

  /** Whether part of the peer's stream is missing, or was given up and has not been reported yet. */
  get lacksData(): boolean {
    return this.incoming.isOpen || this.reassembly.hasDropped;
  }
}

export const streamOf = perPeer((peer) => new PeerStream(peer));
