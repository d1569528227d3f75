import { createServer } from "node:net";
import type { SocketAccess } from "./socket-access.ts";
import { type SocketPath, takeSocketPath } from "./socket-file.ts";

/**
 * Keeps other processes from using what a path stands for, by listening there. The system ends that
 * with the process, however it dies, so nothing is left to clean up. Rejects with an OperatorError:
 * E_SOCKET_BUSY if another process holds the lock.
 */
export async function holdSocketLock(path: string, access: SocketAccess): Promise<SocketPath> {
  const server = createServer((socket) => socket.destroy());
  const { isHeld, release } = await takeSocketPath(server, path, access);
  server.on("error", () => {}).unref();
  return {
    isHeld,
    release() {
      release();
      server.close();
    },
  };
}
