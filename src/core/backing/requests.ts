import type { Now } from "../../base/now.ts";
import type { DeltaCodec } from "../../protocol/delta-codec.ts";
import type { SessionDelta } from "../../session/record.ts";
import type {
  BackingReply,
  BackingRequest,
  BackingStore,
  Load,
  Save,
  Scan,
} from "./backing-store.ts";
import { limits } from "./limits.ts";

type Asked = (Omit<Load, "ticket"> | Omit<Save, "ticket"> | Omit<Scan, "ticket">) &
  Pick<BackingRequest, "isLarge">;

export interface Answer extends Omit<BackingReply, "ticket" | "block"> {
  readonly records: readonly SessionDelta[];
}

type Answered = (answer: Answer, now: Now) => void;

interface Parts {
  readonly codec: DeltaCodec;
  readonly awaitsTime: () => boolean;
}

interface Pending {
  readonly answered: Answered;
  /** What the caller gets at `dueMs`: a failure, unless a reply was held back. */
  readonly answer: Answer;
  dueMs: number;
  /** Whether `dueMs` includes the time for a large session. */
  isExtended: boolean;
}

const failure: Answer = { records: [], failed: "all" };

/**
 * Matches backing store requests with replies. Each request is answered exactly once.
 *
 * No record is passed on while a host that has woken from a suspension waits for its peers' time.
 * Adopting that time would shift the stamps of loaded records too, past later writes of peers.
 *
 * All requests share the connections, on which a large session may take seconds. So each request that
 * is open while such a session is on its way gets a longer timeout. No other request does: if the
 * backing store freezes, the app's workers wait for these timeouts, and all its users for the workers.
 */
export class Requests {
  /** Whether the backing store is thought to answer. If not, requests fail at once. */
  isReachable = false;
  readonly #backingStore: BackingStore;
  readonly #parts: Parts;
  /** The tickets of the pending requests that move a large session. */
  readonly #largeTickets = new Set<number>();
  /** The pending requests by ticket. */
  readonly #open = new Map<number, Pending>();
  #ticket = 0;

  constructor(backingStore: BackingStore, parts: Parts) {
    this.#backingStore = backingStore;
    this.#parts = parts;
  }

  /** The callback never runs synchronously. */
  send(request: Asked, timeoutMs: number, { monotonicMs }: Now, answered: Answered): void {
    const ticket = ++this.#ticket;
    const open = { answered, answer: failure, dueMs: monotonicMs, isExtended: false };
    this.#open.set(ticket, open);
    if (!this.isReachable) return;
    open.dueMs += timeoutMs;
    const isLarge = request.isLarge ?? (request.kind === "load" && request.takesLarge === true);
    if (isLarge) this.metLarge(ticket);
    else if (this.#largeTickets.size > 0) extend(open);
    this.#backingStore.send({ ...request, ticket, isLarge });
  }

  /** Notes that the request moves a large session, until it is answered. */
  metLarge(ticket: number): void {
    if (this.#open.get(ticket)?.answer !== failure) return;
    this.#largeTickets.add(ticket);
    for (const open of this.#open.values()) if (open.answer === failure) extend(open);
  }

  answered(reply: BackingReply, now: Now): void {
    const open = this.#open.get(reply.ticket);
    if (open === undefined) return;
    this.#close(reply.ticket);
    const records = reply.block.length === 0 ? [] : this.#parts.codec.decode(reply.block);
    const answer = records === undefined ? failure : { ...reply, records };
    if (this.#mustHold(answer))
      this.#open.set(reply.ticket, { ...open, answer, dueMs: now.monotonicMs });
    else open.answered(answer, now);
  }

  tick(now: Now): void {
    if (this.#open.size === 0) return;
    for (const [ticket, { answered, answer, dueMs }] of [...this.#open]) {
      if (this.#mustHold(answer) || (now.monotonicMs < dueMs && this.isReachable)) continue;
      this.#close(ticket);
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

  #close(ticket: number): void {
    this.#open.delete(ticket);
    this.#largeTickets.delete(ticket);
  }

  #mustHold({ records }: Answer): boolean {
    return records.length > 0 && this.#parts.awaitsTime();
  }
}

function extend(open: Pending): void {
  if (!open.isExtended) open.dueMs += limits.backingLargeExtraMs;
  open.isExtended = true;
}

export function hasFailed({ failed }: Answer, id: string): boolean {
  return failed === "all" || failed.includes(id);
}
