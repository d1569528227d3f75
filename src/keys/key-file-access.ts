import { accessSync, constants, realpathSync, type Stats } from "node:fs";
import { basename, dirname, join } from "node:path";
import { OperatorError } from "../base/operator-error.ts";
import { shellWord } from "../base/shell-word.ts";
import { isInImage, isMountPoint } from "../files/container.ts";
import { isTrusted } from "../files/permissions.ts";
import { keyVariable } from "./key-file-text.ts";

/** Windows has no POSIX modes and owners, so neither is checked there. */
const hasModes = process.platform !== "win32";
const othersMask = 0o077;
const groupRead = 0o040;

/** The metadata of an opened key file, and the path by which it was opened. */
export interface OpenedKeyFile {
  readonly path: string;
  readonly found: Pick<Stats, "isFile" | "mode" | "uid">;
  /** Whether the file is in the service manager's credentials directory; see `isCredential`. */
  readonly credential: boolean;
  /** Set if the file is in a secret volume of Kubernetes; see `isInSecretVolume`. */
  readonly secretVolume?: { readonly gid: number } | undefined;
  readonly isPlatformSecret?: boolean;
}

/** Throws OperatorError: E_KEY_FILE (no file), E_KEY_MODE (not private). */
export function requirePrivate(file: OpenedKeyFile, accepts: (owner: number) => boolean): void {
  const { path, found } = file;
  if (!found.isFile()) {
    throw new OperatorError("E_KEY_FILE", `${path} is not a regular file`, "Name a key file");
  }
  if (!hasModes || file.isPlatformSecret) return;
  if (!accepts(found.uid)) {
    throw new OperatorError(
      "E_KEY_MODE",
      `the key file ${path} belongs to another user (${found.uid})`,
      `Give it to the user that runs the sidecar: chown ${userId()} ${shellWord(path)}`,
    );
  }
  if ((found.mode & othersMask & ~maskOfList(file) & ~maskOfPod(file)) === 0) return;
  const mode = (found.mode & 0o777).toString(8).padStart(4, "0");
  const remedy = file.secretVolume
    ? "Set defaultMode: 0440 on the volume and fsGroup on the pod"
    : remedyOfMode("600", path, keyVariable);
  throw new OperatorError(
    "E_KEY_MODE",
    `the key file ${path} is open to others than its owner (mode ${mode})`,
    `${remedy}, and change the keys if somebody may have read them`,
  );
}

/** Nobody can change a mounted file from inside a container. */
export function remedyOfMode(change: string, path: string, variable: string): string {
  if (!isInImage() && !isMountPoint(path)) return `Run chmod ${change} ${shellWord(path)}`;
  return `Mount it with owner ${userId()} and mode 0400, or pass its content in ${variable}`;
}

/**
 * Swarm and Podman mount each secret as a file of its own, root's and of mode 0444. Only that
 * container sees it. `real` is the path of the file without links.
 */
export function isPlatformSecret(real: string, { mode, uid }: Stats): boolean {
  return isTrusted(uid) && (mode & 0o222) === 0 && isMountPoint(real);
}

/**
 * systemd lets the user of a service read root's credential by an access control list. Its mask
 * shows as a right of the group, which has none, and nobody can take it away.
 */
function maskOfList({ found, credential }: OpenedKeyFile): number {
  return credential && found.uid === 0 ? groupRead : 0;
}

/**
 * The files of a Kubernetes secret belong to root, so `fsGroup` is the only private way to let the
 * sidecar read them. Only containers that mount the volume can use that group's permission.
 */
function maskOfPod({ found, secretVolume }: OpenedKeyFile): number {
  if (secretVolume === undefined || found.uid !== 0) return 0;
  return process.getgroups?.().includes(secretVolume.gid) ? groupRead : 0;
}

/**
 * Recognises the layout of the kubelet: the files are in a directory "..<time>", to which the link
 * "..data" beside it leads. A read-only mount would prove less: systemd's ProtectSystem= makes
 * all of /etc one. `real` is the path of the file without links.
 */
export function isInSecretVolume(real: string): boolean {
  const version = directoriesTo(real).findLast((directory) => basename(directory).startsWith(".."));
  if (version === undefined) return false;
  try {
    return realpathSync(join(dirname(version), "..data")) === version;
  } catch {
    return false;
  }
}

/**
 * Whether a file is directly in the directory that CREDENTIALS_DIRECTORY names. `real` is where the
 * file is without links: one in there may lead anywhere.
 */
export function isCredential(real: string, directory: string | undefined): boolean {
  if (directory === undefined) return false;
  try {
    return dirname(real) === realpathSync(directory);
  } catch {
    return false;
  }
}

/** Whether this process may edit a file of `owner`. Root may edit any, as it keeps the owner. */
export function mayEdit(owner: number): boolean {
  return isTrusted(owner) || userId() === 0;
}

/** Says how to make a file readable after opening it has failed with EACCES. */
export function remedyOfDenied(path: string): string {
  const closed = directoriesTo(path).find((directory) => !isPassable(directory));
  if (closed === undefined) {
    return `Give it to the user that runs the sidecar: chown ${userId()} ${shellWord(path)}`;
  }
  return `Let user ${userId()} enter ${closed}, or put the file where that user may go`;
}

/** Returns the ancestor directories of a path, the outermost first. */
function directoriesTo(path: string): string[] {
  const parent = dirname(path);
  return parent === path ? [] : [...directoriesTo(parent), parent];
}

function isPassable(directory: string): boolean {
  try {
    accessSync(directory, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

export function userId(): number {
  return process.getuid?.() ?? 0;
}
