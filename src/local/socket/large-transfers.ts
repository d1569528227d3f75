/**
 * Two large sessions would fill the buffer that all clients of a socket share, and one of their
 * clients would be dropped. So large transfers take turns: a socket receives one large request at a
 * time, and buffers one large reply. Smaller requests and replies never wait for a turn.
 *
 * The next large request begins when all peers have confirmed the last one. So the saves of other
 * users queue behind one large session, however many clients save one. With a backing store the last
 * one must also be stored, or the backlog would fill.
 */
import { ackOfAll } from "../../core/consistency/write-barrier.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { SessionService } from "../service.ts";
import { limits } from "./limits.ts";

interface Client {
  /** Whether it waits for this node, and so cannot be blamed for a long turn. */
  readonly awaitsReply: boolean;
  drop(reason: string): void;
}

/** Calls back when all peers have this node's writes so far, and so has a backing store. */
export function whenReplicated(
  service: Pick<SessionService, "replicate" | "backing">,
  done: () => void,
): void {
  service.replicate(ackOfAll, () => (service.backing ? service.backing.flush(done) : done()));
}

/** A mutex whose waiters are served in order. */
export class TransferQueue {
  readonly #stalledMsMax: number;
  readonly #beforeNext: (next: () => void) => void;
  #waiting: { readonly client: Client; readonly begin: () => void }[] = [];
  #holder: Client | undefined;
  /** This stays true between two turns, until `beforeNext` has called back. */
  #isBusy = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(stalledMsMax: number, beforeNext = (next: () => void) => next()) {
    this.#stalledMsMax = stalledMsMax;
    this.#beforeNext = beforeNext;
  }

  isHeldBy(client: Client): boolean {
    return this.#holder === client;
  }

  /** Calls `begin` at once or later. */
  enter(client: Client, begin: () => void): void {
    this.#waiting.push({ client, begin });
    if (!this.#isBusy) this.#beginNext();
  }

  /** Ends the client's turn, if it has one. */
  leave(client: Client): void {
    if (this.#holder !== client) return;
    this.#holder = undefined;
    clearTimeout(this.#timer);
    // The next client must not write to the shared output while this one's handler runs.
    this.#beforeNext(() => setImmediate(() => this.#beginNext()));
  }

  remove(client: Client): void {
    if (!this.#isBusy) return;
    this.#waiting = this.#waiting.filter((each) => each.client !== client);
    this.leave(client);
  }

  #beginNext(): void {
    const next = this.#waiting.shift();
    this.#isBusy = next !== undefined;
    if (next === undefined) return;
    this.#holder = next.client;
    this.#timer = setTimeout(() => this.#dropIfInTheWay(next.client), this.#stalledMsMax).unref();
    next.begin();
  }

  #dropIfInTheWay(holder: Client): void {
    if (!holder.awaitsReply && this.#waiting.some(({ client }) => client !== holder))
      holder.drop("stalls a large transfer");
    else this.#timer?.refresh();
  }
}

export interface TransferQueues {
  readonly requests: TransferQueue;
  readonly replies: TransferQueue;
}

/** The turns of one connection. */
export class LargeTransfers {
  /** Whether the socket must not be read, because a large request waits for its turn. */
  blocksInput = false;
  readonly #client: Client;
  readonly #queues: TransferQueues;
  readonly #resumeInput: () => void;
  #isReplyWritten = false;

  constructor(client: Client, queues: TransferQueues, resumeInput: () => void) {
    this.#client = client;
    this.#queues = queues;
    this.#resumeInput = resumeInput;
  }

  /** The buffered bytes that do not count against the limit of all clients. */
  get exemptBytes(): number {
    const { requests, replies } = this.#queues;
    const turns = Number(requests.isHeldBy(this.#client)) + Number(replies.isHeldBy(this.#client));
    return turns * limits.localLargeTransferBytes;
  }

  /** Reports that the next request is large and incomplete. It may be called repeatedly. */
  requestBegun(): void {
    if (this.blocksInput || this.#queues.requests.isHeldBy(this.#client)) return;
    this.blocksInput = true;
    this.#queues.requests.enter(this.#client, () => {
      this.blocksInput = false;
      this.#resumeInput();
    });
  }

  /** Reports that the large request has run, so that its memory is free. */
  requestEnded(): void {
    this.#queues.requests.leave(this.#client);
  }

  /** Calls `begin` at once or later. The caller must then call `replyWritten`, also after an error. */
  awaitReplyTurn(begin: () => void): void {
    // A client that sends a whole pipeline before it reads would wait for its own turn for ever.
    if (this.#isReplyWritten) {
      this.#isReplyWritten = false;
      begin();
    } else this.#queues.replies.enter(this.#client, begin);
  }

  replyWritten(): void {
    this.#isReplyWritten = this.#queues.replies.isHeldBy(this.#client);
  }

  /** Ends the turn of a reply once the client has read most of it. */
  sent(unsentBytes: number): void {
    if (!this.#isReplyWritten || unsentBytes > protocolLimits.smallRecordBytesMax) return;
    this.#isReplyWritten = false;
    this.#queues.replies.leave(this.#client);
  }

  close(): void {
    this.blocksInput = false;
    this.#queues.requests.remove(this.#client);
    this.#queues.replies.remove(this.#client);
  }
}
