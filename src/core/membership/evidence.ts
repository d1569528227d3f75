import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Address } from "../outbox.ts";
import type { Discovery } from "./discovery.ts";
import type { FormerMembers } from "./former-members.ts";
import { limits } from "./limits.ts";
import type { Peer } from "./peer.ts";
import type { PeerTable } from "./peer-table.ts";
import { missingOf, type Survivor, survivorOf } from "./survivors.ts";

export interface EvidenceOptions {
  /** How long a node waits at most for members that may exist. */
  readonly discoveryMs?: number;
  /** A node serves no sessions while fewer nodes are reachable, including itself. */
  readonly nodesMin?: number;
  /** With this many nodes, including itself, a node misses no member of its last run. Default: 0, unset. */
  readonly nodesExpected?: number;
  /** Whether other hosts can reach this node, so that it may have members which nothing names. */
  readonly isOnNetwork?: boolean;
}

/** The signs that there are members which this node has not met. */
export interface Doubts {
  /** Configured names that do not resolve. */
  readonly names: readonly string[];
  /** Addresses from the configuration or from peers, at which nobody has answered. */
  readonly addresses: readonly Address[];
  /** The names of members that still ran when this node stopped, so that its disk may be out of date. */
  readonly survivors: readonly string[];
}

/** What keeps a search going without a time limit. At least one of the lists is not empty. */
export interface Blockers {
  /** Configured names that do not resolve. */
  readonly names: readonly string[];
  /** Addresses that are listed as ready, and at which nobody answers. */
  readonly readyAddresses: readonly Address[];
}

/**
 * Decides whether a joining node knows enough about the cluster to become ready. Silence does not
 * prove that there are no sessions. A ready member settles the question, since it lists all others.
 * A joining member does not: two new pods may have found each other but none of the old ones.
 *
 * Without a ready member, a node waits while it or a peer suspects that there are more nodes. Peers
 * report only their own doubts, so the nodes of a first deploy cannot wait for each other in a
 * cycle. The wait has a time limit, because a listed node may never start.
 *
 * Silence cannot tell such a node from one that serves behind a firewall or with another key, but
 * an orchestrator can. The limit does not apply while it lists a silent address as ready.
 */
export class Evidence {
  readonly #peers: PeerTable;
  readonly #discovery: Discovery;
  readonly #former: FormerMembers;
  readonly #discoveryMs: number;
  readonly #nodesMin: number;
  readonly #isOnNetwork: boolean;
  /** Whether this node has the name, address and port of its last run. A clone has other ones. */
  #isInPlace = false;
  /** Whether the files that this node has started from say that no member was left running. */
  #wasAlone = false;
  #survivors: readonly Survivor[] = [];
  #lastRunEndMs = 0;
  #resumesAlone = false;
  #hasConcluded = false;
  #startedMs = 0;
  #tickedMs = 0;
  #heldUntilMs = Number.NEGATIVE_INFINITY;
  /** When to check again for the members that were still missing at the timeout. */
  #reviewMs = 0;
  #state: "searching" | "found" | "timed_out" = "searching";

  constructor(
    peers: PeerTable,
    discovery: Discovery,
    former: FormerMembers,
    options: EvidenceOptions,
  ) {
    this.#peers = peers;
    this.#discovery = discovery;
    this.#former = former;
    this.#discoveryMs = options.discoveryMs ?? limits.discoveryMsDefault;
    this.#nodesMin = options.nodesMin ?? 1;
    this.#isOnNetwork = options.isOnNetwork ?? false;
  }

  start(nowMs: number): void {
    this.#startedMs = nowMs;
  }

