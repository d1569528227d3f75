import { EventEmitter } from "node:events";
import { Verb } from "../local/protocol/messages.ts";
import type { MsgpackReader } from "../local/protocol/msgpack-reader.ts";
import type { MsgpackWriter } from "../local/protocol/msgpack-writer.ts";
import {
  decodeBooleanReply,
  decodeCountReply,
  decodeDestroyAllReply,
  decodeEndReply,
  decodeListReply,
  decodeMissReply,
  decodeNilReply,
  decodeReportReply,
  decodeWriteReply,
} from "../local/protocol/reply-codec.ts";
import {
  encodeDestroy,
  encodeDestroyAll,
  encodeGet,
  encodeHello,
  encodeList,
  encodePatch,
  encodeRotate,
  encodeStore,
  encodeTouch,
  type PackedAttribute,
} from "../local/protocol/request-encoder.ts";
import type { PlainVerb } from "../local/protocol/requests.ts";
import { requestAtomically, requestLikePlain } from "./atomic-request.ts";
import { type Channel, openChannel, shareChannel } from "./channel.ts";
import { Connection, type ConnectionEvent, type Encode, flatRequest } from "./connection.ts";
import { closedError, malformedReply } from "./errors.ts";
import { limits } from "./limits.ts";
import { acquireLock, type Lock, runLocked } from "./locks.ts";
import type { NearCache, NearCacheStats } from "./near-cache.ts";
import {
  checkNames,
  clientOptionNames,
  type Duration,
  durationOption,
  textOption,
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
import {
  ackRequest,
  destroyAllRequest,
  incrementRequest,
  listRequest,
  patchRequest,
  requireId,
  storeRequest,
  touchRequest,
  type Write,
  watchedPrefix,
} from "./request-arguments.ts";
import { decodeSession, type Session } from "./session.ts";
import { parseStamp, stampText } from "./stamp-text.ts";
import {
  asEnd,
  asLoad,
  hasStoreVerbs,
  ofLogins,
  onlyUnprefixed,
  sharesConnection,
  withKinds,
} from "./store-switches.ts";
import { Tokens } from "./tokens.ts";
import { traced } from "./tracing.ts";
import { unpackReport, withLargest } from "./values.ts";
import type { SessionEvent, Watch } from "./watches.ts";

type EncodeWrite<R> = (writer: MsgpackWriter, requestId: number, request: R) => void;

const noOptions = {};
const getNames = ["atLeast", "mutable"];

/**
 * Reads and writes sessions through the local sidecar. Methods reject with a `SessioncastError`.
 * By default, each write but `touch` resolves when all reachable nodes have it.
 *
 * Emits `connect` when the sidecar answers, and `disconnect` when the connection is lost or the
 * first attempt fails. The client reconnects automatically.
 */
export class Client extends EventEmitter<{ connect: []; disconnect: [] }> {
  readonly #channel: Channel;
  #connection: Connection;
  readonly #timeoutMs: number;
  readonly #near: NearCache | undefined;
  readonly #tokens: Tokens;
  #closing: Promise<void> | undefined;

  constructor(options: ClientOptions = {}) {
    super();
    const { tokenPrefix = "token:" } = options;
    const givenMs = options.timeoutMs ?? limits.clientTimeoutMsDefault;
    this.#timeoutMs = durationOption("timeoutMs", givenMs, { min: 1, max: limits.timerMsMax });
    this.#tokens = new Tokens(this, textOption("tokenPrefix", tokenPrefix));
    const open = sharesConnection in options ? shareChannel : openChannel;
    this.#channel = open(options, this.#timeoutMs, this.#tell);
    this.#connection = this.#channel.connection;
    this.#near = this.#channel.near;
    Object.defineProperty(this, hasStoreVerbs, { get: () => this.#connection.hasStoreVerbs });
  }

  /** The near cache's statistics, or undefined if the client has no near cache. */
  get nearCacheStats(): NearCacheStats | undefined {
    return this.#near?.stats;
  }

  /** Resolves when the sidecar answers, and rejects if the connection attempt fails. */
  ready(): Promise<void> {
    return this.#connection.ready();
  }

  /**
   * Creates a session. Rejects with SESSIONCAST_CONFLICT if a live session has this id. It is atomic
   * across the cluster, unless the call names `ack` or `atomic: false`.
   */
  async create(id: string, attributes: object, options: CreateOptions = {}): Promise<WriteResult> {
    const store = storeRequest(Verb.create, id, attributes, options, this.#timeoutMs);
    const changed = store.replaces ? [id, store.replaces.oldId] : [id];
    return this.#write("create", changed, encodeStore, store, store.attributes);
  }

  /**
   * Returns the session, or undefined if it does not exist or has expired. Does not reset the idle
   * timeout. Rejects with SESSIONCAST_BEHIND if this node cannot get the write named by `atLeast`
   * in time.
   */
  get<T extends object = Record<string, unknown>>(
    id: string,
    options: GetOptions = noOptions,
  ): Promise<Session<T> | undefined> {
    try {
      requireId(id);
      const copy = this.peek<T>(id, options);
      if (copy !== undefined) return Promise.resolve(copy);
      // The cast is unchecked: the caller vouches that the value is a T.
      return this.#fetch(id, options) as Promise<Session<T> | undefined>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Returns the session from the near cache, or undefined if `get` would have to ask the sidecar.
   */
  peek<T extends object = Record<string, unknown>>(
    id: string,
    { atLeast, mutable = false }: GetOptions = noOptions,
  ): Session<T> | undefined {
    if (this.#near === undefined || this.#connection.silent) return undefined;
    return this.#near.find(id, atLeast, mutable) as Session<T> | undefined;
  }

  /**
   * Replaces all attributes, or creates the session. If the session was destroyed, nothing is
   * stored and `applied` is false: only `create` can reuse its id.
   */
  async set(id: string, attributes: object, options: SessionOptions = {}): Promise<WriteResult> {
    const store = storeRequest(Verb.set, id, attributes, options, this.#timeoutMs);
    const result = await this.#write("set", [id], encodeStore, store, store.attributes);
    return result.applied ? result : { ...result, reason: "destroyed" };
  }

  /** Changes some attributes of a session and leaves the others. */
  async patch(id: string, changes: PatchOptions): Promise<WriteResult> {
    const patch = patchRequest(id, changes, this.#timeoutMs);
    return this.#write("patch", [id], encodePatch, patch, patch.set);
  }

  /** Resets the session's idle timeout, and changes it if `idleMs` is given. */
  async touch(id: string, options: TouchOptions = {}): Promise<WriteResult> {
    const touch = touchRequest(id, options, this.#timeoutMs);
    // A plain touch keeps the cached copy. That then expires too early, which only costs a read.
    const changed = touch.idleMs === undefined ? [] : [id];
    return this.#write("touch", changed, encodeTouch, touch);
  }

  /**
   * Ends a session on all nodes, even if it has not reached this node yet. `applied` is false if
   * this node did not know the session.
   */
  async destroy(id: string, options: AckOptions = {}): Promise<WriteResult> {
    requireId(id);
    const ack = ackRequest("destroy()", options, this.#timeoutMs);
    const destroy = { id, ack, reason: Object(options)[asEnd] };
    return this.#write("destroy", [id], encodeDestroy, destroy);
  }

  /**
   * Moves a session to a new id and invalidates the old one. Call it at login to prevent session
   * fixation. If the session has not reached this node, it is unchanged and `applied` is false.
   * Rejects with SESSIONCAST_CONFLICT if a live session has the new id.
   */
  async rotate(id: string, newId: string, options: AckOptions = {}): Promise<WriteResult> {
    requireId(id);
    requireId(newId);
    const rotate = { id, newId, ack: ackRequest("rotate()", options, this.#timeoutMs) };
    return this.#write("rotate", [id, newId], encodeRotate, rotate);
  }

  /**
   * Logs a user out everywhere: ends all sessions of `owner` other than `except`, including those
   * that have not reached this node yet. Rejects with SESSIONCAST_UNAVAILABLE while a sidecar that
   * has just started is still fetching sessions.
   */
  async destroyAll(options: DestroyAllOptions): Promise<DestroyAllResult> {
    const request = destroyAllRequest(options, this.#timeoutMs);
    this.#near?.clear();
    const { count, stamp, complete } = await traced("destroyAll", () =>
      this.#connection.requestConfirmed(
        (writer, requestId) => encodeDestroyAll(writer, requestId, request),
        decodeDestroyAllReply,
      ),
    );
    this.#near?.clear();
    return { count, stamp: stamp && stampText(stamp), complete };
  }

  /**
   * Adds to an integer attribute, atomically across the cluster, and returns the new value. A
   * missing attribute counts as 0, and a missing session is created.
   */
  async increment(id: string, name: string, options: IncrementOptions = {}): Promise<number> {
    return this.#atomically("increment", id, incrementRequest(id, name, options), decodeCountReply);
  }

  /**
   * Returns a session and destroys it, atomically across the cluster. Only one caller gets the
   * session, and the others get undefined.
   */
  async take<T extends object = Record<string, unknown>>(
    id: string,
  ): Promise<Session<T> | undefined> {
    requireId(id);
    const decode = (reader: MsgpackReader) => decodeSession(id, reader) as Session<T>;
    return this.#atomically("take", id, flatRequest(Verb.take, id), decode);
  }

  /** Acquires a cluster-wide lock and returns it, or returns undefined if it is already held. */
  lock(name: string, options: LockOptions = {}): Promise<Lock | undefined> {
    return acquireLock(this.#sendLock, name, options);
  }

  /**
   * Waits for a lock, runs `work`, releases the lock, and returns the result of `work`. The lock is
   * extended while `work` runs, and `signal` aborts if it is lost anyway. Rejects with
   * SESSIONCAST_CONFLICT if the lock is still held after `waitMs`, and with SESSIONCAST_UNCERTAIN
   * if it was lost before `work` finished.
   */
  withLock<T>(
    name: string,
    work: (signal: AbortSignal) => T,
    options: LockOptions = {},
  ): Promise<Awaited<T>> {
    return runLocked(this.#sendLock, name, work, options);
  }

  /**
   * Returns a new random bearer token with these attributes. It is valid for `lifetime`, however
   * often it is used. A lifetime of 0 means until it is revoked.
   */
  issue(attributes: object, lifetime: Duration, options: TokenOptions = {}): Promise<string> {
    return this.#tokens.issue(attributes, lifetime, options);
  }

  /** Returns the token's session, or undefined if the token is unknown, expired or revoked. */
  verify<T extends object = Record<string, unknown>>(
    token: string,
  ): Promise<Session<T> | undefined> {
    return this.#tokens.verify(token);
  }

  /**
   * Returns a new token with the same attributes, or undefined if the old one is no longer valid.
   * The old token stays valid for `graceMs`.
   */
  renew(token: string, lifetime: Duration, options: RenewOptions = {}) {
    return this.#tokens.renew(token, lifetime, options);
  }

  /** Invalidates a token. */
  revoke(token: string, options: AckOptions = {}): Promise<WriteResult> {
    return this.#tokens.revoke(token, options);
  }

  /**
   * Reports changes to sessions, made on any node, until the watch or the client is closed. It
   * outwaits an outage, also at its start, and then first reports `missed`.
   */
  async watch(options: WatchOptions, listener: (event: SessionEvent) => void): Promise<Watch> {
    const prefix = watchedPrefix(options, listener);
    if (this.#closing !== undefined) throw closedError();
    return this.#channel.watches.add(this, prefix, listener);
  }

  /**
   * Returns a page of this node's sessions, sorted by id. Rejects with SESSIONCAST_UNAVAILABLE
   * while a sidecar that has just started is still fetching sessions.
   */
  async list(options: ListOptions = {}): Promise<SessionList> {
    const { [withKinds]: hasKinds, [ofLogins]: isOfLogins } = Object(options);
    const request = { ...listRequest(options), withKinds: hasKinds, ofLogins: isOfLogins };
    // A list by owner may wait for its turn.
    const reply = traced("list", () =>
      this.#connection[request.owner ? "requestConfirmed" : "requestRead"](
        (writer, requestId) => encodeList(writer, requestId, request),
        (reader) => decodeListReply(reader, request),
      ),
    );
    const { cursor, ...page } = await reply;
    const sessions = page.sessions.map(({ expiresAtMs, ...listed }) => ({
      ...listed,
      expiresAt: expiresAtMs === 0 ? undefined : expiresAtMs,
    }));
    return { ...page, sessions, ...(cursor !== "" && { cursor }) };
  }

  /** Returns the number of live sessions. Rejects in the same cases as `list`. */
  count(): Promise<number>;
  count(only?: symbol): Promise<number> {
    const verb = only === onlyUnprefixed ? Verb.countUnprefixed : Verb.count;
    return traced("count", () => this.#connection.requestRead(flatRequest(verb), decodeCountReply));
  }

  /** Returns the sidecar's statistics. The keys depend on its version. */
  stats(): Promise<Record<string, unknown>> {
    return this.#ask("stats", Verb.stats, decodeReport);
  }

  /**
   * Makes the sidecar reload its key file, as SIGHUP does, and returns the keys' fingerprints. If
   * the file is unusable, it rejects with SESSIONCAST_KEYS and the sidecar keeps its previous keys.
   */
  async reloadKeys(): Promise<KeyNames> {
    const { uses, opens } = await this.#ask("reloadKeys", Verb.reloadKeys, decodeReport);
    return { uses: String(uses), opens: Array.isArray(opens) ? opens.map(String) : [] };
  }

  /** Resolves when the sidecar has answered an empty request. */
  ping(): Promise<void> {
    return this.#ask("ping", Verb.ping, decodeNilReply);
  }

  /** Returns the sidecar's identity, version and current state. */
  async hello(): Promise<SidecarInfo> {
    const report = await traced("hello", () => this.#connection.request(encodeHello, decodeReport));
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
   * Ends the watches, closes the connection unless other stores share it, and then rejects pending
   * requests with SESSIONCAST_CLOSED. Resolves after `disconnect` has been emitted. It is safe to call
   * more than once.
   */
  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      this.#channel.release();
      // Other clients may go on using the connection.
      this.#channel.watches.closeAll(this);
      this.#connection = Connection.closed();
      process.nextTick(resolve);
    });
    return this.#closing;
  }

  #ask<T>(operation: string, verb: PlainVerb, decode: (reader: MsgpackReader) => T): Promise<T> {
    return traced(operation, () => this.#connection.request(flatRequest(verb), decode));
  }

  /**
   * Drops the cached copies of `changed` now, and again at the reply, since a read in between may
   * have cached a state from before the write.
   */
  async #write<R extends Write>(
    operation: string,
    changed: readonly string[],
    encode: EncodeWrite<R>,
    request: R,
    attributes: readonly PackedAttribute[] = [],
  ): Promise<WriteResult> {
    const drop = () => {
      for (const id of changed) this.#near?.drop(id);
    };
    const decode = (reader: MsgpackReader): WriteResult => {
      drop();
      return request.reason ? decodeEndResult(reader) : decodeResult(reader);
    };
    drop();
    try {
      return await traced(operation, () => this.#send(encode, request, decode));
    } catch (error) {
      throw withLargest(error, attributes);
    }
  }

  #send<R extends Write, T>(
    encode: EncodeWrite<R>,
    request: R,
    decode: (reader: MsgpackReader) => T,
  ): Promise<T> {
    const { ack, atomic, failsLikePlain } = request;
    const write: Encode = (writer, requestId) => encode(writer, requestId, request);
    if (failsLikePlain) return requestLikePlain(this.#connection, write, decode);
    if (atomic) return requestAtomically(this.#connection, write, decode);
    if (ack?.peers === "all") return this.#connection.requestConfirmed(write, decode);
    return this.#connection.request(write, decode);
  }

  async #atomically<T>(
    operation: string,
    id: string,
    encode: Encode,
    decode: (reader: MsgpackReader) => T,
  ) {
    try {
      return await traced(operation, () => requestAtomically(this.#connection, encode, decode));
    } finally {
      this.#near?.drop(id);
    }
  }

  readonly #sendLock = (id: string, request: Encode): Promise<boolean> =>
    this.#atomically("lock", id, request, decodeBooleanReply);

  #fetch(id: string, options: GetOptions): Promise<Session | undefined> {
    checkNames("get()", options, getNames);
    const { atLeast: stamp, mutable = false } = options;
    const atLeast = stamp === undefined ? undefined : parseStamp("atLeast", stamp);
    const request = { id, atLeast, load: Object(options)[asLoad] };
    const near = this.#near;
    return traced("get", () =>
      this.#connection.requestRead(
        (writer, requestId) => encodeGet(writer, requestId, request),
        (reader) =>
          (request.load && decodeMissReply(reader)) ??
          (near ? near.keep(id, reader, mutable) : decodeSession(id, reader, Object(options))),
      ),
    );
  }

  /** Emits after the socket's read has finished, so that a listener's exception reaches the app. */
  readonly #tell = (event: ConnectionEvent): void => {
    process.nextTick(() => this.emit(event));
  };
}

/** Returns a client that connects on first use, for apps that may start before their sidecar. */
export function createClient(options: ClientOptions = {}): Client {
  checkNames("the client", options, clientOptionNames);
  return new Client(options);
}

function decodeResult(reader: MsgpackReader): WriteResult {
  const { applied, stamp, confirmations } = decodeWriteReply(reader);
  return { applied, stamp: stamp.time === 0 ? undefined : stampText(stamp), confirmations };
}

function decodeEndResult(reader: MsgpackReader): WriteResult {
  const { stamp, ...rest } = decodeEndReply(reader);
  return { ...rest, stamp: stamp.time === 0 ? undefined : stampText(stamp) };
}

export function decodeReport(reader: MsgpackReader): Record<string, unknown> {
  const report = unpackReport(decodeReportReply(reader));
  if (report === undefined) throw malformedReply();
  return report;
}
