import type { Prng } from "../../../src/base/prng.ts";
import { holdsMore } from "../../../src/core/peer-view.ts";
import { anyMayKnowMore } from "../../../src/core/reads/fetcher.ts";
import { limits } from "../../support/limits.ts";
import type { InReach, InReachShell } from "../judges/in-reach.ts";
import type { Tally } from "../judges/tally.ts";
import { hold } from "../judges/violation.ts";
import type { AppOptions, SimulationOptions } from "../options.ts";
import { between, exponential, oneOf, prngFor } from "../world/chance.ts";
import type { Faults } from "../world/faults.ts";
import { type Reply, Request } from "../world/request.ts";
import type { SimBacking } from "../world/sim-backing.ts";
import type { SimNode } from "../world/sim-node.ts";
import { ConditionalKeys } from "./conditional-keys.ts";
import { PlainKeys } from "./plain-keys.ts";
import { RacedKeys } from "./raced-keys.ts";
import { RenewedKeys } from "./renewed-keys.ts";
import { ReusedKeys } from "./reused-keys.ts";

export interface AppsShell extends InReachShell {
  readonly options: SimulationOptions;
  readonly faults: Faults;
  readonly reach: InReach;
  readonly tally: Tally;
  readonly backing: SimBacking | undefined;
  at(atMs: number, run: () => void): void;
}

/** The apps of a cluster without sticky sessions, which take it for one store. */
export class Apps {
  readonly reach: InReach;
  readonly tally: Tally;
  readonly #shell: AppsShell;
  readonly #options: AppOptions;
  readonly #prng: Prng;
  readonly #isOver: (atMs: number) => boolean;
  readonly #plain: PlainKeys;
  readonly #conditional: ConditionalKeys;
  readonly #renewed: RenewedKeys;
  readonly #open = new Set<Request>();
  operations = 0;
  /** Whether any session has been large. */
  hasLargeSessions = false;

  constructor(shell: AppsShell, options: AppOptions, isOver: (atMs: number) => boolean) {
    const { seed } = shell.options;
    this.#shell = shell;
    this.#options = options;
    this.#prng = prngFor(seed, "apps");
    this.#isOver = isOver;
    this.reach = shell.reach;
    this.tally = shell.tally;
    this.#plain = new PlainKeys(this, seed);
    this.#conditional = new ConditionalKeys(this, seed);
    this.#renewed = new RenewedKeys(this, seed);
    if (options.visitors > 0 && options.impairment === null) this.#renewed.addUser();
    for (let count = 0; count < options.visitors; count++) {
      this.#plain.addVisitor();
      this.#plain.addReader();
    }
    for (let count = 0; count < options.competitors; count++) this.#conditional.addApp();
    if (options.racers > 0) new ReusedKeys(this, seed).addApp();
    const raced = new RacedKeys(this, seed);
    for (let count = 0; count < options.racers; count++) {
      if (options.racesFromMs === undefined) raced.addApp();
      else shell.at(options.racesFromMs, () => raced.addApp());
    }
  }

  get nowMs(): number {
    return this.#shell.nowMs;
  }

  get nodes(): readonly SimNode[] {
    return this.#shell.nodes;
  }

  get faults(): Faults {
    return this.#shell.faults;
  }

  get rolledBackMs(): number {
    return this.#shell.backing?.rolledBackMs ?? Number.NEGATIVE_INFINITY;
  }

  get hasMajority(): boolean {
    return 2 * this.#options.nodesMin > this.nodes.length;
  }

  /** Call it before a process ends. */
  onEnd(node: SimNode): void {
    this.#renewed.onEnd(node);
  }

  /** Call it when the cluster has come to rest. */
  check(read = (node: SimNode, id: string) => node.life?.service.get(id)?.attributes[0]?.value) {
    for (const { node, sentMs } of this.#open) {
      hold(false, "requests-are-answered", () => `${node.label} keeps one of ${sentMs} ms`);
    }
    const serving = this.nodes.filter((node) => node.serving);
    if (serving[0] !== undefined) this.#conditional.check(serving[0], read);
    if (serving[0] !== undefined) this.#renewed.check(serving[0]);
    for (const node of serving) this.#plain.readAll(node);
  }

  after(delayMs: number, act: () => void): void {
    this.#shell.at(this.nowMs + delayMs, act);
  }

