import { createServer, type Server, type Socket } from "node:net";
import { OperatorError } from "../../base/operator-error.ts";
import { type SocketAccess, unusable } from "./socket-access.ts";
import { type SocketPath, takeSocketPath } from "./socket-file.ts";

export interface ListenerOptions {
  readonly path: string;
  readonly access: SocketAccess;
  /** How often to check that the socket is still at its path. */
  readonly lookMs: number;
  readonly onConnection: (socket: Socket) => void;
  readonly log: (event: string, fields: Readonly<Record<string, string | number>>) => void;
}

/**
 * Listens on a Unix socket and makes sure that clients find it. Cleaners of temporary files remove
 * it, and so does the end of a login, with everything below $XDG_RUNTIME_DIR. A socket cannot get
 * its name back, so a new one takes its place, and existing connections stay as they are.
 *
 * The path is checked at intervals and not by fs.watch. A watch ends with the directory that it is
 * on, needs one more for each directory above, and fails if the system has none left.
 */
export class Listener {
  readonly #options: ListenerOptions;
  readonly #timer: NodeJS.Timeout;
  #server: Server;
  #held: SocketPath;
  #fault: OperatorError | undefined;
  #isMending = false;
  #isClosed = false;

  private constructor(options: ListenerOptions, server: Server, held: SocketPath) {
    this.#options = options;
    this.#server = server;
    this.#held = held;
    this.#timer = setInterval(() => this.#look(), options.lookMs).unref();
  }

  /** Rejects with an OperatorError if the path cannot be taken. */
  static async open(options: ListenerOptions): Promise<Listener> {
    const [server, held] = await listen(options);
    return new Listener(options, server, held);
  }

  /** Why clients no longer find the socket at its path; undefined: they do. */
  get fault(): OperatorError | undefined {
    return this.#fault;
  }

  /** Gives the path back. Resolves when all connections have ended. */
  close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    this.#held.release();
    return new Promise((resolve) => {
      this.#server.close(() => resolve());
    });
  }

  #look(): void {
    if (this.#isMending) return;
    if (this.#held.isHeld() && this.#server.listening) this.#fault = undefined;
    else void this.#mend();
  }

  async #mend(): Promise<void> {
    const { path, access, log } = this.#options;
    this.#isMending = true;
    try {
      const [server, held] = await listen(this.#options);
      if (this.#isClosed) {
        held.release();
        server.close();
        return;
      }
      this.#server.close();
      this.#server = server;
      this.#held = held;
      this.#fault = undefined;
      log("socket_made_again", {});
    } catch (error) {
      this.#fault = error instanceof OperatorError ? error : unusable(path, error, access);
    } finally {
      this.#isMending = false;
    }
  }
}

async function listen(options: ListenerOptions): Promise<[Server, SocketPath]> {
  // A client that has ended its side still gets the replies that are due.
  const server = createServer({ allowHalfOpen: true }, options.onConnection);
  const held = await takeSocketPath(server, options.path, options.access);
  // Once it listens, an error is a failed accept: the system is short of something. It would fail
  // again at once, without end, so nothing is accepted until the next check.
  server.on("error", (error: NodeJS.ErrnoException) => {
    options.log("accept_failed", { code: error.code ?? "unknown" });
    server.close();
  });
  return [server, held];
}
