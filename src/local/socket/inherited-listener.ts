import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { dirname } from "node:path";
import { OperatorError } from "../../base/operator-error.ts";
import { listenOn } from "./inherited-sockets.ts";
import type { ListenerOptions, Listening } from "./listener.ts";
import { prepareDirectory } from "./socket-directory.ts";
import { octal, socketAt } from "./socket-file.ts";

/**
 * Listens on a Unix socket that a supervisor holds. Its file is never removed or recreated, or the
 * next sidecar would inherit a socket that no path leads to. Rejects with an OperatorError if more
 * users can connect than the configuration allows.
 */
export async function listenOnInherited(
  options: ListenerOptions,
  inherited: Socket,
  opening?: Promise<void>,
): Promise<Listening> {
  const { path, access, log } = options;
  prepareDirectory(dirname(path), access);
  const file = socketAt(path);
  if (file === undefined) throw removed(path);
  // Connecting requires write permission, so only those bits matter.
  if ((file.mode & 0o022 & ~access.mode) !== 0) {
    throw new OperatorError(
      "E_SOCKET_MODE",
      `the inherited socket ${path} has the mode ${octal(file.mode & 0o777)}, ` +
        `wider than ${octal(access.mode)}`,
      `Write SocketMode=${octal(access.mode)} in sessioncast.socket`,
    );
  }
  const server = createServer({ allowHalfOpen: true }, options.onConnection);
  let isClosed = false;
  const listen = async (): Promise<void> => {
    if (isClosed) return;
    options.onTakeover();
    await listenOn(server, inherited);
  };
  // A late failure is left unhandled, so that it ends the process as an early one does.
  if (opening === undefined) await listen();
  else void opening.then(listen);
  server.on("error", ({ code = "unknown" }: NodeJS.ErrnoException) =>
    log("accept_failed", { code }),
  );
  return {
    get fault() {
      return socketAt(path) === undefined ? removed(path) : undefined;
    },
    close() {
      isClosed = true;
      return once(server.close(), "close");
    },
  };
}

function removed(path: string): OperatorError {
  return new OperatorError(
    "E_SOCKET_INHERITED",
    `the file of the inherited socket ${path} was removed`,
    "Run systemctl restart sessioncast.socket, and keep RuntimeDirectoryPreserve=yes in the service",
  );
}
