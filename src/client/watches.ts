import { decodeWatchEvents } from "../local/protocol/event-codec.ts";
import { EventKind } from "../local/protocol/messages.ts";
import type { MsgpackReader } from "../local/protocol/msgpack-reader.ts";
import { decodeBooleanReply, decodeNilReply } from "../local/protocol/reply-codec.ts";
import { encodeUnwatch, encodeWatch } from "../local/protocol/request-encoder.ts";
import type { Connection } from "./connection.ts";
import { SessioncastError } from "./errors.ts";
import { limits } from "./limits.ts";

/**
 * A change to a session on any node. The type `missed`, with an empty `id`, means that events were
 * lost because the connection broke or this process was too slow.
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
  readonly prefix: string;
  readonly listener: (event: SessionEvent) => void;
  /** The id under which its events arrive on the present connection. */
  requestId: number;
  closed: boolean;
}

/** The watches of all clients of one connection, set up again after each reconnect. */
export class Watches {
  readonly #watchers = new Set<Watcher>();
  readonly #byRequest = new Map<number, Watcher>();
  /** The number of connections so far. */
  #connections = 0;

  async add(
    connection: Connection,
    client: object,
    prefix: string,
    listener: (event: SessionEvent) => void,
  ): Promise<Watch> {
    const watcher: Watcher = { client, prefix, listener, requestId: 0, closed: false };
    await this.#start(connection, watcher);
    this.#watchers.add(watcher);
    connection.hold();
    return { close: () => this.#close(connection, watcher) };
  }

  closeAll(connection: Connection, client: object): void {
    for (const watcher of this.#watchers)
      if (watcher.client === client) void this.#close(connection, watcher);
  }

  /** Sets up all watches on a new connection, and tells each that it may have missed events. */
  restart(connection: Connection): void {
    this.#connections += 1;
    for (const { requestId } of this.#watchers) this.#byRequest.delete(requestId);
    for (const watcher of this.#watchers) void this.#again(connection, watcher, this.#connections);
  }

  async #again(connection: Connection, watcher: Watcher, connections: number): Promise<void> {
    if (watcher.closed || connections !== this.#connections) return;
    try {
      await this.#start(connection, watcher);
      this.#tell(watcher, { type: "missed", id: "" });
    } catch {
      // The retry is for a timeout or a refusal. A new connection sets up all watches anyway.
      const retry = () => void this.#again(connection, watcher, connections);
      setTimeout(retry, limits.clientReconnectMsMax).unref();
    }
  }

  onEvents(requestId: number, reader: MsgpackReader): void {
    const watcher = this.#byRequest.get(requestId);
    for (const { kind, id } of decodeWatchEvents(reader)) {
      const type = typeOf[kind];
      if (type !== undefined && watcher !== undefined) this.#tell(watcher, { type, id });
    }
  }

  async #start(connection: Connection, watcher: Watcher): Promise<void> {
    try {
      await connection.request((writer, requestId) => {
        // The watcher is registered now, since events may follow the reply in the same read.
        watcher.requestId = requestId;
        this.#byRequest.set(requestId, watcher);
        encodeWatch(writer, requestId, watcher.prefix);
      }, decodeNilReply);
    } catch (error) {
      this.#byRequest.delete(watcher.requestId);
      // The sidecar may still set up a watch whose request has timed out.
      const isLate = error instanceof SessioncastError && error.code === "SESSIONCAST_TIMEOUT";
      if (isLate) void this.#end(connection, watcher.requestId);
      throw error;
    }
  }

  async #close(connection: Connection, watcher: Watcher): Promise<void> {
    if (watcher.closed) return;
    watcher.closed = true;
    const { requestId } = watcher;
    this.#watchers.delete(watcher);
    connection.release();
    this.#byRequest.delete(requestId);
    await this.#end(connection, requestId);
  }

  /** Without a connection there is nothing to end. */
  async #end(connection: Connection, watch: number): Promise<void> {
    const ended = connection.request(
      (writer, requestId) => encodeUnwatch(writer, requestId, watch),
      decodeBooleanReply,
    );
    await ended.catch(() => false);
  }

  /** Calls the listener after the socket's read has finished, so that its exception reaches the app. */
  #tell(watcher: Watcher, event: SessionEvent): void {
    process.nextTick(() => {
      if (!watcher.closed) watcher.listener(event);
    });
  }
}
