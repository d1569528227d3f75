import { isBoolean, isCount, objectWith, oneOf, optional, type Shaped } from "../../base/shapes.ts";
import { Topic } from "../../core/messages/questions.ts";
import type { SessionService } from "../../local/service.ts";
import type { BootId } from "../../protocol/frames.ts";
import { stampWallMs } from "../../session/stamp.ts";
import { answerPeers } from "../stats/peer-questions.ts";
import { limits } from "./limits.ts";
import { LocalLogout, type LogoutParts, type Place, type WalkState } from "./local-logout.ts";

/** Tells all nodes the cutoff, and one of them that it is its turn. All write their disks at once. */
export interface Order {
  readonly cutoff: number;
  readonly walker?: BootId | undefined;
  readonly place?: Place | undefined;
}

const isWalkState = oneOf<WalkState>(["due", "walking", "done", "failed"]);

export type NodeState = Shaped<typeof isNodeState>;
export const isNodeState = objectWith({
  sessions: isCount,
  otherKeys: isCount,
  memory: isWalkState,
  store: isWalkState,
  disk: isWalkState,
  isLate: optional(isBoolean),
  steps: isCount,
  hasStore: isBoolean,
  /** Whether it has evicted records that no tombstone has ended. */
  hasEvicted: isBoolean,
});

const idle = {
  sessions: 0,
  otherKeys: 0,
  memory: "due",
  store: "due",
  disk: "due",
  isLate: undefined,
  steps: 0,
} as const;

/**
 * Follows the orders of a `logout --all`. From the cutoff on, a record is ended before any command uses
 * it. Otherwise a session could escape the walk by getting a new id, and the walk would take back what
 * apps have written since the cutoff.
 *
 * That has to hold on all nodes at once, so the cutoff is announced before its time. A session that gets
 * a new id earlier still begins before the cutoff. No request waits for any of this.
 */
export class Participant {
  readonly #parts: LogoutParts;
  /** Its cutoff is announced, and has yet to come. */
  #next: LocalLogout | undefined;
  #logout: LocalLogout | undefined;
  #silence: NodeJS.Timeout | undefined;

  constructor(parts: LogoutParts) {
    this.#parts = parts;
    answerPeers(parts.driver, Topic.logoutAll, (question) => {
      const { next, cutoff, walker, place } = Object(question);
      if (Number.isSafeInteger(next)) this.expect(next);
      if (!Number.isSafeInteger(cutoff)) return undefined;
      const known = place === "store" || place === "disk" ? place : "memory";
      return this.follow({ cutoff, walker, place: known });
    });
  }

  /**
   * Every command passes `check` or `resolve` before it uses a record. A command of Redis may then still
   * wait for the pages of its key, so its lookup is guarded too.
   */
  guard(service: SessionService): SessionService {
    const { keys } = service;
    return {
      ...service,
      check: (id, need) => {
        this.#end(id);
        return service.check(id, need);
      },
      resolve: (ids, need, done) =>
        service.resolve(ids, need, (failure) => {
          for (const id of ids) this.#end(id);
          done(failure);
        }),
      keys: {
        ...keys,
        lookUp: (id, isUse, mayBeStale) => {
          if (isUse) this.#end(id);
          return keys.lookUp(id, isUse, mayBeStale);
        },
      },
    };
  }

  /** Takes note of a coming cutoff. It takes effect at its time, even if its sender has died by then. */
  expect(cutoff: number): void {
    if (cutoff <= ((this.#next ?? this.#logout)?.cutoff ?? 0)) return;
    const leadMs = stampWallMs(cutoff) - this.#parts.driver.now().wallMs;
    // The sender has another time, so its orders will be refused.
    if (leadMs > 2 * Math.max(...limits.logoutAllLeadsMs)) return;
    this.#beginNext();
    const next = new LocalLogout(cutoff, this.#parts);
    this.#next = next;
    setTimeout(() => this.#next === next && this.#beginNext(), Math.max(0, leadMs)).unref();
  }

  follow({ cutoff, walker, place = "memory" }: Order): NodeState {
    const { replica } = this.#parts.driver;
    const hasStore = replica.backing !== undefined;
    const hasEvicted = !hasStore && replica.store.isIncomplete;
    const logout = this.#logoutFor(cutoff);
    if (logout === undefined) return { ...idle, hasStore, hasEvicted };
    this.#awaitOrder(logout);
    // A joining node still gets records from its disk and its peers.
    const mayWalk = replica.state !== "joining" && (hasStore || place !== "store");
    if (mayWalk && (walker === replica.boot || place === "disk")) void logout.walk(place);
    const { ended, walks, steps, isLate } = logout;
    return { ...ended, ...walks, steps, isLate, hasStore, hasEvicted };
  }

  #end(id: string): void {
    // A peer's stamp may move the clock past the cutoff before the timer does.
    if (this.#next !== undefined && this.#parts.driver.replica.clockTime >= this.#next.cutoff)
      this.#beginNext();
    this.#logout?.end(id);
  }

  /** A later cutoff covers an earlier one. Returns undefined while this node has another time. */
  #logoutFor(cutoff: number): LocalLogout | undefined {
    const isCovered = () => cutoff <= (this.#logout?.cutoff ?? 0);
    if (!isCovered()) this.#beginNext();
    if (!isCovered()) this.#begin(new LocalLogout(cutoff, this.#parts));
    return isCovered() ? this.#logout : undefined;
  }

  #beginNext(): void {
    const next = this.#next;
    this.#next = undefined;
    if (next !== undefined) this.#begin(next);
  }

  #begin(logout: LocalLogout): void {
    if (!logout.begin()) return;
    this.#logout = logout;
    this.#awaitOrder(logout);
  }

  #awaitOrder(logout: LocalLogout): void {
    clearTimeout(this.#silence);
    this.#silence = setTimeout(() => void this.#finish(logout), limits.logoutAllSilenceMs).unref();
  }

  /** The orders have stopped. If their sender has died, this node's turn has never come. */
  async #finish(logout: LocalLogout): Promise<void> {
    const silence = this.#silence;
    await logout.walk("memory");
    if (this.#silence !== silence) return;
    if (Object.values(logout.walks).includes("walking")) silence?.refresh();
    else this.#logout = undefined;
  }
}
