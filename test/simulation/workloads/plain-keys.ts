import type { Prng } from "../../../src/base/prng.ts";
import { progressOf } from "../../../src/core/stream/peer-progress.ts";
import { hasLife } from "../../../src/session/record.ts";
import { limits } from "../../support/limits.ts";
import type { Excuse } from "../judges/excuses.ts";
import type { Answered } from "../judges/in-reach.ts";
import { hold } from "../judges/violation.ts";
import { integer, prngFor } from "../world/chance.ts";
import type { Request } from "../world/request.ts";
import type { Life, SimNode } from "../world/sim-node.ts";
import type { Apps } from "./apps.ts";

/** A session whose versions count from 1. The version after `lastVersion` is its logout. */
interface Visit {
  readonly id: string;
  readonly lastVersion: number;
  answered?: Answered & { readonly version: number };
  /** Whether the logout was written, answered or not. */
  isEnded?: boolean;
  /** How many tombstones each holder of the last write had dropped when that was answered. */
  dropped?: ReadonlyMap<Life, number>;
}

/** What the manual allows a dead or slow peer to cost. */
const delayMsMax = 200;
/** What it allows on a node that is the slow one, and after a large session was sent. */
const slowDelayMsMax = 10_000;
/** Differences of times are rounded. */
const roundingMs = 1e-6;

/**
 * Visitors whose requests follow one another on any node, and readers beside them. No read may miss
 * a write that was answered before it began.
 */
export class PlainKeys {
  readonly #apps: Apps;
  readonly #prng: Prng;
  readonly #visits: Visit[] = [];
  /** The last write on each node that has waited for a peer in vain. */
  readonly #delayed = new WeakMap<Life, { writtenMs: number; answeredMs: number }>();
  /** For each node, the peers that have delayed a write when they were new. */
  readonly #newcomers = new WeakMap<Life, Life[]>();

  constructor(apps: Apps, seed: number) {
    this.#apps = apps;
    this.#prng = prngFor(seed, "plain keys");
  }

  addVisitor(): void {
    const visit = { id: `visit-${this.#visits.length}`, lastVersion: integer(this.#prng, 1, 12) };
    this.#visits.push(visit);
    this.#apps.afterThinking(() => this.#write(visit, 1));
  }

  /** Reads sessions that were written lately, so that requests also wait at nodes that stand still. */
  addReader(): void {
    this.#apps.afterThinking(() => {
      const visit = this.#prng.pick(this.#visits.slice(-20));
      if (visit !== undefined) this.#read(visit, this.#apps.anyNode());
      this.addReader();
    });
  }

  readAll(node: SimNode): void {
    for (const visit of this.#visits) this.#read(visit, node);
  }

  #write(visit: Visit, version: number): void {
    const apps = this.#apps;
    let writtenMs: number | undefined;
    const request = apps.request(apps.anyNode(), (reply, sent) => {
      if (reply === "refused") this.#checkRefusal(sent, visit);
      // Nobody knows what became of it, so the session has no certain version any more.
      if (reply !== "done" || writtenMs === undefined) return this.addVisitor();
      const isAt = (node: SimNode) => heldVersion(node, visit) >= version;
      const holders = apps.reach.holdersOf(isAt);
      visit.answered = { writer: sent.node, writtenMs, holders, version, isAt };
      visit.dropped = new Map(holders.map((life) => [life, tombstonesDroppedBy(life)]));
      this.#checkDelay(sent, writtenMs);
      this.#read(visit, apps.anyNode());
      if (version > visit.lastVersion) this.addVisitor();
      else apps.afterThinking(() => this.#write(visit, version + 1));
    });
    if (request === undefined) this.addVisitor();
    request?.plain(visit.id, () => {
      if (!this.#checkRead(visit, visit.answered, request)) return;
      writtenMs = apps.nowMs;
      visit.isEnded = version > visit.lastVersion;
      request.put(visit.id, version > visit.lastVersion ? undefined : apps.sessionValue(version));
    });
  }

  #read(visit: Visit, node: SimNode | undefined): void {
    const { answered } = visit;
    const request = this.#apps.request(node, (reply, sent) => {
      if (reply === "refused") this.#checkRefusal(sent, visit);
    });
    request?.plain(visit.id, () => this.#checkRead(visit, answered, request));
  }

