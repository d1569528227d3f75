import { ownerName } from "../../base/stored-names.ts";
import { limits as backingLimits } from "../../core/backing/limits.ts";
import type { Cause } from "../../core/commands/causes.ts";
import type { DestroyedAll, ListPage, ListQuery } from "../../core/commands/commands.ts";
import type { Held } from "../../core/commands/key-commands.ts";
import { limits as commandLimits } from "../../core/commands/limits.ts";
import { Origin } from "../../core/store/packed/live-sessions.ts";
import { type RefusalReason, Verb } from "../protocol/messages.ts";
import type { MsgpackWriter } from "../protocol/msgpack-writer.ts";
import {
  type AllDestroyed,
  encodeDestroyAllReply,
  encodeListReply,
  encodeReply,
} from "../protocol/reply-codec.ts";
import type { DestroyAllRequest, ListRequest, ServiceRequest } from "../protocol/requests.ts";
import { isOfRedisClient, originOf } from "../redis/sessions/record-origins.ts";
import type { BackingService, ScanFailure, SessionService, StoredPage } from "../service.ts";
import { countStored, StoredLists, scanAll } from "../stored-queries.ts";
import { type Caller, defer } from "./caller.ts";
import { limits } from "./limits.ts";
import { listWithPeers } from "./owner-list.ts";
import type { Replies } from "./replies.ts";
import type { Services } from "./request-waits.ts";

type Failure = ScanFailure | RefusalReason;

const noneDestroyed: AllDestroyed = { count: 0, stamp: undefined, complete: true };

/** Handles the requests that concern many sessions, and so may need peers or the backing store. */
export class BulkRequests {
  readonly #service: SessionService;
  readonly #forReads: SessionService;
  readonly #writer: MsgpackWriter;
  readonly #replies: Replies;
  readonly #storedLists = new StoredLists();

  constructor({ service, forReads }: Services, writer: MsgpackWriter, replies: Replies) {
    this.#service = service;
    this.#forReads = forReads;
    this.#writer = writer;
    this.#replies = replies;
  }

  /** Apps do not wait for peers to list what this node has evicted. An operator does, and so does a list of logins. */
  list(request: ListRequest, caller: Caller): void {
    const { requestId, query } = request;
    const service = this.#service;
    const { backing } = service;
    const write = (page: ListPage) => this.#writeList(request, page);
    const isThorough = query.withOwners || query.ofLogins;
    const isOfOwner = query.owner !== undefined;
    if (backing !== undefined) {
      if (!isOfOwner)
        this.#storedLists.list(backing, query, this.#afterScan(requestId, caller, write));
      else
        this.#listInTurn(request, caller, (done) => this.#storedLists.list(backing, query, done));
    } else if (isOfOwner && (isThorough ? service.needsOwnerSearch() : !service.knowsAll())) {
      this.#listInTurn(request, caller, (done) => listWithPeers(this.#forReads, query, done));
    } else write(this.#listMemory(query));
  }

  #listInTurn(
    request: ListRequest,
    caller: Caller,
    find: (done: (page: ListPage | Failure) => void) => void,
  ): void {
    const { requestId, query } = request;
    const answer = defer(caller, 0);
    caller.listTurns.take((endTurn) =>
      find((page) =>
        answer(() => {
          endTurn();
          if (typeof page !== "string") this.#writeList(request, page);
          else if (page === "unavailable" && query.ofLogins) {
            const { sessions } = this.#service.list({ ...query, cursor: "" });
            this.#writeList(request, { sessions, cursor: "", complete: false });
          } else this.#refuse(requestId, page);
        }),
      ),
    );
  }

  #writeList({ requestId, query }: ListRequest, page: ListPage): void {
    const isWhole = query.ofLogins === true && page.complete !== false;
    const complete = isWhole && this.#service.reachesAll() && !this.#service.leavesOut();
    encodeListReply(this.#writer, requestId, { ...page, complete }, query);
  }

