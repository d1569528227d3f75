import { existsSync, mkdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { codeOf } from "../base/error-code.ts";
import { OperatorError } from "../base/operator-error.ts";
import {
  type Configuration,
  hasKey,
  type LoadedConfiguration,
} from "../configuration/configuration.ts";
import { schema } from "../configuration/configuration-schema.ts";
import { makeWithMode } from "../files/permissions.ts";
import { ensureKeyFile } from "../keys/key-file.ts";
import { newKeyFile } from "../keys/key-file-edit.ts";
import { stateDirectory } from "../local/socket/project-files.ts";
import { checkDirectory } from "../local/socket/socket-directory.ts";
import type { Warning } from "./health/warnings.ts";
import { limits } from "./limits.ts";
import type { Log } from "./log/log.ts";
import { NodeKeys } from "./node-keys.ts";
import { diskAccessOf } from "./storage/session-disk.ts";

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
  /** Says why the node has no disk, if it should have one. */
  readonly warning?: Warning;
}

type Disk = Pick<UserState, "directory" | "warning">;

/**
 * Returns undefined if the settings have a key, refuse one, or need the operator's. `mayUseDisk` is for
 * the one sidecar of a user that has the default socket. Throws OperatorError if the key file is bad.
 */
export function openUserState(
  configuration: Configuration,
  mayUseDisk: boolean,
  log: Pick<Log, "warn">,
): UserState | undefined {
  const { gossip, sessions, backing } = configuration;
  if (hasKey(gossip) || gossip.insecurePlaintext) return undefined;
  if (sessions.directory !== "" || backing.url !== "") return undefined;
  const { folder, keyFile, obstacle } = provideKeyFile(log);
  const keys = keyFile ? new NodeKeys(keyFile) : new NodeKeys("", undefined, newKeyFile().text);
  if (!mayUseDisk || !sessions.defaultDisk) return { keys, keyFile, directory: "" };
  const disk = obstacle ? noDisk(folder, obstacle) : diskIn(folder, configuration);
  return { keys, keyFile, ...disk };
}

/**
 * Adds the default disk to the settings. The other sidecars of this account run on this host and have no
 * disk, so one that does not answer soon has nothing to bring, and the start need not wait long for it.
 */
export function withDefaultDisk(
  { configuration, origins }: LoadedConfiguration,
  own: UserState | undefined,
): Configuration {
  if (!own?.directory) return configuration;
  const { gossip, sessions } = configuration;
  const isChosen = origins["gossip.discoveryMs"] !== "default" || gossip.peers.length > 0;
  return {
    ...configuration,
    gossip: isChosen ? gossip : { ...gossip, discoveryMs: limits.defaultDiskDiscoveryMs },
    sessions: { ...sessions, directory: own.directory },
  };
}

/**
 * A node that sends plaintext seals its backups with the key of its user, so that its sessions can move to
 * a node with that key. The key is made only when a backup needs it.
 */
export function backupKeysOfUser(): () => NodeKeys | undefined {
  let keys: NodeKeys | undefined;
  return () => {
    try {
      const keyFile = keys === undefined ? provideKeyFile({ warn: () => {} }).keyFile : undefined;
      if (keyFile !== undefined) keys = new NodeKeys(keyFile);
    } catch (error) {
      if (!(error instanceof OperatorError)) throw error;
    }
    return keys;
  };
}

interface KeyPlace {
  readonly folder: string;
  readonly keyFile?: string;
  /** Why the folder can hold no key file. */
  readonly obstacle?: string;
}

function provideKeyFile(log: Pick<Log, "warn">): KeyPlace {
  let folder = "the home directory";
  let reason = "it belongs to another user";
  try {
    folder = stateDirectory();
    if (makeOwnFolder(folder)) return { folder, keyFile: ensureKeyFile(join(folder, "key")) };
  } catch (error) {
    reason = codeOf(error) ?? "unknown error";
  }
  const text =
    `no key can be kept in ${folder} (${reason}), so this sidecar meets no other, and its ` +
    "sessions end with it: set XDG_STATE_HOME to a directory of this user, or add --key-file";
  log.warn("key_temporary", { text });
  return { folder, obstacle: reason };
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
function diskIn(folder: string, configuration: Configuration): Disk {
  const directory = join(folder, `disk-${configuration.cluster}`);
  const obstacle = obstacleOf(directory, configuration);
  return obstacle === undefined ? { directory } : noDisk(directory, obstacle);
}

function noDisk(place: string, obstacle: string): Disk {
  const text =
    `no sessions can be kept in ${place} (${obstacle}), so they end with this sidecar: ` +
    "set XDG_STATE_HOME to a short path that only this user may write to";
  return { directory: "", warning: { code: "disk_unused", text } };
}

/** Nobody has asked for this disk, so a place that cannot have one is no failure of the node. */
function obstacleOf(directory: string, configuration: Configuration): string | undefined {
  if (schema["sessions.directory"].read(directory) === undefined)
    return "the path is too long or unusable";
  // A disk that has been in use stays in use, or it would miss the logouts of this run.
  if (existsSync(directory)) return undefined;
  try {
    checkDirectory(directory, diskAccessOf(configuration));
    return undefined;
  } catch (error) {
    if (!(error instanceof OperatorError)) throw error;
    return error.fact;
  }
}
