import { EventEmitter } from "node:events";
import { decodeInvalidations } from "../local/protocol/event-codec.ts";
import { Verb } from "../local/protocol/messages.ts";
import type { MsgpackReader } from "../local/protocol/msgpack-reader.ts";
import type { MsgpackWriter } from "../local/protocol/msgpack-writer.ts";
import {
  decodeBooleanReply,
  decodeCountReply,
  decodeDestroyAllReply,
  decodeListReply,
  decodeNilReply,
  decodeReportReply,
  decodeWriteReply,
} from "../local/protocol/reply-codec.ts";
import {
  encodeDestroy,
  encodeDestroyAll,
  encodeGet,
  encodeHello,
  encodeIncrement,
  encodeList,
  encodeLock,
  encodePatch,
  encodePlain,
  encodeRotate,
  encodeStore,
  encodeTake,
  encodeTouch,
  type PackedAttribute,
  type WriteExtras,
} from "../local/protocol/request-encoder.ts";
import type { LockRequest } from "../local/protocol/requests.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import { requestAtomically } from "./atomic-request.ts";
import { Connection, type Encode } from "./connection.ts";
import { malformedReply } from "./errors.ts";
import { limits } from "./limits.ts";
import { acquireLock, type Lock, runLocked } from "./locks.ts";
import { NearCache, type NearCacheStats } from "./near-cache.ts";
import {
  checkNames,
  clientOptionNames,
  type Duration,
  durationOption,
  textOption,
  warnOnce,
} from "./option-values.ts";
import type {
  AckOptions,
  ClientOptions,
  CreateOptions,
  DestroyAllOptions,
  DestroyAllResult,
  GetOptions,
  IncrementOptions,
  KeyNames,
  ListOptions,
  LockOptions,
  PatchOptions,
  RenewOptions,
  SessionList,
  SessionOptions,
  SidecarInfo,
  TokenOptions,
  TouchOptions,
  WatchOptions,
  WriteResult,
} from "./options.ts";
import { trackRequestId } from "./pending-requests.ts";
import {
  ackRequest,
  destroyAllRequest,
  incrementRequest,
  listRequest,
  patchRequest,
  requireId,
  storeRequest,
  touchRequest,
  watchedPrefix,
} from "./request-arguments.ts";
import { decodeSession, type Session } from "./session.ts";
import { parseStamp, stampText } from "./stamp-text.ts";
import { Tokens } from "./tokens.ts";
import { unpackReport, withLargest } from "./values.ts";
import { type SessionEvent, type Watch, Watches } from "./watches.ts";

type EncodeWrite<R> = (writer: MsgpackWriter, requestId: number, request: R) => void;

const noOptions = {};
const getNames = ["atLeast", "mutable"];

/**
 * Sessions, as the sidecar of this host holds them. Methods reject with a `SessioncastError`.
 *
 * Emits `connect` when the sidecar has answered, and `disconnect` when the connection broke or the
 * first attempt failed; in between the client tries again by itself.
 */
export class Client extends EventEmitter<{ connect: []; disconnect: [] }> {
  readonly #connection: Connection;
  readonly #timeoutMs: number;
  readonly #near: NearCache | undefined;
  readonly #watches = new Watches();
  readonly #tokens: Tokens;
  #closing: Promise<void> | undefined;