  /** Restores the result of `membersToRecall` from this node's previous run, which ended at `endMs`. */
  recall(survivors: readonly Survivor[], endMs: number): void {
    if (!this.#hasConcluded) this.#former.recallSurvivors(survivors, endMs);
    if (this.#state !== "searching") return;
    this.#survivors = survivors;
    this.#lastRunEndMs = endMs;
  }

  /** Whether members outlived this node's last run, and it has not caught up with them yet. */
  get isOutlived(): boolean {
    return !this.#hasConcluded && this.#survivors.length > 0;
  }

  /** Reports that the last run had this node's name, address and port, and whether it was alone. */
  startsInPlace(wasAlone: boolean): void {
    this.#isInPlace = true;
    this.#wasAlone ||= wasAlone;
  }

  /**
   * Reports that this node's last run was serving alone `agoMs` ago, and that its disk is complete.
   * If that was a moment ago, the node goes on as it would have without the stop or the crash: it
   * waits for no silent member, and merges with each one that turns up. In another place the disk
   * may be a copy whose original still runs, so the node first listens as long as a new one.
   */
  servedAlone(agoMs: number): void {
    this.#wasAlone = true;
    // The disk is told only at intervals, so a crash may have come that much later.
    this.#resumesAlone = agoMs >= 0 && agoMs < limits.aloneResumeMsMax + limits.aloneNoteMsMax;
  }

  /**
   * Whether this node has ended its search, and hears no member. Peers that fall silent together are
   * marked as down late, but the node serves without them long before. Silence counts only up to the
   * last tick, since a node that has left no longer listens.
   */
  get isAlone(): boolean {
    const isSilent = ({ lastHeardMs }: Peer) =>
      this.#tickedMs >= lastHeardMs + protocolLimits.downAfterMs;
    return this.#state !== "searching" && this.#peers.up().every(isSilent);
  }

  /** Whether this node's next start would wait for anybody, unless it resumes serving alone. */
  get expectsMembers(): boolean {
    return this.#discovery.seeds.areConfigured || this.membersToRecall().length > 0;
  }

  /** The members that would outlive this node if it stopped now. Those that are down are omitted. */
  membersToRecall(sawLeave = false): Survivor[] {
    const present = [...this.#peers.up()].filter(({ phase }) => phase !== "leaving");
    return [
      ...present.map((peer) => ({ ...survivorOf(peer), sawLeave })),
      ...(this.#state === "searching" ? this.#missing(present) : []),
    ];
  }

  #missing(present: Iterable<Peer> = this.#peers.up()): Survivor[] {
    const absent = missingOf(this.#survivors, present, this.#lastRunEndMs);
    return absent.filter((survivor) => !this.#former.isAccounted(survivor));
  }

  tick(nowMs: number): void {
    this.#tickedMs = nowMs;
    if (this.#lost().length > 0) this.#state = "searching";
    if (this.#state === "searching") {
      const up = [...this.#peers.up()];
      if (up.some((peer) => peer.phase === "ready" && peer.listRequest.isAnswered))
        this.#state = "found";
      if (this.blockers() !== undefined) this.#heldUntilMs = nowMs + limits.readySeedsGraceMs;
    } else if (this.#state === "timed_out" && nowMs >= this.#reviewMs) {
      this.#reviewMs = nowMs + limits.seedSearchMs;
      const isOld = nowMs >= this.#timeoutMs() + limits.peerForgetMs;
      if (isOld || this.doubts() === undefined) this.#state = "found";
    }
  }

  /**
   * Returns the signs that ready nodes may be out of reach, or undefined if there are none. A name of
   * ready nodes fails both if no node is ready and if DNS is down. The other names tell which it is.
   */
  blockers(): Blockers | undefined {
    const { readySeeds } = this.#discovery;
    if (this.#state !== "searching" || !readySeeds.areConfigured) return undefined;
    const { names = [], addresses = [] } = this.doubts() ?? {};
    const readyAddresses = addresses.filter((address) => readySeeds.listed.has(address));
    return names.length + readyAddresses.length > 0 ? { names, readyAddresses } : undefined;
  }

  /** The listed members that fell silent during the join. They matter if they may still be ready. */
  #lost(): Address[] {
    const { seeds, readySeeds } = this.#discovery;
    if (this.#hasConcluded || !readySeeds.areConfigured) return [];
    const addresses = this.#discovery.unreachable().map(({ address }) => address);
    return addresses.filter((address) => seeds.listed.has(address));
  }

  /** Returns the signs of unmet members, even after the timeout, or undefined if there are none. */
  doubts(): Doubts | undefined {
    if (this.#state === "found") return undefined;
    const discovery = this.#discovery;
    const names = discovery.seeds.unresolved;
    const unmet = discovery.unmet().map(({ member }) => member.address);
    const addresses = [...new Set([...discovery.unanswered(), ...unmet, ...this.#lost()])];
    const survivors = this.#missing().map(({ name }) => name);
    const isDoubtful = names.length + addresses.length + survivors.length > 0;
    return isDoubtful ? { names, addresses, survivors } : undefined;
  }

  /** Whether a joining node knows of members that it has not met. Its peers then wait too. */
  get isSearching(): boolean {
    return this.doubts() !== undefined || this.#former.missesSurvivor;
  }

  /** The names of joining peers that are still searching, and so make this node wait too. */
  searchingPeers(): string[] {
    if (this.#state !== "searching") return [];
    return [...this.#peers.up()].flatMap(({ name, listRequest }) =>
      listRequest.isSearching ? [name] : [],
    );
  }

  /** The time until which to wait for all members to know this node, and for it to know them. */
  introducedMs(patienceMs: number = limits.introductionMs): number {
    const unmet = this.#discovery.unmet().map(({ firstMs }) => firstMs);
    const { observer } = this.#peers;
    const open = [...this.#peers.up()].filter(
      (peer) => !peer.listRequest.isAnswered || !observer.isEnrolled(peer),
    );
    const sinceMs = Math.max(...unmet, ...open.map(({ upSinceMs }) => upSinceMs));
    return sinceMs + patienceMs;
  }

  /** The time from which this node may conclude that no ready member has sessions. */
  searchedMs(): number {
    if (!this.hasMinimum) return Number.POSITIVE_INFINITY;
    if (this.#resumesAlone) return this.#isInPlace ? this.#startedMs : this.#listenedMs();
    if (this.doubts() !== undefined || this.searchingPeers().length > 0) return this.#timeoutMs();
    return this.#listenedMs();
  }

  /** The time until which this node listens for members of which it has no sign. */
  #listenedMs(): number {
    const mayHaveUnknownMembers = this.#isOnNetwork && !(this.#isInPlace && this.#wasAlone);
    const mayBeFound = mayHaveUnknownMembers || this.#discovery.seeds.areConfigured;
    if (this.#state === "found" || !mayBeFound) return this.#startedMs;
    // A member that is stalled, or that the names no longer list, may be about to find this node.
    return Math.min(this.#timeoutMs(), this.#startedMs + limits.searchMsMin);
  }

  /** The node has become ready. `isInSync`: a ready member has given it everything. */
  conclude(isInSync: boolean): void {
    this.#hasConcluded = true;
    this.#former.conclude();
    this.#state = isInSync || this.doubts() === undefined ? "found" : "timed_out";
  }

  get hasMinimum(): boolean {
    return this.#nodesMin <= 1 || this.#discovery.reachableNodeCount >= this.#nodesMin;
  }

  #timeoutMs(): number {
    return Math.max(this.#startedMs + this.#discoveryMs, this.#heldUntilMs);
  }
}
