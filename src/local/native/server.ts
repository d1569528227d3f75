import { limits as frameLimits } from "../protocol/limits.ts";
import { lockIdPrefix, type Verb } from "../protocol/messages.ts";
import { MsgpackWriter } from "../protocol/msgpack-writer.ts";
import { sidecarVersions, type Versions } from "../protocol/versions.ts";
import type { SessionService } from "../service.ts";
import type { Connection, Protocol } from "../socket/connection.ts";
import { limits as socketLimits } from "../socket/limits.ts";
import { type SocketOptions, SocketServer } from "../socket/socket-server.ts";
import { Waits } from "../waits.ts";
import { ChangeFeed } from "./change-feed.ts";
import { limits } from "./limits.ts";
import { type NativeContext, NativeProtocol } from "./native-protocol.ts";
import { RequestHandler } from "./request-handler.ts";
import { ServerCounters } from "./server-counters.ts";

export interface ServerOptions extends Omit<SocketOptions, "directClientsMax"> {
  readonly service: SessionService;
  /** The service whose waits the requests use that only read. By default it is `service`. */
  readonly forReads?: SessionService | undefined;
  /** The only verbs that are served; by default all. */
  readonly verbs?: ReadonlySet<Verb>;
  /** The counters of another server to go on with; by default it has its own. */
  readonly counters?: ServerCounters;
  /** The versions that it speaks. A test may pretend another. */
  readonly versions?: Versions;
  /** How many sessions in the near caches of clients are tracked at most. */
  readonly trackedMax?: number | undefined;
}

/** The server for this package's client library. */
export class LocalServer extends SocketServer<ServerCounters> {
  readonly waits = new Waits();
  readonly #context: NativeContext;

  constructor(options: ServerOptions) {
    const { service, forReads = service, counters = new ServerCounters() } = options;
    const writer = new MsgpackWriter();
    super(options, counters, writer);
    this.#context = {
      service,
      writer,
      counters,
      feed: new ChangeFeed(service, counters, options.trackedMax ?? limits.trackedMax, (events) =>
        this.connections.grew(events * socketLimits.localEventBytes),
      ),
      handler: new RequestHandler(
        { service, forReads },
        writer,
        counters,
        this.waits,
        options.verbs,
      ),
      versions: options.versions ?? sidecarVersions,
      // A socket that serves only some verbs gets no sessions, and may be open to more users.
      requestBytesMax: options.verbs
        ? frameLimits.smallFrameBytesMax
        : frameLimits.localFrameBytesMax,
      keyKinds: {
        isSession: () => true,
        isHeldLock: (id) => id.startsWith(lockIdPrefix) && service.get(id) !== undefined,
      },
    };
  }

  protected speak(connection: Connection): Protocol {
    return new NativeProtocol(connection, this.#context, this.isCrowded);
  }

  get isCrowded(): boolean {
    return this.connections.isNearlyFull;
  }

  get overLimits(): RequestHandler["overLimits"] {
    return this.#context.handler.overLimits;
  }

  /** The number of sessions in the near caches of clients. */
  get tracked(): number {
    return this.#context.feed.tracked;
  }

  /** The number of connections that watch. */
  get watching(): number {
    return this.#context.feed.watching;
  }
}

export function startServer(options: ServerOptions): Promise<LocalServer> {
  return new LocalServer(options).listen();
}
