import type { Prng } from "../../base/prng.ts";
import { Tag } from "../../protocol/frames.ts";
import type { Peer } from "../membership/peer.ts";
import type { Outbox } from "../outbox.ts";
import { limits } from "./limits.ts";

/**
 * What a node has of a session: the record, dead or alive; the knowledge that there is one, without
 * room for it; nothing.
 */
export type Holding = "held" | "evicted" | "absent";

/** One question to all peers. */
export interface Question {
  readonly nonce: number;
  readonly id: string;
  readonly answers: Map<Peer, Holding>;
}

/**
 * Asks all peers what they have of a session, because an operator wants to know. No command of an
 * app waits for it. It asks with the frames of fetches, so that nodes of all versions answer; what
 * they send of the session is merged like anything else.
 */
export class Census {
  readonly #prng: Prng;
  readonly #outbox: Outbox;
  readonly #questions = new Map<number, Question>();

  constructor(prng: Prng, outbox: Outbox) {
    this.#prng = prng;
    this.#outbox = outbox;
  }

  /** Undefined: too many questions are open. */
  open(id: string): Question | undefined {
    if (this.#questions.size >= limits.censusesMax) return undefined;
    const question = { nonce: this.#prng.uint32(), id, answers: new Map<Peer, Holding>() };
    this.#questions.set(question.nonce, question);
    return question;
  }

  /** Asks those who have not answered yet. Returns whether there are any. */
  ask({ nonce, id, answers }: Question, up: Iterable<Peer>): boolean {
    const open = [...up].filter((peer) => !answers.has(peer));
    for (const { address } of open) this.#outbox.unicast(address, [{ tag: Tag.fetch, nonce, id }]);
    return open.length > 0;
  }

  close({ nonce }: Question): void {
    this.#questions.delete(nonce);
  }

  /** False: nothing that is still asked has this nonce. */
  onAnswer(peer: Peer, nonce: number, holding: Holding): boolean {
    const question = this.#questions.get(nonce);
    question?.answers.set(peer, holding);
    return question !== undefined;
  }
}
