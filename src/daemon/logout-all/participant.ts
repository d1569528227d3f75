import { parseJson } from "../../base/parse-json.ts";
import { Topic } from "../../core/messages/questions.ts";
import type { SessionService } from "../../local/service.ts";
import type { BootId } from "../../protocol/frames.ts";
import { limits } from "../limits.ts";
import {
  type Ended,
  LocalLogout,
  type LogoutParts,
  type Place,
  type WalkState,
} from "./local-logout.ts";

/** Tells all nodes the cutoff, and one of them that it is its turn to walk. */
export interface Order {
  readonly cutoff: number;
  readonly walker?: BootId | undefined;
  readonly place?: Place | undefined;
}

export interface NodeState extends Ended, Record<Place, WalkState> {
  readonly steps: number;
  readonly hasStore: boolean;
  /** Whether it has evicted records that no tombstone has ended. */
  readonly hasEvicted: boolean;
}

const idle = { sessions: 0, otherKeys: 0, memory: "due", store: "due", steps: 0 } as const;

/**
 * Follows the orders of a `logout --all`. From the first order on, a record is ended before any
 * command uses it. Otherwise a session could escape the walk by getting a new id, and the walk would
 * take back what apps have written since the cutoff.
 */
export class Participant {
  readonly #parts: LogoutParts;
  #logout: LocalLogout | undefined;
  #silence: NodeJS.Timeout | undefined;

  constructor(parts: LogoutParts) {
    this.#parts = parts;
    parts.driver.replica.messages.questions.answerWith(Topic.logoutAll, (question) => {
      const { cutoff, walker, place } = Object(parseJson(Buffer.from(question).toString()));
      if (!Number.isSafeInteger(cutoff)) return new Uint8Array(0);
      const state = this.follow({ cutoff, walker, place: place === "store" ? place : "memory" });
      return Buffer.from(JSON.stringify(state));
    });
  }

  /** Every command passes `check` or `resolve` before it uses a record. */
  guard(service: SessionService): SessionService {
    return {
      ...service,
      check: (id, need) => {
        this.#logout?.end(id);
        return service.check(id, need);
      },
      resolve: (ids, need, done) =>
        service.resolve(ids, need, (failure) => {
          if (this.#logout !== undefined) for (const id of ids) this.#logout.end(id);
          done(failure);
        }),
    };
  }

  follow({ cutoff, walker, place = "memory" }: Order): NodeState {
    const { replica } = this.#parts.driver;
    const hasStore = replica.backing !== undefined;
    const hasEvicted = !hasStore && replica.store.isIncomplete;
    const logout = this.#logoutFor(cutoff);
    if (logout === undefined) return { ...idle, hasStore, hasEvicted };
    clearTimeout(this.#silence);
    this.#silence = setTimeout(() => void this.#finish(logout), limits.logoutAllSilenceMs).unref();
    // A joining node still gets records from its disk and its peers.
    const mayWalk = replica.state !== "joining" && (hasStore || place === "memory");
    if (walker === replica.boot && mayWalk) void logout.walk(place);
    return { ...logout.ended, ...logout.walks, steps: logout.steps, hasStore, hasEvicted };
  }

  /** A later cutoff covers an earlier one. Returns undefined while this node has another time. */
  #logoutFor(cutoff: number): LocalLogout | undefined {
    const { driver } = this.#parts;
    if (cutoff <= (this.#logout?.cutoff ?? 0)) return this.#logout;
    if (!driver.replica.sessions.adoptCutoff(cutoff, driver.now())) return undefined;
    this.#logout = new LocalLogout(cutoff, this.#parts);
    return this.#logout;
  }

  /** The orders have stopped. If their sender has died, this node's turn has never come. */
  async #finish(logout: LocalLogout): Promise<void> {
    await logout.walk("memory");
    if (this.#logout !== logout) return;
    if (Object.values(logout.walks).includes("walking")) this.#silence?.refresh();
    else this.#logout = undefined;
  }
}
