import { randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  fsyncSync,
  linkSync,
  lstatSync,
  mkdirSync,
  openSync,
  realpathSync,
  renameSync,
  type Stats,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { codeOf } from "../base/error-code.ts";
import { OperatorError } from "../base/operator-error.ts";
import { shellWord } from "../base/shell-word.ts";
import { isTrusted, makeWithMode } from "../files/permissions.ts";
import { syncDirectory } from "../files/sync-directory.ts";
import { decodeText, readBytes } from "../files/text-file.ts";
import {
  isCredential,
  isInSecretVolume,
  isPlatformSecret,
  mayEdit,
  remedyOfDenied,
  requirePrivate,
} from "./key-file-access.ts";
import { type Edited, newKeyFile } from "./key-file-edit.ts";
import { type KeyFileContent, parseKeyFile } from "./key-file-text.ts";
import { limits } from "./limits.ts";

const ownMode = 0o600;
const ownDirectoryMode = 0o700;

/** Where `sessioncast keygen` writes unless told otherwise. */
export const defaultKeyFile = "/etc/sessioncast/key";

/**
 * Reads a key file. For a systemd credential, the group's read bit may be only an ACL mask.
 * Throws OperatorError: E_KEY_FILE (missing, unreadable, malformed), E_KEY_MODE (not private).
 */
export function readKeyFile(path: string, credentialsDirectory?: string): KeyFileContent {
  return parseKeyFile(readSecret(path, isTrusted, credentialsDirectory).text, path);
}

/**
 * Makes a file of mode 0600 with new keys, and in mode 0700 the directories that it needs, whatever
 * the umask. Throws OperatorError: E_KEY_EXISTS, E_KEY_FILE.
 */
export function createKeyFile(path: string): Edited {
  const made = newKeyFile();
  const changed = directoriesChangedBy(resolve(path));
  try {
    makeWithMode(ownDirectoryMode, () => mkdirSync(dirname(resolve(path)), { recursive: true }));
  } catch (cause) {
    throw unwritable(path, cause);
  }
  try {
    writePrivate(path, made.text);
    for (const directory of changed) syncDirectory(directory);
  } catch (cause) {
    throw codeOf(cause) === "EEXIST" ? exists(path, cause) : unwritable(path, cause);
  }
  return made;
}

/**
 * Makes a key file in an existing directory unless there is one, and returns its path. The file gets
 * its name when it is complete, so processes that start together all read the same whole key.
 */
export function ensureKeyFile(path: string): string {
  if (existsSync(path)) return path;
  const temporary = temporaryBeside(path);
  writePrivate(temporary, newKeyFile().text);
  try {
    linkSync(temporary, path);
  } catch (cause) {
    if (codeOf(cause) !== "EEXIST") throw cause;
  } finally {
    unlinkSync(temporary);
  }
  syncDirectory(dirname(path));
  return path;
}

function temporaryBeside(path: string): string {
  return join(dirname(path), `.${basename(path)}-${randomBytes(4).toString("hex")}`);
}

/** The directories that get a new entry when this path is created with its missing parents. */
function directoriesChangedBy(path: string): string[] {
  const parent = dirname(path);
  if (parent === path) return [];
  return existsSync(parent) ? [parent] : [parent, ...directoriesChangedBy(parent)];
}

/**
 * Replaces the file atomically with the edited text, and keeps its owner. If the path is a
 * symbolic link, its target is replaced. Throws OperatorError: as `readKeyFile`, and
 * E_KEY_CHANGED (another file has taken its place since it was read).
 */
export function editKeyFile<T extends Pick<Edited, "text">>(
  path: string,
  edit: (text: string, file: string) => T,
): T {
  const secret = readSecret(path, mayEdit);
  const edited = edit(secret.text, path);
  if (edited.text === secret.text) return edited;
  try {
    replaceFile(secret, edited.text);
  } catch (cause) {
    throw cause instanceof OperatorError ? cause : unwritable(path, cause);
  }
  return edited;
}

/** A key file as it was read, with the real path that it had then. */
interface Secret {
  readonly path: string;
  readonly real: string;
  readonly text: string;
  readonly found: Stats;
}

function readSecret(
  path: string,
  accepts: (owner: number) => boolean,
  credentialsDirectory?: string,
): Secret {
  try {
    const real = realpathSync(path);
    let found!: Stats;
    const bytes = readBytes(real, limits.keyFileBytesMax, (opened) => {
      found = opened;
      const credential = isCredential(real, credentialsDirectory);
      const secretVolume = isInSecretVolume(real) ? { gid: found.gid } : undefined;
      const origin = { credential, secretVolume, isPlatformSecret: isPlatformSecret(real, found) };
      requirePrivate({ path, found, ...origin }, accepts);
    });
    const text = bytes && decodeText(bytes, "E_KEY_FILE", `the key file ${path}`);
    if (text !== undefined) return { path, real, text, found };
  } catch (cause) {
    throw cause instanceof OperatorError ? cause : unreadable(path, cause);
  }
  throw new OperatorError(
    "E_KEY_FILE",
    `the key file ${path} has more than ${limits.keyFileBytesMax} bytes`,
    "Name a key file; shorten its comments",
  );
}

/** Creates a private file. Fails with EEXIST if the path exists, even as a symbolic link. */
function writePrivate(path: string, text: string, owner?: Stats): void {
  const descriptor = openSync(path, "wx", ownMode);
  try {
    // The umask may have taken even the owner's permissions.
    fchmodSync(descriptor, ownMode);
    if (owner !== undefined && owner.uid !== fstatSync(descriptor).uid) {
      fchownSync(descriptor, owner.uid, owner.gid);
    }
    writeFileSync(descriptor, text);
    fsyncSync(descriptor);
  } catch (cause) {
    unlinkSync(path);
    throw cause;
  } finally {
    closeSync(descriptor);
  }
}

function replaceFile(secret: Secret, text: string): void {
  const { real, found } = secret;
  const temporary = temporaryBeside(real);
  writePrivate(temporary, text, found);
  try {
    requireUnchanged(secret);
    renameSync(temporary, real);
  } catch (cause) {
    unlinkSync(temporary);
    throw cause;
  }
  syncDirectory(dirname(real));
}

/** Throws if the file has changed since it was read, because the edit would undo that change. */
function requireUnchanged({ path, real, found }: Secret): void {
  const present = lstatSync(real, { throwIfNoEntry: false });
  // A new file may reuse the inode number of a removed one, so the time is compared as well.
  const isSame =
    present !== undefined &&
    present.dev === found.dev &&
    present.ino === found.ino &&
    present.mtimeMs === found.mtimeMs;
  if (isSame) return;
  throw new OperatorError(
    "E_KEY_CHANGED",
    `the key file ${path} was changed or replaced by somebody else meanwhile`,
    "Nothing was written; see who else works on it, and run the command again",
  );
}

function unreadable(path: string, cause: unknown): OperatorError {
  const code = codeOf(cause) ?? "unknown error";
  const remedy =
    code === "ENOENT"
      ? `Copy it from a node that has it, or make a new one: sessioncast keygen ${shellWord(path)}`
      : remedyOfDenied(path);
  const fact = `the key file ${path} cannot be read (${code})`;
  return new OperatorError("E_KEY_FILE", fact, remedy, { cause });
}

function exists(path: string, cause: unknown): OperatorError {
  if (lstatSync(path, { throwIfNoEntry: false })?.isDirectory()) {
    const remedy = `Name a file in it: sessioncast keygen ${shellWord(join(path, "key"))}`;
    return new OperatorError("E_KEY_EXISTS", `${path} is a directory`, remedy, { cause });
  }
  return new OperatorError(
    "E_KEY_EXISTS",
    `${path} exists, and keys that are lost cannot be had again`,
    "Name another file, or add a key to this one: sessioncast keygen --add",
    { cause },
  );
}

function unwritable(path: string, cause: unknown): OperatorError {
  return new OperatorError(
    "E_KEY_FILE",
    `the key file ${path} cannot be written (${codeOf(cause) ?? "unknown error"})`,
    "Name a file in a directory that this user may write to, or run the command as root",
    { cause },
  );
}
