import type { Prng } from "../../../src/base/prng.ts";
import { ackOfAll } from "../../../src/core/consistency/write-barrier.ts";
import type { SessionDelta } from "../../../src/session/record.ts";
import type { Stamp } from "../../../src/session/stamp.ts";
import { limits } from "../../support/limits.ts";
import type { SimulationOptions } from "../options.ts";
import { between, prngFor } from "../world/chance.ts";
import type { SimNode } from "../world/sim-node.ts";
import type { Answered, InReach } from "./in-reach.ts";
import type { Issued } from "./issued.ts";
import { type Cell, cellsOf, expiryKey, isOver, type ModelSession } from "./model.ts";
import type { Tally } from "./tally.ts";
import { hold } from "./violation.ts";

export interface WaitsShell {
  readonly nowMs: number;
  readonly options: SimulationOptions;
  readonly nodes: readonly SimNode[];
  readonly issued: Issued;
  readonly reach: InReach;
  readonly tally: Tally;
  at(atMs: number, run: () => void): void;
}

interface Written {
  readonly id: string;
  readonly cells: readonly (readonly [string, Cell])[];
  readonly writer: SimNode;
  readonly atMs: number;
  /** What the writer held of the session then; undefined: it had no room for it. */
  readonly state: ModelSession | undefined;
}

/**
 * Clients that ask for more than the local sidecar: writes that wait until peers have them, and
 * reads on another node that must include a write. Whatever they are told is held against what the
 * nodes hold at that moment.
 */
export class PeerWaits {
  readonly #shell: WaitsShell;
  readonly #prng: Prng;
  readonly #misses: Prng;
  /** The last write to each session that was answered after it had waited for all. */
  readonly #answered = new Map<string, Answered>();

  constructor(shell: WaitsShell) {
    this.#shell = shell;
    this.#prng = prngFor(shell.options.seed, "waiting");
    this.#misses = prngFor(shell.options.seed, "misses");
  }