  /** Returns whether the read includes the write. */
  #checkRead(visit: Visit, write: Visit["answered"], request: Request): boolean {
    if (write === undefined) return true;
    const { node, sentMs } = request;
    const value = request.get(visit.id);
    // The logout may be under way, and a node need not have a tombstone to show that.
    const isOut = visit.isEnded === true && value === undefined;
    const isRight =
      isOut || (write.version <= visit.lastVersion && heldVersion(node, visit) >= write.version);
    const fact = () =>
      `${node.label} shows ${value?.trim()} of ${visit.id} at ${this.#apps.nowMs} ms, asked at ${sentMs} ms; ` +
      `${write.writer.label} wrote ${write.version} at ${write.writtenMs} ms`;
    const { reach, tally } = this.#apps;
    if (isRight) tally.count("reads");
    else
      tally.failed(
        "reads",
        reach.excuseMiss(node, write, sentMs) ?? this.#excuseUndoneLogout(visit, write),
        "reads-include-answered-writes",
        fact,
      );
    return isRight;
  }

  /** A large copy may be in flight for longer than nodes with little room keep the tombstone. */
  #excuseUndoneLogout(visit: Visit, write: NonNullable<Visit["answered"]>): Excuse | undefined {
    const { nodes, hasLargeSessions } = this.#apps;
    if (!hasLargeSessions || write.version <= visit.lastVersion) return undefined;
    const hasDropped = (life: Life) => tombstonesDroppedBy(life) > (visit.dropped?.get(life) ?? 0);
    const running = write.holders.filter((life) => nodes.some((node) => node.life === life));
    const isDropped = running.length > 0 && running.every(hasDropped) && !nodes.some(write.isAt);
    return isDropped ? "dropped-tombstone" : undefined;
  }

  #checkRefusal(request: Request, visit: Visit): void {
    const fact = () => `${request.node.label} refuses a request of ${request.sentMs} ms`;
    const mayFail =
      !this.#apps.mustServe(request) ||
      this.#awaitsSilentPeer(request, visit) ||
      this.#apps.hasLostHolder(request, visit.id, (peer) => heldVersion(peer, visit) > 0);
    hold(mayFail, "no-request-fails", fact);
  }

  /** Whether the node has a part of the session, and only a silent peer could have the rest. */
  #awaitsSilentPeer({ node, life, sentMs }: Request, visit: Visit): boolean {
    const { nodes, reach } = this.#apps;
    const peers = nodes.filter((peer) => peer !== node);
    const answering = peers.filter((peer) => reach.answers(peer, node, sentMs));
    const isHeld = answering.some((peer) => heldVersion(peer, visit) > 0);
    return life.replica.store.needsFetch(visit.id) && !isHeld && answering.length < peers.length;
  }

  /** Whether a peer in reach was left out while the repair of a loss waited for the retry budget. */
  #wasRepairPutOff(node: SimNode, { replica }: Life, writtenMs: number): boolean {
    const { nodes, reach } = this.#apps;
    return nodes.some((other) => {
      const peer = other.life && replica.peers.get(other.life.boot);
      if (!peer || !reach.answers(other, node, writtenMs)) return false;
      const { timedOutMs, budgetMs } = progressOf(peer);
      const sinceMs = node.now.monotonicMs - (this.#apps.nowMs - writtenMs);
      return timedOutMs >= sinceMs && budgetMs > sinceMs;
    });
  }

  #checkDelay({ node, life }: Request, writtenMs: number): void {
    const { nowMs, faults, reach } = this.#apps;
    const delayMs = nowMs - writtenMs;
    if (delayMs < delayMsMax - roundingMs || node.inbox.troubledMs >= writtenMs) return;
    const fact = () => `${node.label} answers a write of ${writtenMs} ms after ${delayMs} ms`;
    const isSlow = life.patientMs > writtenMs - slowDelayMsMax && reach.wasImpaired(node);
    // A write is answered after the earlier ones, which may still have had the longer timeout.
    const isBehindLarge = this.#apps.hasSeenLarge(node, writtenMs - limits.slowBarrierMsMax);
    const mostMs = isSlow || isBehindLarge ? slowDelayMsMax : delayMsMax;
    // No link of the simulator needs longer than `slowDelayMsMax` for the node's own large sessions.
    const { largeUnsentMs = 0 } = life;
    const sentMs = Math.min(Math.max(writtenMs, largeUnsentMs), writtenMs + slowDelayMsMax);
    hold(nowMs - sentMs <= mostMs + roundingMs, "writes-wait-briefly", fact);
    if (isSlow || isBehindLarge || this.#wasRepairPutOff(node, life, writtenMs)) return;
    const before = this.#delayed.get(life);
    if (before !== undefined && writtenMs < before.answeredMs) return;
    this.#delayed.set(life, { writtenMs, answeredMs: nowMs });
    const sinceMs = before?.writtenMs ?? 0;
    if (faults.changedMs >= sinceMs) return;
    // Each peer may delay a write once, so also one that has joined since.
    const met = this.#newcomers.get(life) ?? [life];
    const lives = this.#apps.nodes.flatMap((each) => each.life ?? []);
    const newcomer = lives.find((each) => each.readyMs >= sinceMs && !met.includes(each));
    hold(newcomer !== undefined, "peers-delay-writes-once", fact);
    this.#newcomers.set(life, [...met, newcomer as Life]);
  }
}

function heldVersion({ life, now }: SimNode, { id, lastVersion }: Visit): number {
  const record = life?.replica.store.peek(id);
  if (record === undefined || !hasLife(record)) return 0;
  if (!record.life.alive) return lastVersion + 1;
  return Number(life?.replica.sessions.get(id, now)?.attributes[0]?.value ?? 0);
}

function tombstonesDroppedBy({ replica }: Life): number {
  return replica.counters.store.tombstonesDropped;
}
