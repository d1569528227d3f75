import type { BootId } from "../../protocol/frames.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { limits } from "./limits.ts";

const bytesOf = (text: string) => Uint8Array.from(text, (letter) => letter.charCodeAt(0));

export const questionChannel = bytesOf("\0question");

/** The first byte of a question says what it is about. */
export const Topic = {
  subscribers: 1,
  preload: 3,
  warnings: 4,
  owner: 5,
  writers: 6,
  causes: 7,
  endings: 8,
  logoutAll: 9,
} as const;
export type Topic = (typeof Topic)[keyof typeof Topic];
const answerKind = 2;
/** The head has the kind, the question's number, and the asking node's boot id in hex. */
const headBytes = 29;
const bootAt = 5;

interface Open {
  readonly awaited: Set<Peer>;
  readonly answers: Uint8Array[];
  /** The sender of each answer. */
  readonly from: Peer[];
  readonly untilMs: number;
  readonly done: (answers: readonly Uint8Array[], from: readonly Peer[]) => void;
  readonly mayAnswer: (peer: Peer) => boolean;
}

type Answerer = (question: Uint8Array, asker: Peer) => Uint8Array;

interface Parts extends Uses<"boot" | "peers"> {
  /** Sends a message on `questionChannel`. `followsWrites`: peers get this node's writes first. */
  send(text: Uint8Array, followsWrites: boolean, nowMs: number): void;
}

/** Asks all peers for information that only they have, such as the number of their subscribers. */
export class Questions {
  readonly #parts: Parts;
  readonly #open = new Map<number, Open>();
  #last = 0;
  readonly #answerers = new Map<number, Answerer>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  answerWith(topic: Topic, answer: Answerer): void {
    this.#answerers.set(topic, answer);
  }

  /**
   * Calls `done`, at once or in a tick, when each peer has answered, is down, has timed out, or is
   * given up by `mayAnswer`.
   */
  ask(
    topic: Topic,
    question: Uint8Array,
    nowMs: number,
    done: Open["done"],
    mayAnswer: Open["mayAnswer"] = () => true,
  ): void {
    const { boot, peers } = this.#parts;
    const awaited = new Set(peers.up());
    if (awaited.size === 0) done([], []);
    else {
      this.#last = (this.#last + 1) >>> 0;
      const untilMs = nowMs + limits.questionMsMax;
      this.#open.set(this.#last, { awaited, answers: [], from: [], untilMs, done, mayAnswer });
      this.#parts.send(textOf(topic, this.#last, boot, question), followsWrites(topic), nowMs);
    }
  }

  receive(peer: Peer, text: Uint8Array, nowMs: number): void {
    if (text.length < headBytes) return;
    const number = new DataView(text.buffer, text.byteOffset).getUint32(1);
    const content = text.subarray(headBytes);
    const asker = String.fromCharCode(...text.subarray(bootAt, headBytes));
    if (text[0] !== answerKind) {
      const topic = text[0] ?? 0;
      const answer = this.#answerers.get(topic)?.(content, peer) ?? new Uint8Array(0);
      this.#parts.send(textOf(answerKind, number, peer.boot, answer), followsWrites(topic), nowMs);
    } else if (asker === this.#parts.boot) {
      const open = this.#open.get(number);
      if (!open?.awaited.delete(peer)) return;
      open.answers.push(content);
      open.from.push(peer);
    }
  }

  get dueMs(): number {
    return this.#open.values().next().value?.untilMs ?? Number.POSITIVE_INFINITY;
  }

  tick(nowMs: number): void {
    for (const [number, { awaited, answers, from, untilMs, done, mayAnswer }] of this.#open) {
      const isAwaited = (peer: Peer) => peer.state === "up" && mayAnswer(peer);
      if (nowMs < untilMs && [...awaited].some(isAwaited)) continue;
      this.#open.delete(number);
      done(answers, from);
    }
  }
}

/** Every start asks for the writers. That must not count as a write, nor make a node wait for its peers. */
function followsWrites(topic: number): boolean {
  return topic !== Topic.writers;
}

function textOf(kind: number, number: number, asker: BootId, content: Uint8Array): Uint8Array {
  const text = new Uint8Array(headBytes + content.length);
  text[0] = kind;
  new DataView(text.buffer).setUint32(1, number);
  text.set(bytesOf(asker), bootAt);
  text.set(content, headBytes);
  return text;
}
