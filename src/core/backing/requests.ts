import type { Now } from "../../base/now.ts";
import type { DeltaCodec } from "../../protocol/delta-codec.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { SessionDelta } from "../../session/record.ts";
import type { Store } from "../store/store.ts";
import { packedBytesMax } from "../store/stored-record.ts";
import type { BackingReply, BackingStore, Load, Save, Scan } from "./backing-store.ts";
import { limits } from "./limits.ts";

type Asked = Omit<Load, "ticket"> | Omit<Save, "ticket"> | Omit<Scan, "ticket">;

export interface Answer extends Omit<BackingReply, "ticket" | "block"> {
  readonly records: readonly SessionDelta[];
}

type Answered = (answer: Answer, now: Now) => void;

interface Parts {
  readonly codec: DeltaCodec;
  readonly store: Store;
  readonly awaitsTime: () => boolean;
}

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
 *
 * All requests share one connection, on which a large session may take seconds. So while this node
 * holds such a session, or has just met one, every request gets a longer timeout.
 */
export class Requests {
  /** Whether the backing store is thought to answer. If not, requests fail at once. */
  isReachable = false;
  readonly #backingStore: BackingStore;
  readonly #codec: DeltaCodec;
  readonly #awaitsTime: () => boolean;
  readonly #largeIds: ReadonlySet<string>;
  #metLargeMs = Number.NEGATIVE_INFINITY;
  /** The pending requests by ticket. */
  readonly #open = new Map<number, Pending>();
  #ticket = 0;

  constructor(backingStore: BackingStore, { codec, awaitsTime, store }: Parts) {
    this.#backingStore = backingStore;
    this.#codec = codec;
    this.#awaitsTime = awaitsTime;
    this.#largeIds = store.memory.largeIds;
  }

  /** The callback never runs synchronously. */
  send(request: Asked, timeoutMs: number, { monotonicMs }: Now, answered: Answered): void {
    const ticket = ++this.#ticket;
    if (this.#largeIds.size > 0) this.#metLargeMs = monotonicMs;
    const expectsLarge = monotonicMs < this.#metLargeMs + limits.backingLargeRecentMs;
    const extraMs = expectsLarge ? limits.backingLargeExtraMs : 0;
    const dueMs = monotonicMs + (this.isReachable ? timeoutMs + extraMs : 0);
    this.#open.set(ticket, { answered, answer: failure, dueMs });
    if (this.isReachable) this.#backingStore.send({ ...request, ticket, extraMs });
  }

  answered(reply: BackingReply, now: Now): void {
    const open = this.#open.get(reply.ticket);
    const records = reply.block.length === 0 ? [] : this.#codec.decode(reply.block);
    // A late reply counts too, or a large session that is not in memory might never be read.
    if (hasLarge(reply, records ?? [])) this.#metLargeMs = now.monotonicMs;
    if (open === undefined) return;
    this.#open.delete(reply.ticket);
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

function hasLarge({ large = [], block }: BackingReply, records: readonly SessionDelta[]): boolean {
  const isLarge = (bytes: number) => bytes > protocolLimits.smallRecordBytesMax;
  if (large.length > 0) return true;
  return isLarge(block.length) && records.some((record) => isLarge(packedBytesMax(record)));
}
