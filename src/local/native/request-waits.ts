/** What a request may have to wait for. `RequestHandler` starts a wait, and comes back here after it. */
import type { Doubt, Need } from "../../core/reads/doubts.ts";
import { Verb } from "../protocol/messages.ts";
import type { Addressed, GetRequest, ServiceRequest, WriteRequest } from "../protocol/requests.ts";
import { resolveThenRun } from "../resolve-then-run.ts";
import { runAtomically } from "../run-atomically.ts";
import type { Lease, SessionService } from "../service.ts";
import { type Caller, defer } from "./caller.ts";
import { limits } from "./limits.ts";
import { idsOfReplacement } from "./store-commands.ts";

/** A request about one session that needs no lease. */
export type PlainRequest = GetRequest | WriteRequest;

/** A request from its arrival until it runs or is refused. */
export interface OpenRequest {
  readonly request: ServiceRequest;
  readonly caller: Caller;
  /** Since when it has waited, also in the socket, if it is a plain save; see overtaken-saves.ts. */
  readonly sentMs: number | undefined;
  /** When its first wait began, by `performance.now()`. */
  startMs: number | undefined;
  /** Whether its last wait has resolved the doubts about its sessions. */
  isLoaded: boolean;
  /** Whether this process has stalled since the last wait began, which outdates what that has loaded. */
  hasStalled: (() => boolean) | undefined;
  /** Whether it has the turn for a large reply; see `LargeTransfers`. */
  hasLargeTurn: boolean;
  lease: Lease | undefined;
}

export type Failure = Doubt | "no_lease" | "still_joining";

/** Starts to wait, and calls `resume` once, where the request's reply may be written. */
export type Wait = (open: OpenRequest, resume: (failure?: Failure) => void) => void;

/** A starting node holds reads for longer than writes, since a late read does no harm; see `StartHold`. */
export interface Services {
  readonly service: SessionService;
  readonly forReads: SessionService;
}

const noIds: readonly string[] = [];

export class RequestWaits {
  readonly #service: SessionService;
  readonly #forReads: SessionService;

  constructor({ service, forReads }: Services) {
    this.#service = service;
    this.#forReads = forReads;
  }

  /** The ordered list of waits. It returns the first that the request needs, and allocates nothing if it needs none. */
  first({ request, lease, isLoaded, hasLargeTurn }: OpenRequest): Wait | undefined {
    // Other nodes may be waiting for the lease, so nothing else is waited for while it is held.
    if (lease !== undefined) return undefined;
    if (!isPlain(request)) {
      if ("id" in request) return this.#forLease(request);
      return this.#needsJoin(request) ? this.#forJoin : undefined;
    }
    // A large session may have arrived in the last wait, so this holds for a loaded request too.
    if (!hasLargeTurn && this.#isLargeRead(request)) return forLargeTurn;
    if (!isLoaded && this.#hasDoubt(request)) return this.#forRecords(request);
    return undefined;
  }

  /** Without a backing store, a joining node asks its peers for the sessions of an owner instead. */
  #needsJoin(request: ServiceRequest): boolean {
    const service = this.#service;
    const isList = request.verb === Verb.list;
    const isOfOwner = isList ? request.query.owner !== undefined : request.verb === Verb.destroyAll;
    const needsAll = isOfOwner ? service.backing !== undefined : isList || isCount(request);
    return needsAll && !service.knowsAll();
  }

  #serviceFor(request: ServiceRequest): SessionService {
    const isRead = request.verb === Verb.get || request.verb === Verb.list || isCount(request);
    return isRead ? this.#forReads : this.#service;
  }

  #isLargeRead({ verb, id }: PlainRequest): boolean {
    return verb === Verb.get && this.#service.keys.isLarge(id);
  }

  #hasDoubt(request: PlainRequest): boolean {
    const need = needOf(request);
    if (this.#service.check(request.id, need) !== undefined) return true;
    for (const id of this.#otherIdsOf(request))
      if (this.#service.check(id, need) !== undefined) return true;
    return false;
  }

  /** The records that a request reads or writes besides its own. */
  #otherIdsOf(request: PlainRequest): readonly string[] {
    if (request.verb === Verb.rotate) return [request.newId];
    if (request.verb === Verb.create && request.replaces !== undefined)
      return idsOfReplacement(this.#service, request.replaces);
    const isLogout = request.verb === Verb.destroy && request.reason === "logout";
    return isLogout ? this.#service.successorsOf(request.id) : noIds;
  }

  /** A search without an owner ends with the join, or when a read would give up. */
  readonly #forJoin: Wait = ({ request, caller }, resume) => {
    const answer = defer(caller, 0);
    const service = this.#serviceFor(request);
    const ended = () => answer(() => resume(service.knowsAll() ? undefined : "still_joining"));
    service.searchOwner({ owner: undefined }, () => {}, ended);
  };

  #forLease(request: ServiceRequest & Addressed): Wait {
    return (open, resume) => {
      const { caller } = open;
      const bytes = limits.localWaitingBytes + valueBytesOf(request);
      caller.waitingBytes += bytes;
      runAtomically(this.#service, caller.connection, [request.id], (lease) => {
        caller.waitingBytes -= bytes;
        if (typeof lease !== "string") open.lease = lease;
        resume(typeof lease === "string" ? lease : undefined);
      });
    };
  }

  #forRecords(request: PlainRequest): Wait {
    const ids = [request.id, ...this.#otherIdsOf(request)];
    return (open, resume) => {
      const { caller } = open;
      const bytes = limits.localWaitingBytes + valueBytesOf(request);
      caller.waitingBytes += bytes;
      resolveThenRun(
        this.#serviceFor(request),
        caller.connection,
        ids,
        needOf(request),
        (failure) => {
          caller.waitingBytes -= bytes;
          // A tombstone that has just arrived may name successors, which are needed too.
          open.isLoaded = this.#otherIdsOf(request).every((id) => ids.includes(id));
          resume(failure);
        },
      );
    };
  }
}

/** Later requests of the client wait with the read, which must not see their writes. */
const forLargeTurn: Wait = (open, resume) => {
  const { caller } = open;
  const answer = defer(caller, 0);
  caller.awaitsLargeTurn = true;
  caller.connection.large.awaitReplyTurn(() =>
    answer(() => {
      caller.awaitsLargeTurn = false;
      open.hasLargeTurn = true;
      resume();
    }),
  );
};

/** This goes by the verb, since the operator `in` is slow on objects of many shapes. */
export function isPlain(request: ServiceRequest): request is PlainRequest {
  const { verb } = request;
  if (verb === Verb.create || verb === Verb.patch) return request.atomic !== true;
  return (
    verb === Verb.get ||
    verb === Verb.set ||
    verb === Verb.touch ||
    verb === Verb.destroy ||
    verb === Verb.rotate
  );
}

function isCount({ verb }: ServiceRequest): boolean {
  return verb === Verb.count || verb === Verb.countUnprefixed;
}

function needOf(request: PlainRequest): Need {
  if (request.verb === Verb.get) return request.atLeast ?? "read";
  if (request.verb === Verb.create) return "create";
  return request.verb === Verb.set && request.update === undefined ? "save" : "read";
}

function valueBytesOf(request: ServiceRequest): number {
  const values = "attributes" in request ? request.attributes : "set" in request ? request.set : [];
  const names = "unset" in request ? request.unset : [];
  const texts = [...names, ...values.flatMap(({ name, value }) => [name, value])];
  return texts.reduce((bytes, text) => bytes + text.length, 0);
}
