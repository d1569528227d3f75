import { limits } from "../../../src/protocol/limits.ts";
import type { Network } from "../world/network.ts";
import type { Life, SimNode } from "../world/sim-node.ts";
import type { Excuse } from "./excuses.ts";

export interface InReachShell {
  readonly nowMs: number;
  readonly nodes: readonly SimNode[];
  readonly network: Network;
}

/** A write that was answered after it had waited for all peers. */
export interface Answered {
  /** Whether the node has any record of the id. `isAt` also holds once that is evicted or over. */
  isKnownTo?(node: SimNode): boolean;
  readonly writer: SimNode;
  readonly writtenMs: number;
  /** The processes that had it when it was answered. */
  readonly holders: readonly Life[];
  /** Whether a node has this write, or a later one. */
  isAt(node: SimNode): boolean;
}

/** The time that the manual gives nodes to meet again after they were out of reach. */
const meetMs = 3_000;

/**
 * Tells by what has happened to datagrams and processes, and not by what nodes believe, where the
 * promises of config/manual/guarantees.md end.
 */
export class InReach {
  readonly #shell: InReachShell;

  constructor(shell: InReachShell) {
    this.#shell = shell;
  }

  /** Whether the two were out of reach at some time from `atMs` on. */
  wereCut(one: SimNode, other: SimNode, atMs: number): boolean {
    const { network } = this.#shell;
    const cutMs = Math.max(
      network.cutMs(one.index, other.index),
      network.cutMs(other.index, one.index),
    );
    return cutMs >= atMs - meetMs;
  }

  wasCutFromAny(node: SimNode, atMs: number): boolean {
    return this.#shell.nodes.some((other) => this.wereCut(node, other, atMs));
  }

  wasAnyCut(atMs: number): boolean {
    return this.#shell.nodes.some((node) => this.wasCutFromAny(node, atMs));
  }

  holdersOf(isAt: Answered["isAt"]): Life[] {
    return this.#shell.nodes.filter(isAt).flatMap(({ life }) => life ?? []);
  }

  /** Whether the node has ever stood still, restarted or had a bad link. */
  wasImpaired(node: SimNode): boolean {
    const { nodes, network } = this.#shell;
    const isBad = (other: SimNode) =>
      this.wereCut(node, other, 0) || network.lossy.has(network.linkOf(node.index, other.index));
    return node.inbox.troubledMs > 0 || node.hasRestarted || nodes.some(isBad);
  }

  /** Whether a ready peer could answer a node's questions all the time from `atMs` on. */
  answers(peer: SimNode, node: SimNode, atMs: number): boolean {
    const isSteady = peer.serving && !peer.foreign && peer.inbox.troubledMs < atMs - meetMs;
    const isKnownReady = readyMsOf(peer.life) < atMs - 2 * limits.heartbeatMs;
    return isSteady && isKnownReady && !this.wereCut(peer, node, atMs);
  }

  /** Why a write may be lost with this node, which is about to end and is the last to have it. */
  excuseLoss(node: SimNode, writtenMs: number): Excuse | undefined {
    const peers = this.#shell.nodes.filter((peer) => peer !== node && !peer.foreign);
    if (!peers.some(({ running }) => running)) return "all-stopped";
    return peers.some((peer) => this.answers(peer, node, writtenMs)) ? undefined : "sole-holder";
  }

  /** Why a read that began at `beganMs` may miss the write. */
  excuseMiss(reader: SimNode, write: Answered, beganMs: number): Excuse | undefined {
    if (this.wereCut(write.writer, reader, beganMs)) return "cut-off-reader";
    if (this.cannotGet(reader, write, beganMs)) return "absent-holders";
    return this.#hadStaleDonor(reader, write, beganMs) ? "stale-donor" : undefined;
  }

  /** Whether the writer has died, and the reader has joined beside a node that had missed the write. */
  #hadStaleDonor(
    reader: SimNode,
    { writer, writtenMs, holders }: Answered,
    beganMs: number,
  ): boolean {
    const joinedMs = readyMsOf(reader.life);
    const hasDied = writer.life === undefined || writer.life.startedMs > writtenMs;
    const isStale = (donor: SimNode) =>
      readyMsOf(donor.life) < joinedMs &&
      !holders.includes(donor.life as Life) &&
      this.wereCut(writer, donor, beganMs);
    return hasDied && joinedMs > writtenMs && this.#shell.nodes.some(isStale);
  }

  /** Whether the reader was away during the write, and nobody who has it could answer. */
  cannotGet(reader: SimNode, write: Omit<Answered, "holders">, beganMs: number): boolean {
    const { writer, writtenMs } = write;
    const wasAway =
      readyMsOf(reader.life) >= writtenMs ||
      reader.inbox.troubledMs >= writtenMs - meetMs ||
      writer.inbox.troubledMs >= writtenMs - meetMs ||
      this.wereCut(writer, reader, writtenMs);
    const gives = (peer: SimNode) =>
      this.answers(peer, reader, beganMs) && write.isAt(peer) && write.isKnownTo?.(peer) !== false;
    return wasAway && !this.#shell.nodes.some((peer) => peer !== reader && gives(peer));
  }
}

function readyMsOf(life: Life | undefined): number {
  return life?.readyMs ?? Number.POSITIVE_INFINITY;
}