  afterThinking(act: () => void): void {
    const atMs = this.nowMs + exponential(this.#prng, this.#options.thinkMs);
    if (this.#isOver(atMs)) return;
    this.#shell.at(atMs, () => {
      if (!this.#isOver(atMs)) act();
    });
  }

  /** A balancer needs a moment to notice that a node stands still. */
  anyNode(): SimNode | undefined {
    const takesPaused = this.#prng.chance(0.1);
    return this.#prng.pick(
      this.nodes.filter((node) => node.serving && (takesPaused || !node.paused)),
    );
  }

  /** `onReply` is called outside the node's turn, as a socket would. */
  request(
    node: SimNode | undefined,
    onReply: (reply: Reply, request: Request) => void,
  ): Request | undefined {
    if (node === undefined) return undefined;
    this.operations += 1;
    const request: Request = new Request(this.#shell, node, (reply) => {
      this.#open.delete(request);
      this.#shell.at(this.nowMs, () => onReply(reply, request));
    });
    this.#open.add(request);
    return request;
  }

  /** A number as a value of the run's size. */
  padded(number: number): string {
    return String(number).padEnd(this.#prng.below(this.#options.valueBytes));
  }

  /** Like `padded`, but some values are large. Half of those resemble the one before. */
  sessionValue(version: number): string {
    const { largeShare } = this.#options;
    if (largeShare === undefined || !this.#prng.chance(largeShare)) return this.padded(version);
    this.hasLargeSessions = true;
    const bytes = between(this.#prng, limits.smallRecordBytesMax, limits.sessionBytesMax - 100);
    return String(version).padEnd(bytes, oneOf(this.#prng, [" ", "\t"]));
  }

  /** Whether a request of this time may wait, as the manual allows for 5 s after a large session was sent. */
  isBehindLarge(sentMs: number): boolean {
    return sentMs < this.#shell.network.largeSentMs + limits.largeBlockLagMs;
  }

  /** Like `isBehindLarge`, but a node that has stood still reads the fragments only when it wakes. */
  hasSeenLarge({ inbox }: SimNode, atMs: number): boolean {
    const hasJustWoken = atMs < inbox.wokenMs + limits.largeBlockLagMs;
    return (hasJustWoken && this.isBehindLarge(inbox.asleepMs)) || this.isBehindLarge(atMs);
  }

  /** Whether a node may have read a large session from its peers since this time. */
  hasReadLarge(sinceMs: number): boolean {
    return this.hasLargeSessions && this.#shell.network.longTransferMs >= sinceMs;
  }

  /**
   * Whether the node lacks the id, while a silent peer may hold more (`absent-holders`). That needs a
   * recent join or long pause of the node, or a large session that has not arrived.
   */
  hasLostHolder(
    { node, life, sentMs, fullerPeers }: Request,
    id: string,
    holds: (peer: SimNode) => boolean,
  ): boolean {
    const { nodes, reach, hasLargeSessions } = this;
    const { peers, store } = life.replica;
    const backMs = Math.max(life.readyMs, node.inbox.wokenMs);
    const mayLack = hasLargeSessions || sentMs <= backMs + limits.cautionMs;
    if (!mayLack || store.knows(id)) return false;
    const answering = nodes.filter((peer) => peer !== node && reach.answers(peer, node, sentMs));
    if (answering.some(holds)) return false;
    const boots = answering.map((peer) => peer.life?.boot);
    // The silent peer may have been replaced by its restart just before the answer.
    const fuller = [...fullerPeers, ...[...peers.up()].filter(holdsMore)];
    return fuller.some(({ boot }) => !boots.includes(boot));
  }

  /** Whether the node was ready, ran, and had enough nodes in reach all through the request. */
  mustServe(request: Request, counts = (_peer: SimNode) => true): boolean {
    const { node, life, sentMs } = request;
    const { reach, nodes } = this;
    if (life.readyMs > sentMs || node.inbox.troubledMs >= sentMs) return false;
    if (request.hasMetLimit()) return false;
    // The requests of a node that its peers find slow may fail.
    if (life.patientMs >= sentMs && reach.wasImpaired(node)) return false;
    // So may a command whose key, or whose lease, waits for a backing store.
    const { backing } = this.#shell;
    if (backing && nodes.some((one) => backing.troubledMs(one) >= sentMs - 1_000)) return false;
    // A lossy node may be slow, and so may the locks that it holds. `SlowNode` judges the others.
    if (this.#shell.network.lossy.size > 0) return false;
    const peers = nodes.filter((peer) => peer !== node && reach.answers(peer, node, sentMs));
    if (peers.length === 0 && anyMayKnowMore(life.replica.peers)) return false;
    return !reach.wasAnyCut(sentMs) && peers.filter(counts).length + 1 >= this.#options.nodesMin;
  }
}
