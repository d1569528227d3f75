import type { Discovery } from "../membership/discovery.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { isCutOff, isLeftOut, mayKnowLess } from "../peer-view.ts";
import type { OutgoingStream } from "../stream/outgoing-stream.ts";
import { progressOf } from "../stream/peer-progress.ts";
import { limits } from "./limits.ts";

interface Parts extends Uses<"peers"> {
  readonly discovery: Pick<Discovery, "isMember">;
  readonly writer: { readonly saves: number };
  readonly stream: Pick<OutgoingStream, "sequence" | "pending">;
  readonly ownRetentionMs: number;
}

/**
 * Tells whether this node has changes that no other member has, as when it is cut off. If it stopped
 * then, the others would later bring back what it has deleted. Its own renewals do not count. Nor
 * does anything count on a node without members, since no older copy can return to it.
 */
export class SoleWrites {
  readonly #parts: Parts;
  /** The number of saves that the stream has carried, and the sequence number of the last one. */
  #saves = 0;
  #sequence = 0;
  #savedMs = Number.NEGATIVE_INFINITY;
  #receivedMs = Number.NEGATIVE_INFINITY;
  /** When the last member fell silent, if no peer has been up since. It outlasts the peer table. */
  #aloneSinceMs: number | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Call it after each flush. */
  flushed(nowMs: number): void {
    const { writer, stream } = this.#parts;
    if (writer.saves === this.#saves || stream.pending) return;
    this.#saves = writer.saves;
    this.#sequence = stream.sequence;
    this.#savedMs = nowMs;
  }

  tick(): void {
    const { peers } = this.#parts;
    if (peers.isEmpty) return;
    const members = peers.up().next().done ? this.#members() : [];
    const heardMs = Math.max(...members.map(({ lastHeardMs }) => lastHeardMs));
    this.#aloneSinceMs = members.length > 0 ? heardMs : undefined;
  }

  /** A peer's datagram has changed a session. That peer may stop before this node does. */
  received(nowMs: number): void {
    this.#receivedMs = nowMs;
  }

  /** Returns the members to wait for, or undefined if there is no need. */
  awaited(nowMs: number): Peer[] | undefined {
    const members = this.#members();
    if (members.some((peer) => this.#hasAll(peer, nowMs))) return undefined;
    if (members.length > 0) return members;
    const sinceMs = this.#aloneSinceMs ?? Number.POSITIVE_INFINITY;
    const hasChanges = Math.max(this.#savedMs, this.#receivedMs) > sinceMs;
    return hasChanges && nowMs < sinceMs + this.#parts.ownRetentionMs ? [] : undefined;
  }

  #members(): Peer[] {
    const { peers, discovery } = this.#parts;
    return [...peers.all()].filter((peer) => peer.phase === "ready" && discovery.isMember(peer));
  }

  #hasAll(peer: Peer, nowMs: number): boolean {
    const progress = progressOf(peer);
    const isSent = this.#parts.writer.saves === this.#saves;
    const holdsOwn = isSent && (this.#sequence === 0 || progress.holds(1, this.#sequence));
    // A confirmation alone is no proof, since a peer also confirms what it has given up repairing.
    if (mayKnowLess(peer) && !holdsOwn) return false;
    const hasOwn = holdsOwn || (isSent && progress.confirmed >= this.#sequence);
    return (hasOwn && peer.lastHeardMs >= this.#receivedMs) || isFollowing(peer, nowMs);
  }
}

/** Whether the peer hears this node, so that what it lacks is on its way. */
function isFollowing(peer: Peer, nowMs: number): boolean {
  const sinceMs = nowMs - limits.successorSilentMs;
  if (peer.state !== "up" || peer.lastHeardMs < sinceMs || isCutOff(peer)) return false;
  return !isLeftOut(peer) || progressOf(peer).inquiredMs >= sinceMs;
}
