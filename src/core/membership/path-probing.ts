import { backOffMs } from "../../base/back-off.ts";
import { announcement } from "../../protocol/features.ts";
import { Tag } from "../../protocol/frames.ts";
import { framesBytesOf, limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "./limits.ts";
import type { Peer } from "./peer.ts";
import type { Uses } from "./uses.ts";

/** Nearly every path passes the usual size, and every path should pass the smallest. */
const sizes = [
  protocolLimits.datagramBytesMin,
  protocolLimits.datagramBytesNarrow,
  protocolLimits.datagramBytesUsual,
  protocolLimits.datagramBytesMax,
];
/** The bytes of a probe beside its padding: a ping, and the fields of a chunk. */
const probeFixedBytes = protocolLimits.frameHeaderBytes + 8 + protocolLimits.frameHeaderBytes + 9;

type Parts = Uses<"peers" | "outbox" | "budget" | "prng" | "counters">;

/**
 * Measures the largest datagram that reaches each peer (the path MTU) without help from routers
 * (RFC 8899), since a path may silently drop datagrams that are too large. A probe is a padded
 * ping, answered like any other if it arrives. A peer that comes up gets only the smallest
 * datagrams until its first answer, one round trip later.
 *
 * A path is probed again when large datagrams seem to be lost. The size is reduced only after
 * several tries in which smaller probes were answered and larger ones were not, so random loss
 * hardly changes it. An idle cluster sends no probes, except to peers with a small path MTU, which
 * may grow.
 */
export class PathProbing {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Whether the ack answers a probe. */
  onAck(peer: Peer, nonce: number, nowMs: number): boolean {
    const { path } = peer;
    const bytes = path.probes.get(nonce);
    if (bytes === undefined) return false;
    path.probes.delete(nonce);
    path.answeredBytes = Math.max(path.answeredBytes, bytes);
    path.datagramBytes = Math.max(path.datagramBytes, bytes);
    const isRaised = path.tries === undefined;
    const { datagramBytesMax } = this.#parts.outbox;
    if (isRaised || bytes === datagramBytesMax) this.#settle(peer, nowMs);
    // A path that has widened to the usual size may pass even more.
    if (isRaised && bytes === protocolLimits.datagramBytesUsual && bytes < datagramBytesMax) {
      path.startProbing(nowMs);
    }
    return true;
  }

  tick(nowMs: number): void {
    for (const peer of this.#parts.peers.all()) {
      if (peer.state !== "up" || nowMs < peer.path.dueMs) continue;
      const { path } = peer;
      if (path.tries === undefined) this.#tryMore(peer, nowMs);
      else if (path.tries < limits.pathTriesMax || mayBeChance(peer, nowMs))
        this.#check(peer, path.tries, nowMs);
      else {
        const { datagramBytes } = path;
        this.#settle(peer, nowMs);
        if (path.datagramBytes >= datagramBytes) continue;
        // The MTU may have shrunk on this node's own link, and so on the paths to all peers.
        for (const other of this.#parts.peers.up()) other.path.startProbing(nowMs);
      }
    }
  }

  get dueMs(): number {
    let dueMs = Number.POSITIVE_INFINITY;
    for (const { state, path } of this.#parts.peers.all()) {
      if (state === "up") dueMs = Math.min(dueMs, path.dueMs);
    }
    return dueMs;
  }

  /**
   * Sends the largest probe at first, and one of the usual size if nothing is known yet. If the
   * largest is not answered, sends all sizes, to tell size from loss.
   */
  #check(peer: Peer, tries: number, nowMs: number): void {
    const { path } = peer;
    const firstMs = Math.max(limits.pathTryMs, this.#parts.peers.observer.patienceMs(peer, nowMs));
    const budgetMs = tries > 0 ? this.#parts.budget.spendSpare(sizes.length, nowMs) : nowMs;
    // The first tries have allowed for delay, so further ones only have to overcome loss.
    const isExtra = tries >= limits.pathTriesMax;
    path.dueMs = isExtra ? nowMs + firstMs : Math.max(nowMs + backOffMs(firstMs, tries), budgetMs);
    // They must not wait for the budget: if the path is narrow, large datagrams get lost meanwhile.
    if (budgetMs >= path.dueMs) path.extraUntilMs = nowMs;
    path.tries = tries + 1;
    if (tries === 0) {
      path.extraUntilMs = nowMs + limits.pathLossyCheckMs;
      this.#forget(peer);
    }
    for (const bytes of sizes) {
      const isFirst =
        bytes === this.#parts.outbox.datagramBytesMax ||
        (bytes === protocolLimits.datagramBytesUsual && !path.isKnown);
      if (tries > 0 || isFirst) this.#probe(peer, bytes);
    }
  }

  /** Probes whether a small path MTU has grown. Without an answer, the size stays. */
  #tryMore(peer: Peer, nowMs: number): void {
    const { path } = peer;
    path.raisePauseMs = backOffMs(path.raisePauseMs, 1, limits.pathRaiseMs);
    path.dueMs = nowMs + path.raisePauseMs;
    this.#forget(peer);
    for (const bytes of sizes) {
      const isMore = bytes > path.datagramBytes && bytes <= protocolLimits.datagramBytesUsual;
      if (isMore) this.#probe(peer, bytes);
    }
  }

  #forget({ path }: Peer): void {
    path.probes.clear();
    path.answeredBytes = 0;
  }

  #settle(peer: Peer, nowMs: number): void {
    const { path } = peer;
    path.checkedMs = nowMs;
    // A peer that answered no probe at all was away or overloaded, which says nothing about size.
    if (path.answeredBytes === 0) {
      path.tries = 0;
      path.dueMs = nowMs + limits.pathRestMs;
      return;
    }
    path.tries = undefined;
    path.isKnown = true;
    path.datagramBytes = path.answeredBytes;
    const isWide = path.datagramBytes >= protocolLimits.datagramBytesUsual;
    // The next probe comes soon, since a busy peer can look like one with a small path MTU.
    if (isWide) path.raisePauseMs = limits.pathRestMs;
    path.dueMs = isWide ? Number.POSITIVE_INFINITY : nowMs + path.raisePauseMs;
  }

  #probe(peer: Peer, datagramBytes: number): void {
    if (datagramBytes > this.#parts.outbox.datagramBytesMax) return;
    const nonce = this.#parts.prng.uint53();
    peer.path.probes.set(nonce, datagramBytes);
    this.#parts.counters.paths.probesSent += 1;
    const padding = announcement(framesBytesOf(datagramBytes) - probeFixedBytes);
    this.#parts.outbox.unicast(peer.address, [{ tag: Tag.ping, nonce }, padding]);
  }
}

/** Whether the check would lower the size, although it has lost small probes too and has time left. */
function mayBeChance({ path }: Peer, nowMs: number): boolean {
  const { answeredBytes, datagramBytes, probes, extraUntilMs } = path;
  const isLossy = probes.values().some((bytes) => bytes <= answeredBytes);
  return isLossy && answeredBytes < datagramBytes && nowMs < extraUntilMs;
}
