import type { Peer } from "../../../src/core/membership/peer.ts";
import type { CoreEvent } from "../../../src/core/outbox.ts";
import { stampWallMs, tagOf } from "../../../src/session/stamp.ts";
import { limits } from "../../support/limits.ts";
import type { SimulationOptions } from "../options.ts";
import { CheckedClient, type ClientShell } from "../workloads/checked-client.ts";
import type { Network } from "../world/network.ts";
import { handoverMs, type Life, type SimNode } from "../world/sim-node.ts";
import type { Issued } from "./issued.ts";
import { type Cell, expiryKey, isOver, type ModelSession } from "./model.ts";
import type { Tally } from "./tally.ts";
import { hold } from "./violation.ts";

export interface LeaveShell extends ClientShell {
  readonly options: SimulationOptions;
  readonly network: Network;
  readonly tally: Tally;
  readonly issued: Issued;
  at(atMs: number, run: () => void): void;
}

/** Of more loss a round, too, may not be done with within the second that a leaving node waits. */
const lossMax = 0.1;
type Running = SimNode & { readonly life: Life };

/**
 * A node that is told to leave does so in time, and what it acknowledged stays: each peer that it
 * was well connected with has all that was written on it meanwhile. Clients write to the last, so
 * there is always something that only the leaving node has.
 */
export class LeaveWatch {
  readonly #shell: LeaveShell;
  readonly #client: CheckedClient;
  /** Since when one start of a node has another as a peer that is up. */
  readonly #upSinceMs = new Map<string, number>();
  /** Those that had to go, or found nobody, and said so. */
  readonly #withoutSuccessor = new WeakSet<Life>();
  #leaves = 0;

  constructor(shell: LeaveShell) {
    this.#shell = shell;
    this.#client = new CheckedClient(shell);
  }

  onEvent({ life }: SimNode, event: CoreEvent): void {
    if (life === undefined) return;
    if (event.event === "sessions_left_behind") this.#withoutSuccessor.add(life);
    if (!("peer" in event)) return;
    const pair = `${life.boot} ${event.peer.boot}`;
    if (event.event === "peer_up" || event.event === "peer_restarted") {
      this.#upSinceMs.set(pair, this.#shell.nowMs);
    } else if (event.event === "peer_down" || event.event === "peer_left") {
      this.#upSinceMs.delete(pair);
    }
  }

