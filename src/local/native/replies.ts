import type { Ack } from "../../core/commands/commands.ts";
import { type RefusalReason, Verb } from "../protocol/messages.ts";
import type { MsgpackWriter } from "../protocol/msgpack-writer.ts";
import { encodeRefusal } from "../protocol/reply-codec.ts";
import type { ServiceRequest } from "../protocol/requests.ts";
import type { SessionService } from "../service.ts";
import type { Waits } from "../waits.ts";
import { type Caller, defer } from "./caller.ts";
import type { ServerCounters } from "./server-counters.ts";

/** The refusals and the waits that requests of all kinds share. */
export class Replies {
  readonly #service: SessionService;
  readonly #writer: MsgpackWriter;
  readonly #counters: ServerCounters;
  readonly #waits: Waits;

  constructor(
    service: SessionService,
    writer: MsgpackWriter,
    counters: ServerCounters,
    waits: Waits,
  ) {
    this.#service = service;
    this.#writer = writer;
    this.#counters = counters;
    this.#waits = waits;
  }

  /** `detail`: a text in place of the reason's usual sentence. */
  refuse(requestId: number, reason: RefusalReason, detail?: string): void {
    this.#counters.refusals[reason] += 1;
    encodeRefusal(this.#writer, requestId, reason, detail);
  }

  /** Refuses the request if the backlog for the backing store has no room for it. */
  mayWrite({ requestId, verb }: ServiceRequest): boolean {
    const isRemoval = verb === Verb.destroy || verb === Verb.destroyAll || verb === Verb.take;
    const isRefused = this.#service.backing?.refuses(isRemoval) === true;
    if (isRefused) this.refuse(requestId, "backlogFull");
    return !isRefused;
  }

  /** A joining node does not know all sessions yet, and must not present a part as all. */
  knowsAll(requestId: number): boolean {
    const knows = this.#service.knowsAll();
    if (!knows) this.refuse(requestId, "stillJoining");
    return knows;
  }

  /** Writes a reply when the peers have the writes so far. */
  replicate(
    requestId: number,
    ack: Ack,
    caller: Caller,
    write: (holders: number, isEverywhere: boolean) => void,
    startMs: number = performance.now(),
  ): void {
    const answer = defer(caller, 0);
    const waits = this.#service.replicate(ack, (holders, isEverywhere) => {
      this.#waits.saves.end(startMs);
      answer(() => write(holders, isEverywhere));
    });
    if (waits) return;
    this.#waits.saves.end(startMs);
    answer(() => this.refuse(requestId, "acksTooMany"));
  }
}
