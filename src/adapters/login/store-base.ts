import { EventEmitter } from "node:events";
import type { Client, DestroyAllResult } from "../../client/connect.ts";
import type { OwnerId } from "../engine/owner-id.ts";
import { SessionEngine } from "../engine/session-engine.ts";
import type { SourceWrapper } from "../engine/session-source.ts";
import type { StoreOptions } from "../engine/store-options.ts";
import * as logins from "./logins.ts";

/**
 * What the stores share, apart from that for Express, which must extend express-session's class.
 *
 * A store emits:
 * - `disconnect` and `connect` when the connection to the sidecar is lost and restored;
 * - `unavailable` when a request continues without its session;
 * - `dropped` when a request continues although its changes could not be saved;
 * - `behind` when, with `consistency: "session"`, an earlier write did not arrive in time.
 */
export abstract class StoreBase<Data = unknown> extends EventEmitter {
  readonly #engine: SessionEngine;

  constructor(engineOf: (events: EventEmitter) => SessionEngine) {
    super();
    this.#engine = engineOf(this);
  }

  /** This is a getter so that printing or serializing a store does not show the engine. */
  protected get engine(): SessionEngine {
    return this.#engine;
  }

  /** The client through which this store talks to the sidecar. */
  get client(): Client {
    return this.#engine.client;
  }

  /** The `prefix` option: the client and the command line see it before each session id. */
  get prefix(): string {
    return this.#engine.sessions.prefix;
  }

  /** Ends a user's sessions on all nodes, apart from the id `except`. It needs `owner`. */
  destroyAll(
    owner: OwnerId,
    { except }: { readonly except?: string | undefined } = {},
  ): Promise<DestroyAllResult> {
    return this.#engine.destroyAll(owner, except);
  }

  /** Lists a user's sessions, newest first. `current` is the id of the caller's. It needs `owner`. */
  listLogins(owner: OwnerId, options: logins.ListOptions = {}): Promise<logins.LoginList<Data>> {
    return logins.listLogins(this.#engine, owner, options);
  }

  /** Ends the user's sessions with this handle or these handles from `listLogins`, on all nodes. */
  destroyLogin(owner: OwnerId, handle: logins.Handles): Promise<logins.Ended> {
    return logins.destroyLogin(this.#engine, owner, handle);
  }
}

/** A store that takes all options, as for Fastify and Koa. */
export abstract class ClosableStore<Data> extends StoreBase<Data> {
  constructor(options: StoreOptions, wrapSource?: SourceWrapper) {
    super((events) => new SessionEngine(options, events, wrapSource));
  }

  /** Detaches the store from its client, and closes the client if the store created it. */
  close(): Promise<void> {
    return this.engine.close();
  }
}