  constructor(options: ClientOptions = {}) {
    super();
    const { socket, nearCache, tokenPrefix = "token:" } = options;
    const givenMs = options.timeoutMs ?? limits.clientTimeoutMsDefault;
    const timeoutMs = durationOption("timeoutMs", givenMs, { min: 1, max: limits.timerMsMax });
    this.#timeoutMs = timeoutMs;
    this.#near = nearCache && new NearCache(nearCache);
    this.#tokens = new Tokens(this, textOption("tokenPrefix", tokenPrefix));
    this.#connection = new Connection({
      path: socket ? textOption("socket", socket) : undefined,
      timeoutMs,
      // The sidecar forgets in another order: twice as many, so that it does not before this does.
      trackCountMax: 2 * (this.#near?.countMax ?? 0),
      connected: () => this.#connected(),
      disconnected: () => {
        this.#near?.clear();
        this.#tell("disconnect");
      },
      event: (requestId, reader) => this.#onEvent(requestId, reader),
    });
  }

  /** How the near cache does; undefined: there is none. */
  get nearCacheStats(): NearCacheStats | undefined {
    return this.#near?.stats;
  }

  /** Resolves when the sidecar has answered; rejects when the attempt to reach it fails. */
  ready(): Promise<void> {
    return this.#connection.ready();
  }

  /** Rejects with SESSIONCAST_CONFLICT while a session of this id is alive. */
  async create(id: string, attributes: object, options: CreateOptions = {}): Promise<WriteResult> {
    return this.#store(Verb.create, { id, attributes, options });
  }

  /**
   * Undefined: there is none (any more). Rejects with SESSIONCAST_BEHIND when the write that
   * `atLeast` names has neither arrived at this node in time nor could be fetched.
   */
  get<T extends object = Record<string, unknown>>(
    id: string,
    options: GetOptions = noOptions,
  ): Promise<Session<T> | undefined> {
    try {
      requireId(id);
      const copy = this.peek<T>(id, options);
      if (copy !== undefined) return Promise.resolve(copy);
      // What another program stored under a name is its affair; T is the app's word for it.
      return this.#fetch(id, options) as Promise<Session<T> | undefined>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** What `get` would give without asking the sidecar, at once; undefined: it would ask. */
  peek<T extends object = Record<string, unknown>>(
    id: string,
    { atLeast, mutable = false }: GetOptions = noOptions,
  ): Session<T> | undefined {
    if (this.#near === undefined || this.#connection.silent) return undefined;
    return this.#near.find(id, atLeast, mutable) as Session<T> | undefined;
  }

  /**
   * Replaces all attributes, or starts the session. Not applied: a session of this id was
   * destroyed, and stays so; only `create` starts it anew.
   */
  async set(id: string, attributes: object, options: SessionOptions = {}): Promise<WriteResult> {
    const result = await this.#store(Verb.set, { id, attributes, options });
    return result.applied ? result : { ...result, reason: "destroyed" };
  }

  /** Changes some attributes of a session and leaves the others. */
  async patch(id: string, changes: PatchOptions): Promise<WriteResult> {
    const patch = patchRequest(id, changes, this.#timeoutMs);
    return this.#write([id], encodePatch, patch, patch.set);
  }

  /** Counts as a use of the session. */
  async touch(id: string, options: TouchOptions = {}): Promise<WriteResult> {
    const touch = touchRequest(id, options, this.#timeoutMs);
    // A copy shows an end that is too early then, and is not used beyond it.
    const changed = touch.idleMs === undefined ? [] : [id];
    return this.#write(changed, encodeTouch, touch);
  }

  /** Also ends one that has yet to arrive here. Not applied: this node knew of no such session. */
  async destroy(id: string, options: AckOptions = {}): Promise<WriteResult> {
    requireId(id);
    const destroy = { id, ack: ackRequest("destroy()", options, this.#timeoutMs) };
    return this.#write([id], encodeDestroy, destroy);
  }

  /**
   * Moves a session to another id: whoever knew the old one has nothing any more, the defence
   * against session fixation at a login. Not applied: none has arrived here, and one on its way
   * stays as it is. Rejects with SESSIONCAST_CONFLICT while a session of the new id is alive.
   */
  async rotate(id: string, newId: string, options: AckOptions = {}): Promise<WriteResult> {
    requireId(id);
    requireId(newId);
    const rotate = { id, newId, ack: ackRequest("rotate()", options, this.#timeoutMs) };
    return this.#write([id, newId], encodeRotate, rotate);
  }

  /**
   * "Log out everywhere": ends all sessions of an owner, or all but one, also those on their way.
   * Rejects with SESSIONCAST_UNAVAILABLE while the sidecar, just started, does not know them all.
   */
  async destroyAll(options: DestroyAllOptions): Promise<DestroyAllResult> {
    const request = destroyAllRequest(options, this.#timeoutMs);
    this.#near?.clear();
    const { count, stamp, complete } = await this.#send(
      encodeDestroyAll,
      request,
      decodeDestroyAllReply,
    );
    this.#near?.clear();
    return { count, stamp: stamp && stampText(stamp), complete };
  }

  /**
   * Adds to a whole number in a session, atomically in the cluster, and returns the sum. A missing
   * attribute counts as 0, and a missing session is started.
   */
  async increment(id: string, name: string, options: IncrementOptions = {}): Promise<number> {
    const request = incrementRequest(id, name, options);
    const encode: Encode = (writer, requestId) => encodeIncrement(writer, requestId, request);
    return this.#atomically(id, encode, decodeCountReply);
  }

  /** Returns a session and destroys it. Of all callers in the cluster, only one gets it. */
  async take<T extends object = Record<string, unknown>>(
    id: string,
  ): Promise<Session<T> | undefined> {
    requireId(id);
    const encode: Encode = (writer, requestId) => encodeTake(writer, requestId, id);
    return this.#atomically(id, encode, (reader) => decodeSession(id, reader) as Session<T>);
  }

  /** Takes a lock for the whole cluster. Undefined: another holder has it. */
  lock(name: string, options: LockOptions = {}): Promise<Lock | undefined> {
    return acquireLock(this.#sendLock, name, options);
  }

  /**
   * Waits for a lock, runs `work`, and releases the lock. It is extended for as long as the work
   * takes; `signal` aborts if it is lost all the same. Rejects with SESSIONCAST_CONFLICT if it is
   * not to be had, and with SESSIONCAST_UNCERTAIN if it was lost before the work was done.
   */
  withLock<T>(
    name: string,
    work: (signal: AbortSignal) => T,
    options: LockOptions = {},
  ): Promise<Awaited<T>> {
    return runLocked(this.#sendLock, name, work, options);
  }

  /**
   * Returns a new random token, for which `verify` gives the attributes until `lifetime` is over
   * (0: until it is revoked), however often it is used.
   */
  issue(attributes: object, lifetime: Duration, options: TokenOptions = {}): Promise<string> {
    return this.#tokens.issue(attributes, lifetime, options);
  }

  /** What belongs to a token; undefined: it is unknown, over or revoked. */
  verify<T extends object = Record<string, unknown>>(
    token: string,
  ): Promise<Session<T> | undefined> {
    return this.#tokens.verify(token);
  }

  /** Returns a new token for the same attributes; undefined: the old one did not count any more. */
  renew(token: string, lifetime: Duration, options: RenewOptions = {}) {
    return this.#tokens.renew(token, lifetime, options);
  }

  revoke(token: string, options: AckOptions = {}): Promise<WriteResult> {
    return this.#tokens.revoke(token, options);
  }

  /**
   * Tells of changes of sessions, also of those that arrive from other nodes, until it is closed or
   * the client is. When the connection breaks it is set up again, and `missed` is told.
   */
  async watch(options: WatchOptions, listener: (event: SessionEvent) => void): Promise<Watch> {
    return this.#watches.add(this.#connection, watchedPrefix(options, listener), listener);
  }

  /** A page of the sessions of this node, in the order of their ids. Rejects as `destroyAll`. */
  async list(options: ListOptions = {}): Promise<SessionList> {
    const request = listRequest(options);
    const page = await this.#connection.request(
      (writer, requestId) => encodeList(writer, requestId, request),
      decodeListReply,
    );
    const sessions = page.sessions.map(({ id, expiresAtMs }) => ({
      id,
      expiresAt: expiresAtMs === 0 ? undefined : expiresAtMs,
    }));
    return page.cursor === "" ? { sessions } : { sessions, cursor: page.cursor };
  }

  /** How many sessions are alive. Rejects as `destroyAll` does. */
  count(): Promise<number> {
    return this.#connection.request(
      (writer, requestId) => encodePlain(writer, requestId, Verb.count),
      decodeCountReply,
    );
  }

  /** What the sidecar counts about itself; the keys depend on its version. */
  stats(): Promise<Record<string, unknown>> {
    return this.#connection.request(
      (writer, requestId) => encodePlain(writer, requestId, Verb.stats),
      decodeReport,
    );
  }

  /**
   * Has the sidecar read its key file again, as SIGHUP does. Rejects with SESSIONCAST_KEYS, and a
   * text for whoever runs it, when the file cannot be used; the keys are as they were then.
   */
  async reloadKeys(): Promise<KeyNames> {
    const { uses, opens } = await this.#connection.request(
      (writer, requestId) => encodePlain(writer, requestId, Verb.reloadKeys),
      decodeReport,
    );
    return { uses: String(uses), opens: Array.isArray(opens) ? opens.map(String) : [] };
  }

  ping(): Promise<void> {
    return this.#connection.request(
      (writer, requestId) => encodePlain(writer, requestId, Verb.ping),
      decodeNilReply,
    );
  }

  /** Who the sidecar is, and what state it is in now. */
  async hello(): Promise<SidecarInfo> {
    const report = await this.#connection.request(encodeHello, decodeReport);
    return {
      protocol: Number(report.protocol),
      version: String(report.version),
      node: String(report.node),
      cluster: String(report.cluster),
      state: String(report.state),
      pid: Number(report.pid),
    };
  }

  /**
   * Rejects what is in flight with SESSIONCAST_CLOSED, and resolves when `disconnect` has been
   * told. Calling it again does no harm.
   */
  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      this.#connection.close();
      process.nextTick(resolve);
    });
    return this.#closing;
  }

  #store(
    verb: typeof Verb.create | typeof Verb.set,
    session: { readonly id: string; readonly attributes: object; readonly options: CreateOptions },
  ): Promise<WriteResult> {
    const store = storeRequest(verb, session, this.#timeoutMs);
    return this.#write([store.id], encodeStore, store, store.attributes);
  }

  /**
   * `changed`: sessions whose copies end now, and again with the reply: what was read in between
   * may be older than the write.
   */
  async #write<R extends WriteExtras>(
    changed: readonly string[],
    encode: EncodeWrite<R>,
    request: R,
    attributes: readonly PackedAttribute[] = [],
  ): Promise<WriteResult> {
    const drop = () => {
      for (const id of changed) this.#near?.drop(id);
    };
    drop();
    try {
      return await this.#send(encode, request, (reader) => {
        drop();
        return decodeResult(reader);
      });
    } catch (error) {
      throw withLargest(error, attributes);
    }
  }

  #send<R extends WriteExtras, T>(
    encode: EncodeWrite<R>,
    request: R,
    decode: (reader: MsgpackReader) => T,
  ): Promise<T> {
    const { ack, atomic } = request;
    const write: Encode = (writer, requestId) => encode(writer, requestId, this.#fitted(request));
    if (atomic) return requestAtomically(this.#connection, write, decode);
    // However short the timeout is, a write must not fail because a peer has died.
    const neededMs = ack?.peers === "all" ? ack.timeoutMs + 2 * protocolLimits.barrierMsMax : 0;
    return this.#connection.request(write, decode, Math.max(0, neededMs - this.#timeoutMs));
  }

  /** A sidecar of 0.1.0 cannot wait for all peers, so the write is answered as in that version. */
  #fitted<R extends WriteExtras>(request: R): R {
    if (this.#connection.isConsistent || request.ack?.peers !== "all") return request;
    warnOnce(
      "this sidecar cannot wait for all nodes, so saves do not: upgrade it to 0.2.0 or later",
    );
    return { ...request, ack: undefined };
  }

  async #atomically<T>(id: string, encode: Encode, decode: (reader: MsgpackReader) => T) {
    try {
      return await requestAtomically(this.#connection, encode, decode);
    } finally {
      this.#near?.drop(id);
    }
  }

  readonly #sendLock = (request: Omit<LockRequest, "requestId">): Promise<boolean> => {
    const encode: Encode = (writer, requestId) => encodeLock(writer, requestId, request);
    return this.#atomically(request.id, encode, decodeBooleanReply);
  };

  #fetch(id: string, options: GetOptions): Promise<Session | undefined> {
    checkNames("get()", options, getNames);
    const { atLeast: stamp, mutable = false } = options;
    const request = { id, atLeast: stamp === undefined ? undefined : parseStamp("atLeast", stamp) };
    const near = this.#near;
    return this.#connection.request(
      (writer, requestId) => encodeGet(writer, requestId, request),
      (reader) => (near ? near.keep(id, reader, mutable) : decodeSession(id, reader)),
    );
  }

  #connected(): void {
    this.#watches.restart(this.#connection);
    this.#tell("connect");
  }

  /** Outside of the reading of the socket: what a listener throws is the app's. */
  #tell(event: "connect" | "disconnect"): void {
    process.nextTick(() => this.emit(event));
  }

  #onEvent(requestId: number, reader: MsgpackReader): void {
    if (requestId !== trackRequestId) {
      this.#watches.onEvents(requestId, reader);
      return;
    }
    const ids = decodeInvalidations(reader);
    if (ids === undefined) this.#near?.clear();
    else for (const id of ids) this.#near?.drop(id);
  }
}

/** Does not connect before it is used. For adapters, which are made before the app runs. */
export function createClient(options: ClientOptions = {}): Client {
  checkNames("the client", options, clientOptionNames);
  return new Client(options);
}

function decodeResult(reader: MsgpackReader): WriteResult {
  const { applied, stamp, confirmations } = decodeWriteReply(reader);
  return { applied, stamp: stamp.time === 0 ? undefined : stampText(stamp), confirmations };
}

export function decodeReport(reader: MsgpackReader): Record<string, unknown> {
  const report = unpackReport(decodeReportReply(reader));
  if (report === undefined) throw malformedReply();
  return report;
}
