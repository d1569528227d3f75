import { deadlinesOf, isBefore } from "../../../src/core/store/expiry/lifetime.ts";
import { stampWallMs } from "../../../src/session/stamp.ts";
import { limits } from "../../support/limits.ts";
import type { Life, SimNode } from "../world/sim-node.ts";
import type { Excuse } from "./excuses.ts";
import type { InReach } from "./in-reach.ts";
import type { Issued } from "./issued.ts";
import { type Cell, later, lifeKey } from "./model.ts";
import type { Tally } from "./tally.ts";
import { correctNodes } from "./verdict.ts";

export interface LogoutShell {
  readonly nowMs: number;
  readonly reach: InReach;
  readonly tally: Tally;
  readonly issued: Issued;
  readonly nodes: readonly SimNode[];
}

/** One beginning of a session that a logout has ended. */
interface Start {
  readonly cell: Cell;
  /** Why it may be alive all the same. */
  excuse: Excuse | undefined;
  /** Whether the node stopped before this start arrived, and left the logout on its disk. */
  isStored?: boolean;
}

/** A client was told that a session is ended, each time that it had been started by then. */
interface Logout {
  readonly node: SimNode;
  /** The start of the node: what it was told dies with it, if it dies before it can tell others. */
  readonly life: Life | undefined;
  readonly starts: readonly Start[];
  readonly atMs: number;
  readonly wallMs: number;
}

/**
 * A logout counts wherever it is made: once the cluster has come to rest, no node shows a session
 * that had been started when a client was told of its end, whether the node that told it knew of
 * the session or not.
 */
export class LogoutWatch {
  readonly #shell: LogoutShell;
  readonly #logouts = new Map<string, readonly Logout[]>();

  constructor(shell: LogoutShell) {
    this.#shell = shell;
  }

  /** A client has just been told that the session is ended. */
  ended(node: SimNode, id: string, wallMs: number): void {
    if (node.foreign) return;
    const end = node.life?.stores?.known(id)?.cells.get(lifeKey);
    // Where the id was started on two nodes at once, the end of one is not that of a later other.
    const ended = [...this.#shell.issued.startsOf(id)].filter(
      ({ time }) => end === undefined || time <= end.time,
    );
    const ifFull: Excuse | undefined = end && "dropped-tombstone";
    const starts = ended.map((cell) => ({ cell, excuse: node.tiny ? ifFull : undefined }));
    const atMs = this.#shell.nowMs;
    const logouts = this.#logouts.get(id) ?? [];
    this.#logouts.set(id, [...logouts, { node, life: node.life, starts, atMs, wallMs }]);
  }

  /** Where a session is started anew under the id of one that was ended, the later stamp wins. */
  started(node: SimNode, id: string): void {
    const logouts = this.#logouts.get(id) ?? [];
    this.#logouts.set(
      id,
      logouts.filter((logout) => logout.node !== node),
    );
  }

  /** Call it before a process ends. Only a logout that no peer has can be lost with it. */
  onEnd(node: SimNode): void {
    for (const [id, logouts] of this.#logouts) {
      for (const logout of logouts) {
        for (const start of logout.starts)
          start.excuse ??= this.#excuseEnd(node, id, logout, start);
      }
    }
  }

  #excuseEnd(node: SimNode, id: string, logout: Logout, start: Start): Excuse | undefined {
    const { nodes, reach } = this.#shell;
    const { cell } = start;
    const hasEnded = ({ life }: SimNode) =>
      later(life?.stores?.known(id)?.cells.get(lifeKey) ?? cell, cell);
    if (start.isStored && node === logout.node && mayHaveDropped(node, node.life, id, cell))
      return "dropped-tombstone";
    const isLast =
      node.life === logout.life || (logout.node.life !== logout.life && hasEnded(node));
    if (!isLast || node.foreign) return undefined;
    const holders = nodes.filter((peer) => peer !== node && !peer.foreign && hasEnded(peer));
    if (holders.length > 0)
      return holders.every(({ tiny }) => tiny) ? "dropped-tombstone" : undefined;
    if (!hasEnded(node)) {
      const isYoung = stampWallMs(cell.time) > node.now.wallMs - limits.clockDriftMsMax;
      start.isStored = node.disk?.storesDestroys === true && !isYoung;
      return start.isStored ? undefined : "early-logout";
    }
    // The logouts of these clients do not wait for peers.
    return reach.excuseLoss(node, logout.atMs) ?? "unawaited-write";
  }

  check(): void {
    for (const [id, logouts] of this.#logouts) {
      for (const logout of logouts) this.#check(id, logout);
    }
  }

  #check(id: string, logout: Logout): void {
    const { node, starts, wallMs } = logout;
    const { nodes, tally } = this.#shell;
    for (const { label, life } of correctNodes(nodes)) {
      const held = life.stores?.known(id)?.cells.get(lifeKey);
      const start = starts.find(({ cell }) => cell.time === held?.time && cell.tag === held.tag);
      if (start === undefined) continue;
      // A record that had expired before the logout may stay for its keep mark.
      const record = life.replica.store.peek(id);
      if (record?.place === "expired" && !isBefore(wallMs, deadlinesOf(record))) continue;
      const fact = () => `${label} has ${id}, which was ended on ${node.label}`;
      tally.failed(
        "logouts",
        start.excuse ?? excuseDisk(logout, start) ?? excuseFull(id, logout, start),
        "a-logout-counts",
        fact,
      );
      return;
    }
    if (starts.length > 0) tally.count("logouts");
  }
}

function excuseDisk({ node, atMs }: Logout, { isStored }: Start): Excuse | undefined {
  return isStored && node.disk && node.disk.harmedMs >= atMs ? "early-logout" : undefined;
}

/** A full node may drop a tombstone, but has to write it for each logout that it remembers. */
function excuseFull(id: string, { node, life }: Logout, start: Start): Excuse | undefined {
  if (!node.tiny || life === undefined) return undefined;
  if (mayHaveDropped(node, start.isStored ? node.life : life, id, start.cell))
    return "dropped-tombstone";
  return life.replica.counters.store.earlyEndsDropped > 0 ? "early-logout" : undefined;
}

/** Whether this life of a full node has written a tombstone for the start, which it may drop. */
function mayHaveDropped(
  { tiny }: SimNode,
  life: Life | undefined,
  id: string,
  start: Cell,
): boolean {
  return Boolean(tiny) && (life?.stores?.ownEnds.get(id) ?? 0) > start.time;
}
