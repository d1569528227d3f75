import type { Now } from "../../../src/base/now.ts";
import type { Lifetime, NamedValue, WriteOutcome } from "../../../src/core/commands/commands.ts";
import { inquiryOf } from "../../../src/core/latency/inquiry.ts";
import type { Replica } from "../../../src/core/replica.ts";
import { forgetAtMs } from "../../../src/core/store/expiry/lifetime.ts";
import type { StoredRecord } from "../../../src/core/store/stored-record.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { hashId } from "../../../src/session/fingerprint.ts";
import { clusterIdentity } from "../../../src/wire/keyring.ts";
import type { InReach } from "../judges/in-reach.ts";
import type { LogoutWatch } from "../judges/logout-watch.ts";
import { isOver, lifeKey } from "../judges/model.ts";
import type { PeerWaits } from "../judges/peer-waits.ts";
import { checkDenied } from "../judges/truth-watch.ts";
import { hold } from "../judges/violation.ts";
import type { WriteLedger } from "../judges/write-ledger.ts";
import type { Life, SimNode } from "../world/sim-node.ts";

/** A rotate may add a mark to the session, and its new id may be longer. */
const rotateGrowthBytesMax = 64;

export interface ClientShell {
  readonly nowMs: number;
  readonly ledger: WriteLedger;
  readonly logouts: LogoutWatch;
  readonly waits: PeerWaits;
  readonly reach: InReach;
  readonly nodes: readonly SimNode[];
}

type Expected = "as visible" | "unless visible" | "unless destroyed";

/** Nodes on which a session is visible, and how it was known of where it was asked for. */
interface Elsewhere {
  readonly holders: readonly (readonly [SimNode, Life, StoredRecord | undefined])[];
  readonly wasJoining: boolean;
  /** When the stub or the part that is known of it may be forgotten; 0: never, or there is none. */
  readonly endMs: number;
  /** Whether every other node holds it or at least knows of it. */
  readonly isKnown: boolean;
}

/**
 * Sends commands to nodes as a client does, and holds each answer against the model. As the local
 * socket does, it first has a session fetched of which the node cannot tell: one that it knows of
 * and does not hold, and while it is joining any that it does not hold.
 */
export class CheckedClient {
  readonly #shell: ClientShell;

  constructor(shell: ClientShell) {
    this.#shell = shell;
  }