  /** A client wrote this a moment ago, in this turn. */
  wrote(writer: SimNode, delta: SessionDelta): void {
    const { workload } = this.#shell.options;
    const stamp = delta.life?.stamp ?? delta.floor ?? delta.expiry?.stamp;
    const write = stamp ?? delta.attributes[0]?.stamp;
    if (write === undefined || !this.#prng.chance(workload.waits)) return;
    const cells = cellsOf(delta);
    const state = writer.life?.stores?.known(delta.id)?.clone();
    const written = { id: delta.id, cells, writer, atMs: this.#shell.nowMs, state };
    const wait = this.#prng.below(3);
    if (wait === 0) this.#confirm(written);
    else if (wait === 1) this.#replicate(written);
    else this.#readElsewhere(written, write);
  }

  /**
   * Forgets an answered write that has died with its writer and all other holders. Call it before a
   * new write, which would make its node look like a holder that readers should have asked.
   */
  forgetIfLost(id: string): void {
    const write = this.#answered.get(id);
    if (write === undefined) return;
    const { life } = write.writer;
    if (life !== undefined && life.startedMs <= write.writtenMs) return;
    if (this.#shell.nodes.some((node) => node.running && write.isAt(node))) return;
    this.#answered.delete(id);
    this.#shell.tally.count("reads", "absent-holders");
  }

  /** A node that answers from its memory has the last write that has waited for all. */
  checkAnswered(reader: SimNode, id: string): void {
    const write = this.#answered.get(id);
    if (write === undefined || !reader.serving || reader.paused || !reader.correct) return;
    if (reader.life?.service.check(id) !== undefined) return;
    const { nowMs, reach, tally } = this.#shell;
    const fact = () =>
      `${reader.label} answers for ${id} at ${nowMs} ms without what ${write.writer.label} wrote at ${write.writtenMs} ms`;
    if (write.isAt(reader)) tally.count("reads");
    else
      tally.failed(
        "reads",
        reach.excuseMiss(reader, write, nowMs),
        "reads-include-answered-writes",
        fact,
      );
  }

  /** Clients read, again and again, what nobody ever wrote. */
  readUnknown(reader: SimNode): void {
    const { misses } = this.#shell.options.workload;
    if (!this.#misses.chance(misses)) return;
    const reads = 1 + this.#misses.below(30);
    for (let read = 0; read < reads; read++) this.#read(reader, `nobody-${this.#misses.below(9)}`);
    reader.wake();
  }

  #read(reader: SimNode, id: string): void {
    const { life } = reader;
    if (life === undefined) return;
    const { service, replica, fetches } = life;
    if (service.check(id) !== undefined) service.resolve([id], "read", () => {});
    else if (replica.phase === "joining") fetches?.claimedAbsent(id, this.#shell.nowMs);
  }

  #replicate(written: Written): void {
    const { writer, id, atMs } = written;
    const { life } = writer;
    life?.service.replicate(ackOfAll, (count) => {
      this.#checkHolders(written, count);
      // The promise needs room for all sessions on every node.
      if (!writer.serving || writer.foreign || this.#shell.options.node.tiny !== null) return;
      const isAt = (node: SimNode) => this.#holds(node, written);
      const isKnownTo = ({ life }: SimNode) => life?.replica.store.has(id) === true;
      const holders = this.#shell.reach.holdersOf(isAt);
      this.#answered.set(id, { writer, writtenMs: atMs, holders, isAt, isKnownTo });
      this.#shell.at(this.#shell.nowMs, () => {
        for (const node of this.#shell.nodes) this.checkAnswered(node, id);
      });
    });
  }

  #confirm(written: Written): void {
    const { writer } = written;
    const ack = {
      peers: 1 + this.#prng.below(Math.max(1, this.#shell.nodes.length - 1)),
      timeoutMs: Math.round(between(this.#prng, 20, 3_000)),
    };
    const waits = writer.life?.service.replicate(ack, (count) =>
      this.#checkHolders(written, count),
    );
    const isFull = () => writer.life?.replica.buffers.confirmations === limits.confirmationsMax;
    hold(waits === true || isFull(), "few-writes-wait", () => `${writer.label} takes no more`);
  }

  #checkHolders(written: Written, count: number): void {
    const { writer, id } = written;
    const holders = this.#shell.nodes.filter((node) => node !== writer && this.#has(node, written));
    const fact = () => `${count} are said to have ${id}, and ${holders.length} can`;
    hold(count <= holders.length, "confirmed-is-held", fact);
  }

  #readElsewhere(written: Written, write: Stamp): void {
    // A node of another cluster knows nobody, and nothing of this one's writes.
    const others = this.#shell.nodes.filter(
      (node) => node !== written.writer && node.serving && !node.foreign,
    );
    const reader = this.#prng.pick(others);
    reader?.life?.service.resolve([written.id], write, (failure) => {
      if (failure !== undefined || !reader.serving) return;
      const fact = () => `${reader.label} claims to include a write to ${written.id}`;
      const includes = this.#has(reader, written) || this.#isNowhere(reader, written);
      hold(includes, "read-includes-the-write", fact);
    });
  }

  /**
   * Its writer has evicted it, and so have all others whom the reader could ask: that there is none
   * includes the write.
   */
  #isNowhere({ life: readers }: SimNode, { id, writer, atMs }: Written): boolean {
    if (writer.life?.stores?.evictedSince(id, atMs) === undefined) return false;
    return this.#shell.nodes.every(({ life }) => {
      const isUp = life !== undefined && readers?.replica.peers.get(life.boot)?.state === "up";
      return life?.stores?.known(id) === undefined || !(isUp || life === readers);
    });
  }

  /** Whether the session's end has come by this node's clock, then or by what was written since. */
  #isOver(node: SimNode, { id, state: then }: Written): boolean {
    if (then === undefined) return false;
    const state = this.#shell.issued.current(id, then);
    // A later life hides from the join that this one has ended.
    if (this.#shell.issued.hasEnded(id, state)) return true;
    const { wallMs } = node.now;
    const states = [state, this.#shell.issued.joinedWith(id, state)];
    return states.some((each) => isOver(each.forgetAtMs(node.retentionMs), wallMs));
  }

  /** Whether the node holds the write, or has lost it by no fault of its own. */
  #has(node: SimNode, written: Written): boolean {
    const { life } = node;
    return life === undefined || life.startedMs > written.atMs || this.#holds(node, written);
  }

  #holds(node: SimNode, written: Written): boolean {
    const { id, cells, writer, atMs } = written;
    const { life } = node;
    // What a wrong clock stamped bears another stamp once the clock was set right.
    const hasMoved = Math.max(node.timeMovedMs, writer.timeMovedMs) >= atMs;
    if (life?.stores === undefined) return true;
    const states = [life.stores.known(id), life.stores.evictedSince(id, atMs)];
    const known = states.filter((state) => state !== undefined);
    if (known.length === 0) return this.#isOver(node, written);
    return known.some((state) => {
      // How long a dead session would have lived is nothing that a client can miss.
      const shown = state.dead ? cells.filter(([key]) => key !== expiryKey) : cells;
      if (hasMoved) return shown.every((cell) => this.#shell.issued.isIncluded(id, cell, state));
      return !state.clone().joinCells(shown);
    });
  }
}