  destroyAll(request: DestroyAllRequest, caller: Caller): void {
    const service = this.#service;
    const { backing } = service;
    if (backing !== undefined) {
      if (this.#replies.mayWrite(request)) this.#destroyAllStored(request, backing, caller);
    } else if (service.needsOwnerSearch()) this.#destroyAllWithPeers(request, caller);
    else this.#destroyAll(request, caller, noneDestroyed);
  }

  /**
   * Ends the owner's sessions in memory at once, since those need no turn and no peer. Then it ends
   * those that peers name, and last those that have come meanwhile, perhaps as a new id of an old one.
   */
  #destroyAllWithPeers(request: DestroyAllRequest, caller: Caller): void {
    const { requestId, owner, except } = request;
    const service = this.#service;
    let { count, stamp } = noneDestroyed;
    const visit = (id: string) => {
      // The peer may have named a session that has ended, or has another user by now.
      const held = service.get(id)?.attributes.find(({ name }) => name === ownerName);
      if (id === except || held?.value !== owner) return;
      stamp = service.because(causeOfAll(caller), () => service.destroy(id)).stamp;
      count += 1;
    };
    // What a joining node has from its disk may have another user by now.
    if (service.knowsAll()) {
      // After `service.destroyAll`, each fetched session would end on arrival, and not be counted.
      const query = { owner, prefix: "", cursor: "", limit: commandLimits.destroyAllPerTurnMax };
      for (const { id } of service.list(query).sessions) visit(id);
    }
    logOutInTurn(caller, (endTurn) =>
      service.searchOwner({ owner }, visit, (outcome) => {
        endTurn();
        const complete = outcome === "all";
        if (outcome !== "unknown") this.#destroyAll(request, caller, { count, stamp, complete });
        else caller.connection.reply(() => this.#replies.refuse(requestId, "stillJoining"));
      }),
    );
  }

  /**
   * Ends the sessions of an owner in parts, so that no other client waits however many there are.
   * It ends all of them, even if the client has gone. Unless `isLocal`, peers or the backing store
   * have been asked for the sessions that memory lacks.
   */
  #destroyAll(
    request: DestroyAllRequest,
    caller: Caller,
    before: AllDestroyed,
    isLocal = before === noneDestroyed,
  ): void {
    const { requestId, ack } = request;
    const { connection } = caller;
    const outcome = this.#destroySome(request, caller);
    const sum = {
      count: before.count + outcome.count,
      stamp: outcome.stamp ?? before.stamp,
      complete: isLocal ? outcome.complete : before.complete,
    };
    const isFirst = before === noneDestroyed;
    // The wait for peers may be what shows that one of them is out of reach.
    const write = (_holders = 0, isEverywhere = true) => {
      const complete = sum.complete && isEverywhere && this.#service.reachesAll();
      encodeDestroyAllReply(this.#writer, requestId, { ...sum, complete });
    };
    const finish = () => (ack ? this.#replies.replicate(requestId, ack, caller, write) : write());
    if (outcome.more) {
      if (isFirst) connection.defer();
      setImmediate(() => this.#destroyAll(request, caller, sum, isLocal));
    } else if (isFirst) finish();
    else connection.reply(finish);
  }

  #destroySome({ owner, except }: DestroyAllRequest, caller: Caller): DestroyedAll {
    return this.#service.because(causeOfAll(caller), () => this.#service.destroyAll(owner, except));
  }

  /** Ends what is in memory at once, and then each session that the backing store has of the owner. */
  #destroyAllStored(request: DestroyAllRequest, backing: BackingService, caller: Caller): void {
    const { owner } = request;
    let { count, stamp } = noneDestroyed;
    const onLoaded = () => {
      const outcome = this.#destroySome(request, caller);
      count += outcome.count;
      stamp = outcome.stamp ?? stamp;
    };
    onLoaded();
    let unreadable = 0;
    const onPage = (page: StoredPage) => {
      unreadable += page.unreadable;
      return true;
    };
    logOutInTurn(caller, (endTurn) =>
      scanAll(backing, { owner, onLoaded }, onPage, (last) => {
        endTurn();
        const complete = typeof last !== "string" && unreadable === 0;
        this.#destroyAll(request, caller, { count, stamp, complete });
      }),
    );
  }

  #listMemory(query: ListQuery): ListPage {
    const page = this.#service.list(query);
    if (!query.withKinds) return page;
    const sessions = page.sessions.map((listed) => {
      const held = this.#service.keys.lookUp(listed.id, false);
      return { ...listed, isKey: held !== undefined && isOfRedisClient(held.record) };
    });
    return { ...page, sessions };
  }

  count({ requestId, verb }: ServiceRequest, caller: Caller): void {
    const isUnprefixed = verb === Verb.countUnprefixed;
    const { backing } = this.#service;
    const write = (count: number) => encodeReply(this.#writer, requestId, count);
    if (backing === undefined)
      write(isUnprefixed ? this.#service.countUnprefixed() : this.#service.count());
    else {
      const done = this.#afterScan(requestId, caller, write);
      const isCounted = ({ record }: Held) => {
        const origin = originOf(record);
        if (isUnprefixed) return origin === Origin.unprefixedStore;
        return origin !== Origin.import;
      };
      countStored(
        backing,
        (records) => records.filter(isCounted).map(({ record }) => record.id),
        done,
      );
    }
  }

  #afterScan<T extends object | number>(
    requestId: number,
    caller: Caller,
    write: (found: T) => void,
  ) {
    const answer = defer(caller, backingLimits.backingBatchBytes);
    return (found: T | ScanFailure): void =>
      answer(() => (typeof found === "string" ? this.#refuse(requestId, found) : write(found)));
  }

  #refuse(requestId: number, failure: Failure): void {
    this.#replies.refuse(requestId, failure === "unavailable" ? "backingUnavailable" : failure);
  }
}

/** Announces a later reply, and charges the client until `search` has ended its turn. */
function logOutInTurn(caller: Caller, search: (endTurn: () => void) => void): void {
  caller.connection.defer();
  caller.waitingBytes += limits.localWaitingBytes;
  caller.logoutTurns.take((endTurn) =>
    search(() => {
      caller.waitingBytes -= limits.localWaitingBytes;
      endTurn();
    }),
  );
}

function causeOfAll({ isOperator }: Caller): Cause {
  return isOperator ? "operator" : "logout_everywhere";
}
