import { codeOf } from "../base/error-code.ts";
import { decodeWatchEvents } from "../local/protocol/event-codec.ts";
import { limits as frameLimits } from "../local/protocol/limits.ts";
import { EventKind, Verb } from "../local/protocol/messages.ts";
import type { MsgpackReader } from "../local/protocol/msgpack-reader.ts";
import { decodeBooleanReply, decodeNilReply } from "../local/protocol/reply-codec.ts";
import { encodeFlat } from "../local/protocol/request-encoder.ts";
import { type Connection, flatRequest } from "./connection.ts";
import { invalid, isUnavailable } from "./errors.ts";
import { limits } from "./limits.ts";

/**
 * A change to a session on any node. The type `missed`, with an empty `id`, means that events were
 * lost because there was no connection or this process was too slow.
 */
export interface SessionEvent {
  readonly type: "created" | "changed" | "destroyed" | "expired" | "missed";
  readonly id: string;
}

/** A subscription to changes. It keeps the process alive until it or its client is closed. */
export interface Watch {
  /** Stops the watch. No event is delivered after this resolves. */
  close(): Promise<void>;
}

const typeOf: Readonly<Record<number, SessionEvent["type"]>> = {
  [EventKind.missed]: "missed",
  [EventKind.created]: "created",
  [EventKind.changed]: "changed",
  [EventKind.destroyed]: "destroyed",
  [EventKind.expired]: "expired",
};

interface Watcher {
  /** The client that has started the watch. */
  readonly client: object;
  readonly listener: (event: SessionEvent) => void;
}

/**
 * One watch in the sidecar. It serves all watchers of its prefix, so that a module which a development
 * server loads again and again does not use up the connection's watches.
 */
interface Feed {
  readonly prefix: string;
  readonly watchers: Set<Watcher>;
  /** The id under which its events arrive on the present connection. */
  requestId?: number | undefined;
  /** The request that sets it up, while that waits for its answer. */
  starting?: Promise<void> | undefined;
  retryTimer?: NodeJS.Timeout;
}

/** The watches of all clients of one connection, set up again after each reconnect. */
export class Watches {
  readonly #feeds = new Map<string, Feed>();
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  async add(client: object, prefix: string, listener: Watcher["listener"]): Promise<Watch> {
    const feed = this.#feeds.get(prefix) ?? this.#open(prefix);
    const watcher = { client, listener };
    const close = () => this.#close(feed, watcher);
    feed.watchers.add(watcher);
    this.#connection.hold();
    await feed.starting?.catch((error) => {
      if (isUnavailable(error)) return;
      void close();
      throw error;
    });
    return { close };
  }

  closeAll(client: object): void {
    for (const feed of this.#feeds.values())
      for (const watcher of feed.watchers)
        if (watcher.client === client) void this.#close(feed, watcher);
  }

  /** Sets up all watches on a new connection, and tells each that it may have missed events. */
  restart(): void {
    for (const feed of this.#feeds.values()) this.#resume(feed);
  }

  onEvents(requestId: number, reader: MsgpackReader): void {
    const feed = this.#feeds.values().find((each) => each.requestId === requestId);
    for (const { kind, id } of decodeWatchEvents(reader)) {
      const type = typeOf[kind];
      if (type !== undefined && feed !== undefined) tell(feed, type, id);
    }
  }

  #open(prefix: string): Feed {
    const countMax = frameLimits.watchesPerClientMax;
    if (this.#feeds.size >= countMax)
      throw invalid(`a connection can watch at most ${countMax} different prefixes`);
    const feed: Feed = { prefix, watchers: new Set() };
    this.#feeds.set(prefix, feed);
    feed.starting = this.#start(feed);
    return feed;
  }

  #resume(feed: Feed): void {
    // A request that still waits goes to the new connection.
    if (feed.starting !== undefined || feed.watchers.size === 0) return;
    clearTimeout(feed.retryTimer);
    feed.starting = this.#start(feed);
    feed.starting.then(
      () => tell(feed, "missed", ""),
      () => {},
    );
  }

  async #start(feed: Feed): Promise<void> {
    try {
      await this.#connection.request((writer, requestId) => {
        // The id is noted now, since events may follow the reply in the same read.
        feed.requestId = requestId;
        encodeFlat(writer, requestId, Verb.watch, feed.prefix);
      }, decodeNilReply);
      if (feed.watchers.size === 0) void this.#end(feed);
    } catch (error) {
      // The sidecar may still set up a watch whose request has timed out.
      if (codeOf(error) === "SESSIONCAST_TIMEOUT") void this.#end(feed);
      feed.requestId = undefined;
      // The retry is for a timeout or a refusal. A new connection sets up all watches anyway.
      const retry = () => this.#resume(feed);
      feed.retryTimer = setTimeout(retry, limits.clientReconnectMsMax).unref();
      throw error;
    } finally {
      feed.starting = undefined;
    }
  }

  async #close(feed: Feed, watcher: Watcher): Promise<void> {
    if (!feed.watchers.delete(watcher)) return;
    this.#connection.release();
    if (feed.watchers.size > 0) return;
    this.#feeds.delete(feed.prefix);
    await this.#end(feed);
  }

  /** Ends the watch in the sidecar. Without a connection there is nothing to end. */
  async #end(feed: Feed): Promise<void> {
    const watch = feed.requestId;
    // A watch that waits for the greeting is ended after its answer.
    if (watch === undefined || !this.#connection.isReady) return;
    feed.requestId = undefined;
    await this.#connection
      .request(flatRequest(Verb.unwatch, watch), decodeBooleanReply)
      .catch(() => false);
  }
}

/** Calls the listeners after the socket's read has finished, so that their exceptions reach the app. */
function tell({ watchers }: Feed, type: SessionEvent["type"], id: string): void {
  for (const watcher of watchers) {
    process.nextTick(() => {
      if (watchers.has(watcher)) watcher.listener({ type, id });
    });
  }
}
