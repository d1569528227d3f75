import { createServer, type Server, type Socket } from "node:net";
import { OperatorError } from "../../base/operator-error.ts";
import { limits } from "./limits.ts";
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
  readonly onConnection: (socket: Socket) => void;
  /** Called when the connections that have waited at an inherited socket are about to be accepted. */
  readonly onTakeover: () => void;
  readonly log: (event: string, fields: Readonly<Record<string, string | number>>) => void;
}

/**
 * Listens on a Unix socket, and recreates it if its file disappears. Cleaners of temporary files
 * remove it, and so does a logout, with everything below $XDG_RUNTIME_DIR. An unlinked socket
 * cannot be linked again, so a new one replaces it; existing connections are not affected.
 *
 * The path is polled, because an fs.watch ends with its directory, needs another watch for each
 * parent directory, and fails if the system has none left.
 *
 * Rejects with an OperatorError if the path cannot be taken.
 */
export async function listenOnPath(options: ListenerOptions): Promise<Listening> {
  const { path, access, log } = options;
  let [server, held] = await listen(options);
  let fault: OperatorError | undefined;
  let isRecreating = false;
  let isClosed = false;
  const recreate = async () => {
    isRecreating = true;
    try {
      const [newServer, newHeld] = await listen(options);
      if (isClosed) {
        newHeld.release();
        newServer.close();
        return;
      }
      server.close();
      [server, held] = [newServer, newHeld];
      fault = undefined;
      log("socket_made_again", {});
    } catch (error) {
      fault = error instanceof OperatorError ? error : unusable(path, error, access);
    } finally {
      isRecreating = false;
    }
  };
  const timer = setInterval(() => {
    if (isRecreating) return;
    if (held.isHeld() && server.listening) fault = undefined;
    else void recreate();
  }, limits.localSocketCheckMs).unref();
  return {
    get fault() {
      return fault;
    },
    close() {
      isClosed = true;
      clearInterval(timer);
      held.release();
      return new Promise((resolve) => server.close(resolve));
    },
  };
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
