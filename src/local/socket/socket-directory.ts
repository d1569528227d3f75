import {
  accessSync,
  constants,
  existsSync,
  lstatSync,
  mkdirSync,
  readlinkSync,
  realpathSync,
  type Stats,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, isAbsolute, join, resolve, sep } from "node:path";
import { codeOf } from "../../base/error-code.ts";
import { OperatorError } from "../../base/operator-error.ts";
import { isTrusted, makeWithMode } from "../../files/permissions.ts";
import { limits } from "./limits.ts";
import { type SocketAccess, unusable } from "./socket-access.ts";

/**
 * Resolves a socket's directory component by component, as the kernel does, and creates what is
 * missing. Throws an OperatorError if an untrusted user could redirect the path, since apps would
 * send their sessions to whatever listens there. The socket's own mode cannot prevent that.
 *
 * The check stays valid afterwards. A directory entry can be changed only by users who may write to
 * the directory, and in a sticky one only by the owner of the entry or of the directory. Each
 * directory here is not world-writable, or it is sticky and the next entry is ours or root's. That
 * leaves root, this user, and the directories' owners and groups, whom the operator trusts.
 */
export function prepareDirectory(directory: string, access: SocketAccess): void {
  const names = namesOf(resolve(directory));
  const temporary = temporaryDirectory();
  let at: string = sep;
  let links = 0;
  /** True once the path has passed through a world-writable directory. */
  let shared = false;
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    const part = join(at, name);
    const found = findOrMake(part, access);
    requireOurs(part, found, shared || part.startsWith(temporary), access);
    if (found.isSymbolicLink()) {
      links += 1;
      if (links > limits.localSocketLinksMax) throw refused(part, "is a loop of links", access);
      const target = readlinkSync(part);
      if (isAbsolute(target)) at = sep;
      names.unshift(...namesOf(target));
      continue;
    }
    shared ||= isWorldWritable(found);
    at = part;
  }
}

/** Throws unless this user can write to the directory, or create it. Nothing is created. */
export function checkDirectory(directory: string, access: SocketAccess): void {
  let there = resolve(directory);
  while (!existsSync(there)) there = dirname(there);
  prepareDirectory(there, access);
  try {
    accessSync(there, constants.W_OK);
  } catch (cause) {
    throw unusable(there, cause, access);
  }
}

function namesOf(path: string): string[] {
  return path.split(sep).filter((name) => name !== "" && name !== ".");
}

/** Ends with a separator. It counts as shared whatever its mode, since all programs use it. */
function temporaryDirectory(): string {
  try {
    return join(realpathSync(tmpdir()), sep);
  } catch {
    return join(resolve(tmpdir()), sep);
  }
}

function findOrMake(part: string, access: SocketAccess): Stats {
  try {
    const found = lstatSync(part, { throwIfNoEntry: false });
    if (found !== undefined) return found;
    make(part, access.directoryMode);
    return lstatSync(part);
  } catch (cause) {
    throw unusable(part, cause, access);
  }
}

function make(part: string, mode: number): void {
  try {
    makeWithMode(mode, () => mkdirSync(part));
  } catch (cause) {
    // A server that starts at the same moment may have made it. The caller checks what it is.
    if (codeOf(cause) !== "EEXIST") throw cause;
  }
}

/** `shared` means that an untrusted user may have created the entry. */
function requireOurs(part: string, found: Stats, shared: boolean, access: SocketAccess): void {
  const ours = isTrusted(found.uid);
  if (found.isSymbolicLink()) {
    // Outside shared directories, links are a normal part of the system's layout.
    if (shared) throw refused(part, "is a symbolic link", access);
    if (!ours) throw refused(part, "is a symbolic link of another user", access);
  } else if (!found.isDirectory()) throw refused(part, "is not a directory", access);
  else if (shared && !ours) throw refused(part, "belongs to another user", access);
  else if (isWorldWritable(found) && !isSticky(found) && !access.insecureDirectory) {
    throw new OperatorError(
      "E_SOCKET_DIRECTORY",
      `everybody may replace what is in ${part}`,
      `Take that right away (chmod o-w), or set ${access.key} to a path in a directory of your own` +
        ", or local.insecureDirectory where all who could do it may use the socket anyway",
    );
  }
}

function isWorldWritable({ mode }: Stats): boolean {
  return (mode & 0o002) !== 0;
}

function isSticky({ mode }: Stats): boolean {
  return (mode & 0o1000) !== 0;
}

function refused(part: string, fault: string, { key }: SocketAccess): OperatorError {
  return new OperatorError(
    "E_SOCKET_DIRECTORY",
    `${part}, which is to hold the socket, ${fault}`,
    `Remove it, or set ${key} to a path in a directory of your own`,
  );
}
