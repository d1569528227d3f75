/** Ends a command: its reply waits for peers or for the return of its lease, or it is refused. */
import { ackOfAll } from "../../../core/consistency/write-barrier.ts";
import { doubts } from "../../../core/reads/doubts.ts";
import { refusalOf } from "../../resolve-then-run.ts";
import type { SessionService } from "../../service.ts";
import type { Waits } from "../../waits.ts";
import type { ClientState, SharedLease } from "../call/client-state.ts";
import { type Call, isWrite } from "../call/command.ts";
import { limits } from "../limits.ts";
import type { Failure } from "./call-waits.ts";
import { isAnsweredAtOnce } from "./lock-releases.ts";

const limitRefusals = ["pageMissing", "keysDoNotFit", "keyTooLarge", "itemsTooMany"] as const;
/** An error after which a command is not tried again. */
export type Limit = (typeof limitRefusals)[number];

export class Completion {
  readonly #service: SessionService;
  readonly #histograms: Waits;
  readonly #isLocal: boolean;

  constructor(service: SessionService, histograms: Waits, isLocal: boolean) {
    this.#service = service;
    this.#histograms = histograms;
    this.#isLocal = isLocal;
  }

  /** Ends a command that has run without a lease. `saves` is the node's count of saves before it. */
  ran(call: Call, saves: number): void {
    if (this.noteWrites(call.client, saves)) this.saved(call);
    else if (call.ids.length > 0) this.#histograms.reads.end(call.startMs);
  }

  /** Holds the reply back until the peers have the command's writes. */
  saved(call: Call): void {
    const { client, startMs } = call;
    const { saves } = this.#histograms;
    if (this.#isLocal) saves.end(startMs);
    else if (isAnsweredAtOnce(call)) {
      // Without receipts, a lost release would be noticed only at the next heartbeat.
      this.#service.replicate(ackOfAll, () => {});
      saves.end(startMs);
    } else
      this.#service.replicate(ackOfAll, saves.endBefore(client.connection.holdReplies(), startMs));
  }

  /** Returns whether the client has saved since the count was `saves`, and notes that for WAIT. */
  noteWrites(client: ClientState, saves: number): boolean {
    if (this.#service.saves() === saves) return false;
    const mark = this.#service.mark();
    const { since, wasAwaited } = client.writes ?? { since: mark, wasAwaited: true };
    // Peers that joined after a write are not known to hold it, so old writes must not count for ever.
    const isOld = mark.atMs > since.atMs + limits.redisWaitSpanMs;
    if (wasAwaited || isOld) client.writes = { since: mark, wasAwaited: false };
    return true;
  }

  /** Returns a lease that a command has taken, after the later commands that it was planned for. */
  leased(call: Call, shared: SharedLease): void {
    const { client } = call;
    if (shared.users === 0) shared.lease.release(() => {});
    else if (shared.followers === 0) this.#release(call, shared, client.connection.holdReplies());
    else {
      const send = client.connection.holdReplies();
      client.sharedLease = shared;
      client.connection.runAhead(shared.followers);
      process.nextTick(() => this.#release(call, shared, send));
    }
  }

  refuse(call: Call, failure: Failure | Limit, neededLease: boolean): void {
    const { command, client, reply } = call;
    const { reads, saves, leases } = this.#histograms;
    if (call.ids.length > 0)
      (neededLease ? leases : isWrite(command) ? saves : reads).end(call.startMs);
    // Whatever became of EXEC, its client believes that the transaction has ended.
    client.transaction = undefined;
    if (command.name === "exec") client.watched.clear();
    if (isLimit(failure)) reply.refuse(failure);
    else if (failure === "cache_stale" && client.inUse?.isBroken) reply.refuse("keysDoNotFit");
    else if (failure === "no_lease")
      reply.refuse(this.#service.knowsAll() ? "leaseMissing" : "stillJoining");
    else {
      const refusal = refusalOf(failure);
      const start = refusal === "stillJoining" ? "LOADING" : "TRYAGAIN nothing was done:";
      reply.refuse(refusal, `${start} ${doubts[failure]}`);
    }
  }

  /** Clients of Redis take an error for "not done", and a lost connection for "perhaps". */
  #release({ client, startMs }: Call, shared: SharedLease, send: () => void): void {
    if (client.sharedLease === shared) client.sharedLease = undefined;
    shared.lease.release((isCertain) => {
      for (let count = 0; count < shared.users; count++) this.#histograms.leases.end(startMs);
      if (isCertain) send();
      else client.connection.drop("outcome uncertain");
    });
  }
}

function isLimit(failure: Failure | Limit): failure is Limit {
  return limitRefusals.includes(failure as Limit);
}
