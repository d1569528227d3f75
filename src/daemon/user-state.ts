import { existsSync, mkdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { codeOf } from "../base/error-code.ts";
import { type Configuration, hasKey } from "../configuration/configuration.ts";
import { schema } from "../configuration/configuration-schema.ts";
import { makeWithMode } from "../files/permissions.ts";
import { ensureKeyFile } from "../keys/key-file.ts";
import { newKeyFile } from "../keys/key-file-edit.ts";
import { stateDirectory } from "../local/socket/project-files.ts";
import type { Log } from "./log/log.ts";
import { NodeKeys } from "./node-keys.ts";

/**
 * What a sidecar without a key takes from its user's state folder. Every account of a host can use
 * loopback, so only a key keeps the others out. That key stays out of the configuration, where a key
 * means that the operator has set one, and so permits a network, a directory and a backing store.
 */
export interface UserState {
  readonly keys: NodeKeys;
  /** Undefined if the key lasts only for this run. */
  readonly keyFile: string | undefined;
  /** Where the node keeps its sessions, or "" for nowhere. */
  readonly directory: string;
}

/**
 * Returns undefined if the settings have a key, refuse one, or need the operator's. `mayUseDisk` is for
 * the one sidecar of a user that has the default socket. Throws OperatorError if the key file is bad.
 */
export function openUserState(
  { cluster, gossip, sessions, backing }: Configuration,
  mayUseDisk: boolean,
  log: Pick<Log, "warn">,
): UserState | undefined {
  if (hasKey(gossip) || gossip.insecurePlaintext) return undefined;
  if (sessions.directory !== "" || backing.url !== "") return undefined;
  const keyFile = provideKeyFile(log);
  if (keyFile === undefined) {
    return { keys: new NodeKeys("", undefined, newKeyFile().text), keyFile, directory: "" };
  }
  const hasDisk = mayUseDisk && sessions.defaultDisk;
  const directory = hasDisk ? diskIn(dirname(keyFile), cluster, log) : "";
  return { keys: new NodeKeys(keyFile), keyFile, directory };
}

function provideKeyFile(log: Pick<Log, "warn">): string | undefined {
  let folder = "the home directory";
  let reason = "it belongs to another user";
  try {
    folder = stateDirectory();
    if (makeOwnFolder(folder)) return ensureKeyFile(join(folder, "key"));
  } catch (error) {
    reason = codeOf(error) ?? "unknown error";
  }
  const text =
    `no key can be kept in ${folder} (${reason}), so this sidecar meets no other, and its ` +
    "sessions end with it: set XDG_STATE_HOME to a directory of this user, or add --key-file";
  log.warn("key_temporary", { text });
  return undefined;
}

/** Under sudo, HOME may be another user's. A folder of root there would lock that user out. */
function makeOwnFolder(folder: string): boolean {
  const user = process.getuid?.();
  let existing = folder;
  while (!existsSync(existing)) existing = dirname(existing);
  if (user === 0 && statSync(existing).uid !== 0) return false;
  makeWithMode(0o700, () => mkdirSync(folder, { recursive: true }));
  return statSync(folder).uid === user;
}

/** Each cluster has a directory of its own, since a node warns of another cluster's files. */
function diskIn(folder: string, cluster: string, log: Pick<Log, "warn">): string {
  const directory = join(folder, `disk-${cluster}`);
  if (schema["sessions.directory"].read(directory) !== undefined) return directory;
  const text =
    `the path ${directory} is too long or unusable, so sessions end with this sidecar: ` +
    "set XDG_STATE_HOME to a short path";
  log.warn("disk_unused", { text });
  return "";
}
