import type { Now } from "../../base/now.ts";
import type { DeltaCodec } from "../../protocol/delta-codec.ts";
import type { SessionDelta } from "../../session/record.ts";
import type { BackingReply, BackingStore, Load, Save, Scan } from "./backing-store.ts";

type Asked = Omit<Load, "ticket"> | Omit<Save, "ticket"> | Omit<Scan, "ticket">;

export interface Answer extends Omit<BackingReply, "ticket" | "block"> {
  readonly records: readonly SessionDelta[];
}

type Answered = (answer: Answer, now: Now) => void;

interface Pending {
  readonly answered: Answered;
  /** What the caller gets at `dueMs`: a failure, unless a reply was held back. */
  readonly answer: Answer;
  readonly dueMs: number;
}

const failure: Answer = { records: [], failed: "all" };

/**
 * Matches backing store requests with replies. Each request is answered exactly once.
 *
 * No record is passed on while a host that has woken from a suspension waits for its peers' time.
 * Adopting that time would shift the stamps of loaded records too, past later writes of peers.
 */
export class Requests {
  /** Whether the backing store is thought to answer. If not, requests fail at once. */
  isReachable = false;
  readonly #backingStore: BackingStore;
  readonly #codec: DeltaCodec;
  readonly #awaitsTime: () => boolean;
  /** The pending requests by ticket. */
  readonly #open = new Map<number, Pending>();
  #ticket = 0;

  constructor(backingStore: BackingStore, codec: DeltaCodec, awaitsTime: () => boolean) {
    this.#backingStore = backingStore;
    this.#codec = codec;
    this.#awaitsTime = awaitsTime;
  }

  /** The callback never runs synchronously. */
  send(request: Asked, timeoutMs: number, { monotonicMs }: Now, answered: Answered): void {
    const ticket = ++this.#ticket;
    const dueMs = monotonicMs + (this.isReachable ? timeoutMs : 0);
    this.#open.set(ticket, { answered, answer: failure, dueMs });
    if (this.isReachable) this.#backingStore.send({ ...request, ticket });
  }

  answered(reply: BackingReply, now: Now): void {
    const open = this.#open.get(reply.ticket);
    if (open === undefined) return;
    this.#open.delete(reply.ticket);
    const records = reply.block.length === 0 ? [] : this.#codec.decode(reply.block);
    const answer = records === undefined ? failure : { ...reply, records };
    if (this.#mustHold(answer))
      this.#open.set(reply.ticket, { ...open, answer, dueMs: now.monotonicMs });
    else open.answered(answer, now);
  }

  tick(now: Now): void {
    if (this.#open.size === 0) return;
    for (const [ticket, { answered, answer, dueMs }] of [...this.#open]) {
      if (this.#mustHold(answer) || (now.monotonicMs < dueMs && this.isReachable)) continue;
      this.#open.delete(ticket);
      answered(answer, now);
    }
  }

  get dueMs(): number {
    let dueMs = Number.POSITIVE_INFINITY;
    for (const open of this.#open.values()) {
      if (!this.#mustHold(open.answer)) dueMs = Math.min(dueMs, open.dueMs);
    }
    return dueMs;
  }

  #mustHold({ records }: Answer): boolean {
    return records.length > 0 && this.#awaitsTime();
  }
}

export function hasFailed({ failed }: Answer, id: string): boolean {
  return failed === "all" || failed.includes(id);
}