  create(node: SimNode, id: string, written: readonly NamedValue[], lifetime: Lifetime): void {
    this.#write(node, id, "unless visible", (replica, now) =>
      replica.sessions.create(id, written, lifetime, now),
    );
  }

  set(node: SimNode, id: string, written: readonly NamedValue[], lifetime: Lifetime): void {
    this.#write(node, id, "unless destroyed", (replica, now) =>
      replica.sessions.set(id, written, lifetime, now),
    );
  }

  patch(node: SimNode, id: string, written: readonly NamedValue[], unset: readonly string[]): void {
    this.#write(node, id, "as visible", (replica, now) =>
      replica.sessions.patch(id, written, unset, now),
    );
  }

  touch(node: SimNode, id: string, idleMs: number | undefined): void {
    this.#write(node, id, "as visible", (replica, now) => replica.sessions.touch(id, idleMs, now));
  }

  destroy(node: SimNode, id: string): void {
    this.#write(node, id, "as visible", (replica, now) => {
      node.life?.stores?.noteEnd(id);
      this.#shell.logouts.ended(node, id, now.wallMs);
      return replica.sessions.destroy(id, now);
    });
  }

  rotate(node: SimNode, id: string, newId: string): void {
    this.#whenHere(node, id, () =>
      this.#whenHere(node, newId, () => {
        // What was fetched first may have had to go for the second.
        if (node.life?.replica.store.needsFetch(id) === false) this.#rotate(node, id, newId);
      }),
    );
  }

  get(node: SimNode, id: string): void {
    checkDenied(this.#shell, node, id);
    this.#whenHere(node, id, () => this.#get(node, id));
  }

  #rotate(node: SimNode, id: string, newId: string): void {
    const { life } = node;
    if (life?.stores === undefined) return;
    const now = node.now;
    const [old, target] = [id, newId].map((each) => life.stores?.visibility(each, now.wallMs));
    const { store } = life.replica;
    const bytes = (store.peek(id)?.bytes ?? 0) + rotateGrowthBytesMax;
    const { outcome, written } = life.stores.writing([id, newId], () =>
      life.replica.sessions.rotate(id, newId, now),
    );
    const name = () => `${node.label} moves ${id} to ${newId}`;
    const { applied, refusal } = outcome;
    if (applied) {
      hold(old?.may === true && target?.must === false, "rotate-moves-what-is-there", name);
      hold(life.replica.sessions.get(id, now) === undefined, "nothing-under-the-old-id", name);
      // A session that outgrows the node's whole memory is evicted, and its stub sends readers to peers.
      const isTooLarge = bytes > store.memory.bytesMax && store.needsFetch(newId);
      const isThere = life.replica.sessions.get(newId, now) !== undefined;
      hold(isThere || isTooLarge, "all-under-the-new-id", name);
    } else if (refusal === "exists") {
      hold(id === newId || target?.may === true, "rotate-moves-what-is-there", name);
    } else hold(old?.must === false, "rotate-moves-what-is-there", name);
    for (const delta of written) this.#shell.ledger.note(node, delta.id, delta, applied);
    if (!applied) return;
    this.#shell.ledger.noteMove(node, written);
    this.#shell.logouts.started(node, newId);
  }

  #get(node: SimNode, id: string): void {
    const { life } = node;
    if (life === undefined) return;
    const now = node.now;
    const view = life.replica.sessions.get(id, now);
    life.stores?.checkView(id, view, now.wallMs);
    if (view === undefined) this.#shell.ledger.checkHidden(node, id, now.wallMs);
  }

  /** At once, or when the session has been fetched; never if nobody could tell. */
  #whenHere(node: SimNode, id: string, act: () => void): void {
    if (node.life?.service.check(id) !== undefined) this.#fetch(node, id, act);
    else act();
  }

  #fetch(node: SimNode, id: string, act: () => void): void {
    const { life } = node;
    if (life === undefined) return;
    const now = node.now;
    life.stores?.checkEvicted(this.#shell.nowMs, now.wallMs);
    const elsewhere = this.#elsewhere(node, life, id);
    // A node that is behind reads from some peers, and answers as a node does that need not ask.
    const isAsked = life.service.check(id) !== "behind";
    life.service.resolve([id], "read", (failure) => {
      if (failure !== undefined || !node.serving) return;
      if (isAsked) this.#checkAbsent(node, id, elsewhere);
      act();
    });
  }

  #elsewhere(node: SimNode, life: Life, id: string): Elsewhere {
    const { nodes } = this.#shell;
    const holders = nodes.flatMap((other) => {
      const { wallMs } = other.now;
      const isVisible = other.life?.stores?.visibility(id, wallMs).must === true;
      if (other === node || other.life === undefined || !isVisible) return [];
      return [[other, other.life, other.life.replica.store.peek(id)] as const];
    });
    const hash = hashId(clusterIdentity("simulated").hashKey, id);
    const part = life.replica.store.peek(id);
    const endMs =
      part === undefined
        ? (life.replica.store.stubs.find(hash)?.endSlot ?? 0) * limits.expirySlotMs
        : forgetAtMs(part, 0);
    const wasJoining = life.replica.phase === "joining";
    return { holders, wasJoining, endMs, isKnown: this.#isKnown(node, id) };
  }

  /** To all others; not only by an earlier life, which is over by the clock of this node. */
  #isKnown(node: SimNode, id: string): boolean {
    const { wallMs } = node.now;
    const others = this.#shell.nodes.filter((other) => other !== node && !other.foreign);
    return others.every(({ life }) => {
      const store = life?.replica.store;
      const record = store?.peek(id);
      if (store === undefined || store.needsFetch(id)) return true;
      const endMs = record === undefined ? 1 : forgetAtMs(record, node.retentionMs);
      return endMs === 0 || !isOver(endMs, wallMs);
    });
  }

  /**
   * Of a session that a peer holds all the while nobody says that it does not exist. But a node
   * that is joining believes the first that is complete, which may not have heard of it, and may
   * find that it is to start alone.
   */
  #checkAbsent(node: SimNode, id: string, elsewhere: Elsewhere): void {
    const { holders, wasJoining, endMs, isKnown } = elsewhere;
    const { life } = node;
    const { wallMs } = node.now;
    if (life?.stores === undefined || life.stores.known(id)?.cells.has(lifeKey)) return;
    const joins = life.replica.phase === "joining" && isKnown && this.#isKnown(node, id);
    if (wasJoining && !joins) return;
    if (endMs > 0 && endMs <= wallMs) return;
    for (const [holder, before, record] of holders) {
      const isSeen = life.replica.peers.get(before.boot)?.state === "up";
      if (holder.life !== before || !isSeen) continue;
      const peer = life.replica.peers.get(before.boot);
      const isSilent = peer !== undefined && inquiryOf(peer).isSilent;
      if (isSilent && !this.#shell.reach.answers(holder, node, this.#shell.nowMs)) continue;
      if (before.replica.store.peek(id) !== record) continue;
      const { must } = before.stores?.visibility(id, wallMs + 2 * limits.expirySlotMs) ?? {};
      const fact = () => `${node.label} says that there is no ${id}, and ${holder.label} has it`;
      hold(must !== true, "no-session-only-if-nobody-has-it", fact);
    }
  }

  #write(
    node: SimNode,
    id: string,
    expected: Expected,
    command: (replica: Replica, now: Now) => WriteOutcome,
  ): void {
    this.#whenHere(node, id, () => this.#writeHere(node, id, expected, command));
  }

  #writeHere(
    node: SimNode,
    id: string,
    expected: Expected,
    command: (replica: Replica, now: Now) => WriteOutcome,
  ): void {
    const { life } = node;
    if (life === undefined) return;
    const now = node.now;
    if (life.stores === undefined) {
      command(life.replica, now);
      return;
    }
    const { wallMs } = now;
    const { may, must } = life.stores.visibility(id, wallMs);
    const known = life.stores.known(id);
    // An ended id is free again with the first sweep after the retention.
    const isFree =
      known && isOver(known.endMs(node.retentionMs), wallMs) && life.replica.store.hasExpired(id);
    const dead = known?.dead === true && !isFree;
    this.#shell.waits.forgetIfLost(id);
    const { outcome, written } = life.stores.writing([id], () => command(life.replica, now));
    const [delta] = written;
    const name = () => `${node.label} with ${id}`;
    const { applied } = outcome;
    if (expected === "as visible") {
      hold(!applied || may, "only-visible-sessions-change", name);
      hold(applied || !must, "visible-sessions-change", name);
    } else if (expected === "unless visible") {
      hold(applied ? !must : may, "create-only-where-none-is", name);
    } else {
      hold(applied === !dead, "set-does-not-revive", name);
    }
    const begins = expected === "unless visible" || !must;
    const lives = delta?.life?.alive !== true || (expected !== "as visible" && begins);
    hold(lives, "updates-do-not-write-life", name);
    this.#shell.ledger.note(node, id, delta, applied);
    if (delta?.life?.alive === true) this.#shell.logouts.started(node, id);
    if (delta !== undefined) this.#shell.waits.wrote(node, delta);
  }
}