  /** It is about to be told. */
  onLeave(node: SimNode): void {
    const { life } = node;
    this.#leaves += 1;
    const lifetime = { idleMs: undefined, absoluteMs: undefined };
    const written = [{ name: "last", value: "words" }];
    this.#client.create(node, `last-words-${this.#leaves}`, written, lifetime);
    // A process that is stopped meanwhile goes on when it runs again.
    const toldMs = this.#shell.nowMs;
    const patienceMs =
      handoverMs + limits.leaveFlushMsMax + limits.leaveMsMax + limits.leaveHelloMs;
    this.#shell.at(toldMs + patienceMs, () => {
      const stays = node.life === life && node.inbox.troubledMs < toldMs;
      hold(!stays, "leaving-ends", () => `${node.label} is still there after ${patienceMs} ms`);
    });
  }

  /** It has said good-bye, and still has its memory. */
  onLeft(node: SimNode): void {
    if (!isRunning(node)) return;
    // What is on its disk comes back with it.
    const isKept = node.disk?.isKeeping === true;
    if (this.#withoutSuccessor.has(node.life)) this.#shell.tally.count("handovers", "all-stopped");
    else if (!isKept) this.#checkHandedOver(node);
    if (!this.#isPunctual(node)) return;
    for (const other of this.#shell.nodes) {
      if (other === node || !isRunning(other) || !this.#isAttentive(node, other)) continue;
      this.#checkSuccessor(node, other);
    }
  }

  /** Each session that it has shown for a while somebody else has, who stays. */
  #checkHandedOver(leaver: Running): void {
    const { nodes, issued, tally } = this.#shell;
    const { wallMs } = leaver.now;
    const others = nodes.filter((node) => node !== leaver && isRunning(node) && !node.foreign);
    const stay = others.filter(({ life }) => life?.replica.phase !== "leaving");
    // Who has died a moment ago nobody can know of yet.
    const peers = [...leaver.life.replica.peers.up()];
    const living = new Set(others.map(({ life }) => life?.boot));
    const heardMs = leaver.now.monotonicMs - limits.successorSilentMs;
    const hasJustDied = ({ boot, phase, lastHeardMs }: Peer) =>
      phase === "ready" && !living.has(boot) && lastHeardMs >= heardMs;
    const isAlone = peers.some(hasJustDied) || !peers.some(({ boot }) => living.has(boot));
    tally.count("handovers", isAlone ? "sole-holder" : undefined);
    if (isAlone) return;
    for (const [id, model] of leaver.life.stores?.all() ?? []) {
      const whole = issued.joinedWith(id, model);
      const isNew = [...model.cells.values()].some(
        ({ time }) => stampWallMs(time) > wallMs - limits.underWayMs,
      );
      if (model.dead || whole.dead || isNew || this.#isNearlyOver(leaver, id, model)) continue;
      const isKept = stay.some(
        ({ life }) => life?.stores?.known(id) || life?.replica.store.needsFetch(id),
      );
      const fact = () => `${leaver.label} goes, and nobody who stays has ${id}`;
      hold(isKept, "who-knows-last-hands-over", fact);
    }
  }

  /** Whether all that it wrote left at once, and was repeated as soon as somebody asked. */
  #isPunctual(node: Running): boolean {
    const { network, node: faults } = this.#shell.options;
    const { loss, sharedLoss, corrupt, burst } = network;
    if (burst !== null || loss + sharedLoss + corrupt > lossMax) return false;
    if (faults.buffers !== null || faults.laggard === node.index) return false;
    const { replica } = node.life;
    if (replica.pending || replica.counters.naks.repairsDeferred > 0) return false;
    return this.#isPlain(node);
  }

  /** Whether it has taken in, or been repeated, whatever came from the leaving node. */
  #isAttentive(leaver: Running, node: Running): boolean {
    if (!node.serving || this.#shell.options.node.laggard === node.index) return false;
    if (node.life.replica.counters.stream.reassembliesDropped > 0) return false;
    return node.agreesWith(leaver) && this.#isPlain(node);
  }

  #isPlain(node: Running): boolean {
    return node.correct && !node.tiny;
  }

  #checkSuccessor(leaver: Running, successor: Running): void {
    const sinceMs = this.#connectedSinceMs(leaver, successor);
    if (sinceMs === undefined) return;
    const { wallMs } = leaver.now;
    // Stamps run ahead of the clock by as much as peers accept.
    const sinceWallMs = wallMs - this.#shell.nowMs + sinceMs + limits.clockDriftMsMax;
    const tag = tagOf(leaver.life.boot);
    for (const [id, model] of leaver.life.stores?.all() ?? []) {
      const own = [...model.cells].filter(
        ([, cell]) => cell.tag === tag && stampWallMs(cell.time) > sinceWallMs,
      );
      if (own.length === 0 || this.#isNearlyOver(successor, id, model)) continue;
      const fact = () =>
        `${successor.label} lacks what ${leaver.label} wrote to ${id} before it left`;
      hold(this.#has(successor, id, own), "what-a-leaving-node-accepted-stays", fact);
    }
  }

  /** Undefined: they are not. Only then what is in the way of a link when something passes it. */
  #connectedSinceMs(one: Running, two: Running): number | undefined {
    const { network } = this.#shell;
    const oneUpMs = this.#upSinceMs.get(`${one.life.boot} ${two.life.boot}`);
    const twoUpMs = this.#upSinceMs.get(`${two.life.boot} ${one.life.boot}`) ?? oneUpMs;
    if (oneUpMs === undefined || twoUpMs === undefined) return undefined;
    return Math.max(
      oneUpMs,
      twoUpMs,
      one.inbox.troubledMs,
      two.inbox.troubledMs,
      // Before, one may have refused what the other wrote.
      one.timeMovedMs,
      two.timeMovedMs,
      network.troubledMs(one.index, two.index),
      network.troubledMs(two.index, one.index),
    );
  }

  #isNearlyOver(node: Running, id: string, model: ModelSession): boolean {
    const { wallMs } = node.now;
    const states = [model, this.#shell.issued.joinedWith(id, model)];
    return states.some((state) => isOver(state.forgetAtMs(node.retentionMs), wallMs, -2));
  }

  #has(node: Running, id: string, cells: readonly (readonly [string, Cell])[]): boolean {
    const known = node.life.stores?.known(id);
    if (known === undefined) return false;
    // How long a dead session would have lived is nothing that a client can miss.
    const shown = known.dead ? cells.filter(([key]) => key !== expiryKey) : cells;
    return !known.clone().joinCells(shown);
  }
}

function isRunning(node: SimNode): node is Running {
  return node.life?.stores !== undefined;
}
