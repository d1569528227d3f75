import type { CoreEvent } from "../../../src/core/outbox.ts";
import type { Life, SimNode } from "../world/sim-node.ts";
import type { Issued } from "./issued.ts";
import { expiryKey, isOver, type ModelSession } from "./model.ts";
import type { PeerWaits } from "./peer-waits.ts";
import type { Tally } from "./tally.ts";
import { checkDenied } from "./truth-watch.ts";
import { hold } from "./violation.ts";

export interface JoinShell {
  readonly nowMs: number;
  readonly issued: Issued;
  readonly tally: Tally;
  readonly waits: PeerWaits;
  readonly nodes: readonly SimNode[];
}

interface Owed {
  readonly donors: readonly (Life | undefined)[];
  readonly sessions: ReadonlyMap<string, ModelSession>;
}

/**
 * A node that says it is in sync has taken over a whole state: at the least, what every node that
 * could give it held already when it started.
 */
export class JoinWatch {
  readonly #shell: JoinShell;
  readonly #owed = new Map<SimNode, Owed>();

  constructor(shell: JoinShell) {
    this.#shell = shell;
  }

  onStart(node: SimNode): void {
    const donors = this.#donorsOf(node).map(({ life }) => life);
    this.#owed.set(node, { donors, sessions: this.#heldByAll(node) });
  }

  onEvent(node: SimNode, event: CoreEvent): void {
    if (event.event !== "ready") return;
    for (const { life } of this.#shell.nodes) {
      for (const [id] of life?.stores?.all() ?? []) checkDenied(this.#shell, node, id);
    }
    if (event.reason === "alone") checkAlone(node);
    if (event.reason === "in_sync") checkRanges(node);
    const owed = this.#owed.get(node);
    this.#owed.delete(node);
    if (event.reason !== "in_sync" || !node.correct || owed === undefined) return;
    // What died with a donor is not owed, and one that started meanwhile may have less.
    const donors = this.#donorsOf(node).map(({ life }) => life);
    const changed = donors.some((life, index) => life !== owed.donors[index]);
    if (changed || donors.length !== owed.donors.length) return;
    const { tally } = this.#shell;
    const { wallMs } = node.now;
    for (const [id, model] of owed.sessions) {
      // A later write may have ended the session meanwhile.
      const whole = this.#shell.issued.joinedWith(id, model);
      if (isOver(whole.forgetAtMs(node.retentionMs), wallMs, -2)) continue;
      if (isOver(model.forgetAtMs(node.retentionMs), wallMs, -2)) continue;
      if (this.#isAskedFor(node, id)) continue;
      const missing = this.#missing(node, id, model);
      const fact = () => `${node.label} lacks ${missing} of ${id} when it says it is in sync`;
      const excuse = this.#isGone(node, id) ? "evicted" : undefined;
      if (missing === undefined) tally.count("copies");
      else tally.failed("copies", excuse, "in-sync-is-complete", fact);
    }
  }

  /**
   * A donor that has evicted a session since gives what it knows: that there is one. This may stay
   * all that the joining node has, beside a part or an older state that the stream brought, if
   * whoever asks for it waits for a fetch instead of being told that there is none, or shown that
   * state. So may what it had no room for itself.
   */
  #isAskedFor(node: SimNode, id: string): boolean {
    const { life } = node;
    if (life === undefined || (life.service.check(id) ?? "behind") === "behind") return false;
    const isHeld = life.stores?.known(id) !== undefined;
    return (!isHeld && node.tiny) || this.#wasEvicted(node, id);
  }

  /** Whether a donor had no room for it any more, and has asked all others for it in vain. */
  #isGone(node: SimNode, id: string): boolean {
    const isForgotten = this.#donorsOf(node).every(
      ({ life }) =>
        life?.stores?.known(id) === undefined && life?.replica.store.needsFetch(id) === false,
    );
    return isForgotten && this.#wasEvicted(node, id);
  }

  /**
   * What the node lacks of what it is owed of a session; undefined: nothing. Once a donor that has
   * evicted the session since hears that it is destroyed, it has a tombstone and nothing else to
   * give: not how long the dead session would have lived, which no client can miss. The same holds
   * if the node has evicted it itself.
   */
  #missing(node: SimNode, id: string, model: ModelSession): string | undefined {
    const known = node.life?.stores?.known(id);
    if (known === undefined) return "all";
    const missing = [...model.cells].filter((cell) => known.clone().joinCells([cell]));
    const isEvictedHere = node.life?.stores?.evictedSince(id, 0) !== undefined;
    const isEndOwed = !known.dead || !(isEvictedHere || this.#wasEvicted(node, id));
    return missing.find(([key]) => isEndOwed || key !== expiryKey)?.[0];
  }

  /** Whether a donor has evicted it since the node started. */
  #wasEvicted(node: SimNode, id: string): boolean {
    const sinceMs = node.life?.startedMs ?? Number.POSITIVE_INFINITY;
    return this.#donorsOf(node).some(
      ({ life }) => life?.stores?.evictedSince(id, sinceMs) !== undefined,
    );
  }

  /** A stopping node without a successor stays ready, and so is a donor although it has no clients. */
  #donorsOf(joiner: SimNode): SimNode[] {
    const mayGive = (node: SimNode) => node.serving || node.life?.replica.phase === "ready";
    return this.#shell.nodes.filter((node) => node !== joiner && mayGive(node) && !node.foreign);
  }

  /** What all possible donors hold alike; nothing when one of them may hold less. */
  #heldByAll(joiner: SimNode): Map<string, ModelSession> {
    const held = new Map<string, ModelSession>();
    const donors = this.#donorsOf(joiner);
    if (!donors.every((node) => node.correct)) return held;
    const ready = donors.filter((node) => node.life?.replica.phase === "ready");
    // A donor that is joining itself may be ready, with less, when it is asked.
    const [first, ...others] = ready.length === donors.length ? ready : [];
    for (const [id, model] of first?.life?.stores?.all() ?? []) {
      const everywhere = others.every((node) => {
        const known = node.life?.stores?.known(id);
        return known !== undefined && model.missingFrom(known) === undefined;
      });
      if (everywhere) held.set(id, model.clone());
    }
    return held;
  }
}

/** Who starts alone knows of nobody with sessions, ready or not. */
function checkAlone({ label, life }: SimNode): void {
  for (const { name, state, count } of life?.replica.peers.all() ?? []) {
    const fact = () => `${label} starts alone and knows that ${name} has ${count} records`;
    hold(state !== "up" || count === 0, "alone-is-alone", fact);
  }
}

/**
 * Who says it is in sync was given every range, whatever donors died or refused meanwhile. Who had
 * a state of its own was given what differed.
 */
function checkRanges({ label, life }: SimNode): void {
  if (life !== undefined && life.replica.restoration.deltas > 0) return;
  const isWhole = life?.ranges === undefined || life.ranges.isWhole;
  hold(isWhole, "in-sync-has-all-ranges", () => `${label} was not given all of the trie`);
}
