import { lstatSync, mkdirSync, readlinkSync, realpathSync, type Stats } from "node:fs";
import { tmpdir } from "node:os";
import { isAbsolute, join, resolve, sep } from "node:path";
import { codeOf } from "../../base/error-code.ts";
import { OperatorError } from "../../base/operator-error.ts";
import { isTrusted, makeWithMode } from "../../files/permissions.ts";
import { limits } from "./limits.ts";
import { type SocketAccess, unusable } from "./socket-access.ts";

/**
 * Walks to the directory of a socket as the kernel does, name by name, and makes what is missing.
 * Throws an OperatorError if a stranger could make this path lead elsewhere: apps would then
 * connect to whatever they find there. So the modes of the directories decide who gets sessions,
 * not only the mode of the socket.
 *
 * The kernel walks the same path later and finds the same. A name in a directory can be changed
 * only by users who may write to the directory, and in a sticky one only by the owner of the name
 * or of the directory. Each directory here is closed to others, or it is sticky and the next name
 * is ours or root's. That leaves root, this user, and the owners and groups of the directories,
 * whom the operator trusts by naming the path.
 */
export function prepareDirectory(directory: string, access: SocketAccess): void {
  const names = namesOf(resolve(directory));
  const temporary = temporaryDirectory();
  let at: string = sep;
  let links = 0;
  /** Whether anybody can make names in some directory on the way. */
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
    shared ||= isOpen(found);
    at = part;
  }
}

function namesOf(path: string): string[] {
  return path.split(sep).filter((name) => name !== "" && name !== ".");
}

/**
 * The system's temporary directory, with a separator at the end. It counts as shared whatever its
 * mode, since programs of all kinds put names there.
 */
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

/** `shared`: strangers may have put it there. */
function requireOurs(part: string, found: Stats, shared: boolean, access: SocketAccess): void {
  const ours = isTrusted(found.uid);
  if (found.isSymbolicLink()) {
    // Elsewhere a link is how the operator or the system arranges directories.
    if (shared) throw refused(part, "is a symbolic link", access);
    if (!ours) throw refused(part, "is a symbolic link of another user", access);
  } else if (!found.isDirectory()) throw refused(part, "is not a directory", access);
  else if (shared && !ours) throw refused(part, "belongs to another user", access);
  else if (isOpen(found) && !isSticky(found) && access.insecureDirectory !== true) {
    const { key, insecureDirectory } = access;
    const choice =
      ", or local.insecureDirectory where all who could do it may use the socket anyway";
    throw new OperatorError(
      "E_SOCKET_DIRECTORY",
      `everybody may replace what is in ${part}`,
      `Take that right away (chmod o-w), or set ${key} to a path in a directory of your own` +
        (insecureDirectory === undefined ? "" : choice),
    );
  }
}

function isOpen({ mode }: Stats): boolean {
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
