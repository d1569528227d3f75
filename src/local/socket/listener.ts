import { createServer, type Server, type Socket } from "node:net";
import { OperatorError } from "../../base/operator-error.ts";
import { type SocketAccess, unusable } from "./socket-access.ts";
import { type SocketPath, takeSocketPath } from "./socket-file.ts";

/** A Unix socket or a TCP port on which a server accepts connections. */
export interface Listening {
  /** Why a Unix socket is no longer at its path, or undefined if it is. */
  readonly fault?: OperatorError | undefined;
  /** Stops accepting, and releases the address. Resolves when all connections have ended. */
  close(): Promise<unknown>;
}

export interface ListenerOptions {
  readonly path: string;
  readonly access: SocketAccess;
  /** How often to check that the socket is still at its path. */
  readonly checkMs: number;
  readonly onConnection: (socket: Socket) => void;
  readonly log: (event: string, fields: Readonly<Record<string, string | number>>) => void;
}

/**
 * Listens on a Unix socket, and recreates it if its file disappears. Cleaners of temporary files
 * remove it, and so does a logout, with everything below $XDG_RUNTIME_DIR. An unlinked socket
 * cannot be linked again, so a new one replaces it; existing connections are not affected.
 *
 * The path is polled, because an fs.watch ends with its directory, needs another watch for each
 * parent directory, and fails if the system has none left.
 */
export class Listener implements Listening {
  readonly #options: ListenerOptions;
  readonly #timer: NodeJS.Timeout;
  #server: Server;
  #held: SocketPath;
  #fault: OperatorError | undefined;
  #isRecreating = false;
  #isClosed = false;

  private constructor(options: ListenerOptions, server: Server, held: SocketPath) {
    this.#options = options;
    this.#server = server;
    this.#held = held;
    this.#timer = setInterval(() => this.#check(), options.checkMs).unref();
  }

  /** Rejects with an OperatorError if the path cannot be taken. */
  static async open(options: ListenerOptions): Promise<Listener> {
    const [server, held] = await listen(options);
    return new Listener(options, server, held);
  }

  get fault(): OperatorError | undefined {
    return this.#fault;
  }

  close(): Promise<unknown> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    this.#held.release();
    return new Promise((resolve) => this.#server.close(resolve));
  }

  #check(): void {
    if (this.#isRecreating) return;
    if (this.#held.isHeld() && this.#server.listening) this.#fault = undefined;
    else void this.#recreate();
  }

  async #recreate(): Promise<void> {
    const { path, access, log } = this.#options;
    this.#isRecreating = true;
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
      this.#isRecreating = false;
    }
  }
}

async function listen(options: ListenerOptions): Promise<[Server, SocketPath]> {
  // A client that has half-closed still gets its outstanding replies.
  const server = createServer({ allowHalfOpen: true }, options.onConnection);
  const held = await takeSocketPath(server, options.path, options.access);
  // An error after `listen` is a failed accept, for lack of some system resource. Retrying at once
  // would spin, so nothing is accepted until the next check.
  server.on("error", (error: NodeJS.ErrnoException) => {
    options.log("accept_failed", { code: error.code ?? "unknown" });
    server.close();
  });
  return [server, held];
}
