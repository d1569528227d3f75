import { deadlinesOf, isBefore } from "../../../src/core/store/expiry/lifetime.ts";
import type { Life, SimNode } from "../world/sim-node.ts";
import type { Issued } from "./issued.ts";
import { type Cell, lifeKey } from "./model.ts";
import { correctNodes } from "./verdict.ts";
import { hold } from "./violation.ts";

export interface LogoutShell {
  readonly issued: Issued;
  readonly nodes: readonly SimNode[];
}

/** A client was told that a session is ended, each time that it had been started by then. */
interface Logout {
  readonly node: SimNode;
  /** The start of the node: what it was told dies with it, if it dies before it can tell others. */
  readonly life: Life | undefined;
  readonly starts: ReadonlySet<string>;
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
    // A node without room may get a stub only, which names no id, and end nothing for that.
    if (node.foreign || node.tiny) return;
    const end = node.life?.stores?.known(id)?.cells.get(lifeKey);
    // Where the id was started on two nodes at once, the end of one is not that of a later other.
    const ended = [...this.#shell.issued.startsOf(id)].filter(
      ({ time }) => end === undefined || time <= end.time,
    );
    const starts = new Set(ended.map(nameOf));
    const logouts = this.#logouts.get(id) ?? [];
    this.#logouts.set(id, [...logouts, { node, life: node.life, starts, wallMs }]);
  }

  /** Where a session is started anew under the id of one that was ended, the later stamp wins. */
  started(node: SimNode, id: string): void {
    const logouts = this.#logouts.get(id) ?? [];
    this.#logouts.set(
      id,
      logouts.filter((logout) => logout.node !== node),
    );
  }

  check(): void {
    for (const { label, life } of correctNodes(this.#shell.nodes)) {
      for (const [id, model] of life.stores?.all() ?? []) {
        const start = model.cells.get(lifeKey);
        if (start === undefined || !model.alive) continue;
        // A record that had expired before the logout may stay for its keep mark.
        const record = life.replica.store.peek(id);
        const hadExpired = (wallMs: number) =>
          record?.place === "expired" && !isBefore(wallMs, deadlinesOf(record));
        const logout = (this.#logouts.get(id) ?? []).find(
          ({ node, life: then, starts, wallMs }) =>
            node.life === then && starts.has(nameOf(start)) && !hadExpired(wallMs),
        );
        const fact = () => `${label} has ${id}, which was ended on ${logout?.node.label}`;
        hold(logout === undefined, "a-logout-counts", fact);
      }
    }
  }
}

function nameOf({ time, tag }: Cell): string {
  return `${time}:${tag}`;
}
