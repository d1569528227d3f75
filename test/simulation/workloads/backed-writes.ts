import type { BootId } from "../../../src/protocol/frames.ts";
import { findAttribute, type SessionState } from "../../../src/session/record.ts";
import { compareStamps, type Stamp } from "../../../src/session/stamp.ts";
import type { Excuse } from "../judges/excuses.ts";
import type { InReach, InReachShell } from "../judges/in-reach.ts";
import type { SimBacking } from "../world/sim-backing.ts";
import type { Life, SimNode } from "../world/sim-node.ts";

/** A write to a session whose id is used once, so that a logout includes all other writes. */
export interface Write {
  readonly id: string;
  /** The attributes that it has written. A logout has none. */
  readonly names: readonly string[];
  readonly stamp: Stamp;
  /** Later writes replace its attributes, but not the beginning of the session. */
  readonly isLogin: boolean;
  readonly writer: SimNode;
  readonly life: Life;
  readonly writtenMs: number;
  answeredMs: number;
  storedMs: number;
  /** The running processes that were seen to have it, until it is stored. */
  readonly holders: Set<BootId>;
  /** How many deltas each process had refused for a full backlog before this write. */
  readonly refusedBefore: ReadonlyMap<Life | undefined, number>;
  /** Why it may be lost. */
  excuse?: Excuse | undefined;
  /** The backing store has lost it, so it is safe only with a node that knows of that. */
  wasRolledBack: boolean;
}

/** The manual gives a node that is cut off from the writer this long to see a write that is saved. */
export const throughStoreMs = 10_000;

export function includes(
  state: SessionState | undefined,
  { names, stamp, isLogin }: Write,
): boolean {
  if (state === undefined || (isLogin && state.life.stamp.time === 0)) return false;
  if (state.life.stamp.time > 0 && !state.life.alive) return true;
  const has = (name: string) =>
    compareStamps(findAttribute(state, name)?.stamp ?? state.floor, stamp) >= 0;
  return names.length > 0 && names.every(has);
}

/** Follows each write into the backing store, and tells where the promises of the manual end. */
export class BackedWrites {
  readonly #shell: InReachShell & { readonly reach: InReach };
  readonly #backing: SimBacking;
  readonly #unstored = new Set<Write>();
  readonly #stored = new Set<Write>();

  constructor(shell: InReachShell & { readonly reach: InReach }, backing: SimBacking) {
    this.#shell = shell;
    this.#backing = backing;
    backing.onSaved = () => {
      for (const write of this.#unstored) {
        if (!includes(backing.memory.records.get(write.id), write)) continue;
        write.storedMs = shell.nowMs;
        this.#unstored.delete(write);
        this.#stored.add(write);
      }
    };
    backing.onLost = () => {
      for (const write of this.#stored) {
        if (includes(backing.memory.records.get(write.id), write)) continue;
        const never = Number.POSITIVE_INFINITY;
        Object.assign(write, { storedMs: never, excuse: "store-loss", wasRolledBack: true });
        write.holders.clear();
        this.#stored.delete(write);
        this.#unstored.add(write);
      }
    };
    backing.onAware = (life) => {
      for (const write of this.#unstored) {
        if (!write.wasRolledBack || !holds(life, write)) continue;
        write.holders.add(life.boot);
        write.excuse = undefined;
      }
    };
  }

  add(writer: SimNode, what: Pick<Write, "id" | "names" | "stamp" | "isLogin">): Write {
    const life = writer.life as Life;
    const never = Number.POSITIVE_INFINITY;
    const times = { writtenMs: this.#shell.nowMs, answeredMs: never, storedMs: never };
    const refusedBefore = new Map(this.#shell.nodes.map((node) => [node.life, refusedBy(node)]));
    const fate = { holders: new Set([life.boot]), refusedBefore, wasRolledBack: false };
    const write = { ...what, writer, life, ...times, ...fate };
    this.#unstored.add(write);
    return write;
  }

  /** Call it before a process ends. Returns the writes that it was the last to have. */
  ending(node: SimNode): Write[] {
    const ended = (node.life as Life).boot;
    const lost: Write[] = [];
    for (const write of this.#unstored) {
      for (const { life } of this.#shell.nodes) {
        if (life === undefined || (write.wasRolledBack && !this.#backing.isAware(life))) continue;
        if (holds(life, write)) write.holders.add(life.boot);
      }
      if (!write.holders.delete(ended) || write.holders.size > 0) continue;
      write.excuse ??= this.#excuseEnd(node, write);
      if (!this.#backing.spoiled.has(write.id)) lost.push(write);
    }
    return lost;
  }

  #excuseEnd(node: SimNode, write: Write): Excuse | undefined {
    const { nodes, nowMs, reach } = this.#shell;
    const { writer, writtenMs, refusedBefore } = write;
    if (write.answeredMs > nowMs) return "unknown-outcome";
    if (write.wasRolledBack) return "store-loss";
    const peers = nodes.filter((peer) => peer !== node && peer.running);
    if (peers.length === 0) return "unflushed";
    const awaited = peers.filter((peer) => reach.answers(peer, writer, writtenMs));
    if (awaited.length === 0) return "sole-holder";
    const wasFull = (peer: SimNode) => refusedBy(peer) > (refusedBefore.get(peer.life) ?? 0);
    return awaited.every(wasFull) ? "full-backlog" : undefined;
  }

  /** Why the backing store may lack the write for good. */
  excuseLoss({ id, excuse }: Write): Excuse | undefined {
    return this.#backing.spoiled.has(id) ? "store-loss" : excuse;
  }

  /** Why a read that began at `beganMs` may miss the write. */
  excuseMiss(reader: SimNode, write: Write, beganMs: number): Excuse | undefined {
    const { reach } = this.#shell;
    const { writer, storedMs } = write;
    const loss = this.excuseLoss(write);
    if (loss !== undefined) return loss;
    const sinceMs = Math.max(storedMs, this.#backing.troubledMs(reader));
    if (beganMs > sinceMs + throughStoreMs) return undefined;
    if (write.wasRolledBack) return "store-loss";
    if (reach.wereCut(writer, reader, beganMs)) return "cut-off-reader";
    if (writer.life === write.life && reach.answers(writer, reader, beganMs)) return undefined;
    const isAt = ({ life }: SimNode) => life !== undefined && holds(life, write);
    return reach.cannotGet(reader, { ...write, isAt }, beganMs) ? "absent-holders" : undefined;
  }
}

function refusedBy({ life }: SimNode): number {
  return life?.replica.counters.backing.deltasRefused ?? 0;
}

function holds({ replica }: Life, write: Write): boolean {
  const { store, backing } = replica;
  return (
    includes(store.peek(write.id), write) || includes(backing?.backlog.spilled(write.id), write)
  );
}
