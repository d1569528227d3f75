import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { linkSync, lstatSync, type Stats, unlinkSync } from "node:fs";
import type { Server } from "node:net";
import { basename, dirname, join, resolve } from "node:path";
import { codeOf } from "../../base/error-code.ts";
import { OperatorError } from "../../base/operator-error.ts";
import { isTrusted, makeWithMode } from "../../files/permissions.ts";
import { limits } from "./limits.ts";
import { ownerAndGroup, type SocketAccess, unusable } from "./socket-access.ts";
import { prepareDirectory } from "./socket-directory.ts";
import { probeSocket } from "./socket-probe.ts";

export interface SocketPath {
  /** Whether the path still leads to the socket. */
  isHeld(): boolean;
  /** Removes the file, unless another server has replaced it. It is idempotent. */
  release(): void;
}

/**
 * Listens on a Unix socket whose permissions are never wider than `access`. A dead server's socket
 * is replaced. A live server's socket, another user's, or any other file is reported and kept.
 *
 * A file may be replaced between check and use, so the checks only improve error messages: bind and
 * link fail if the name exists, even as a dangling link, and unlink never follows a link. Only the
 * removal of a stale socket relies on the check just before it. `prepareDirectory` says who could
 * replace the file or the directories.
 */
export async function takeSocketPath(
  server: Server,
  path: string,
  access: SocketAccess = ownerAndGroup,
): Promise<SocketPath> {
  const directory = dirname(resolve(path));
  // The socket is bound to a temporary name and then hard-linked to the path. A link never replaces
  // a file, so if two servers start together, one fails. On close, libuv unlinks the bound name
  // whoever owns it by then, so it must be unique. It is random, so that nobody can take it first.
  const temporaryName = join(directory, `.${randomBytes(4).toString("base64url")}`);
  requireShort(access, path, resolve(path), temporaryName);
  prepareDirectory(directory, access);
  await clearPath(path, access);
  // `listen` creates the file synchronously.
  makeWithMode(access.mode, () => server.listen(temporaryName, limits.localAcceptQueueMax));
  await once(server, "listening").catch((cause) => {
    throw unusableFileError(path, cause, access);
  });
  try {
    requireMode(path, lstatSync(temporaryName), access);
    linkSync(temporaryName, path);
  } catch (cause) {
    server.close();
    if (cause instanceof OperatorError) throw cause;
    if (codeOf(cause) !== "EEXIST") throw unusableFileError(path, cause, access);
    throw busy(path, "a process that started at the same moment", access, cause);
  }
  const own = lstatSync(path);
  unlinkSync(temporaryName);
  const isHeld = () => isSameFile(socketAt(path), own);
  return {
    isHeld,
    release() {
      if (isHeld()) removeIfPresent(path);
    },
  };
}

/**
 * Checks the mode, since a default ACL on the directory overrides the umask. No client has been
 * accepted yet: that takes a turn of the event loop.
 */
function requireMode(path: string, { mode }: Stats, access: SocketAccess): void {
  const wider = mode & 0o777 & ~access.mode;
  if (wider === 0) return;
  throw new OperatorError(
    "E_SOCKET_MODE",
    `${dirname(path)} gives what is made in it the mode ${octal(mode & 0o777)}, ` +
      `wider than ${octal(access.mode)}`,
    `Remove its default access list (setfacl -k), or set ${access.key} to another path`,
  );
}

export function octal(mode: number): string {
  return mode.toString(8).padStart(4, "0");
}

function requireShort({ key }: SocketAccess, path: string, ...names: readonly string[]): void {
  const bytes = Math.max(...names.map((name) => Buffer.byteLength(name)));
  if (bytes <= limits.localSocketPathBytesMax) return;
  throw new OperatorError(
    "E_SOCKET_PATH",
    `the socket path ${path} needs ${bytes} bytes; the system takes at most ` +
      `${limits.localSocketPathBytesMax}`,
    `Set ${key} to a shorter path`,
  );
}

async function clearPath(path: string, access: SocketAccess): Promise<void> {
  const stale = await findStale(path, access);
  if (stale === undefined) return;
  // Another server may have replaced the file since the probe. Its file may even reuse the inode
  // number, but not the ctime.
  const now = statIfPresent(path, access);
  if (now === undefined || !isSameFile(now, stale) || now.ctimeMs !== stale.ctimeMs) return;
  try {
    removeIfPresent(path);
  } catch (cause) {
    throw unusableFileError(path, cause, access);
  }
}

/** Returns a dead server's socket at this path, if any. Throws if any other file is there. */
export async function findStale(path: string, access: SocketAccess): Promise<Stats | undefined> {
  const found = statIfPresent(path, access);
  if (found === undefined) return undefined;
  if (found.isSymbolicLink()) throw inTheWay(path, "is a symbolic link, not a socket", access);
  if (!found.isSocket()) throw inTheWay(path, "exists and is not a socket", access);
  const use = await probeSocket(path);
  switch (use.kind) {
    case "live":
      throw busy(path, use.owner, access);
    case "unknown":
      throw unusableFileError(path, use.cause, access);
    case "gone":
      return undefined;
    case "stale":
      // The other user may have bound it, and be about to listen.
      if (!isTrusted(found.uid)) throw inTheWay(path, "is a socket of another user", access);
      return found;
  }
}

function statIfPresent(path: string, access: SocketAccess): Stats | undefined {
  try {
    return lstatSync(path, { throwIfNoEntry: false });
  } catch (cause) {
    throw unusableFileError(path, cause, access);
  }
}

function inTheWay(path: string, fault: string, { key }: SocketAccess): OperatorError {
  return new OperatorError(
    "E_SOCKET_FILE",
    `${path} ${fault}`,
    `Move it away, or set ${key} to another path`,
  );
}

function busy(path: string, owner: string, { key }: SocketAccess, cause?: unknown): OperatorError {
  return new OperatorError(
    "E_SOCKET_BUSY",
    `${owner} already serves ${path}`,
    // The variable is still there only if the sockets were meant for another process.
    process.env.LISTEN_FDS === undefined
      ? `Stop it, or set ${key} to another path`
      : "If systemd holds it, run sessioncast start directly, or with exec in a wrapper script: " +
          "LISTEN_PID names another process",
    { cause },
  );
}

function unusableFileError(path: string, cause: unknown, access: SocketAccess): OperatorError {
  return unusable(`${basename(path)} in ${dirname(path)}`, cause, access);
}

/** `rmSync` would lose the code of an error such as EROFS, on which the remedy depends. */
function removeIfPresent(path: string): void {
  try {
    unlinkSync(path);
  } catch (cause) {
    if (codeOf(cause) !== "ENOENT") throw cause;
  }
}

/** Returns undefined if the path leads to no socket, for whatever reason. */
export function socketAt(path: string): Stats | undefined {
  try {
    const file = lstatSync(path);
    return file.isSocket() ? file : undefined;
  } catch {
    return undefined;
  }
}

function isSameFile(left: Stats | undefined, right: Stats): boolean {
  return left?.ino === right.ino && left.dev === right.dev;
}
