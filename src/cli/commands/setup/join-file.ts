import { codeOf } from "../../../base/error-code.ts";
import { OperatorError } from "../../../base/operator-error.ts";
import type { LoadedConfiguration } from "../../../configuration/configuration.ts";
import type { ConfigurationKey } from "../../../configuration/configuration-schema.ts";
import {
  type ConfigurationFlags,
  environmentName,
} from "../../../configuration/configuration-sources.ts";
import { decodeText, readBytes } from "../../../files/text-file.ts";
import { requirePath } from "../../../files/typed-path.ts";
import { parseKeyFile } from "../../../keys/key-file-text.ts";
import { parseVariables } from "../../service/environment-file.ts";
import { limits } from "./limits.ts";

export const joinFilePath = "/etc/sessioncast/join";

/** Nodes find each other by these. */
const shared: readonly ConfigurationKey[] = [
  "cluster",
  "gossip.mode",
  "gossip.peers",
  "gossip.group",
  "gossip.port",
  "gossip.ttl",
];

/** The options of `setup` that a new server takes over, unless it is given its own. */
export interface Choices {
  readonly appUser?: string | undefined;
  readonly redisSocket?: boolean | undefined;
  readonly redisPort?: string | undefined;
  readonly disk?: boolean | undefined;
}

export interface JoinFile {
  readonly keyText: string;
  /** The fingerprints of the cluster's former keys, oldest first. They expose an outdated copy. */
  readonly retired: readonly string[];
  readonly settings: ConfigurationFlags;
  readonly choices: Choices;
}

export function sharedSettings({ entries }: LoadedConfiguration): ConfigurationFlags {
  const pairs = entries.filter(({ key }) => shared.includes(key));
  return Object.fromEntries(pairs.map(({ key, value }) => [key, String(value)]));
}

export function joinText({ keyText, retired, settings, choices }: JoinFile): string {
  const optional = Object.entries({
    SESSIONCAST_SETUP_APP_USER: choices.appUser,
    SESSIONCAST_SETUP_REDIS_SOCKET: choices.redisSocket && "yes",
    SESSIONCAST_SETUP_REDIS_PORT: choices.redisPort,
    SESSIONCAST_SETUP_DISK: choices.disk === false && "no",
    SESSIONCAST_SETUP_RETIRED_KEYS: retired.join(),
  }).filter(([, value]) => value);
  const pairs = [...shared.map((key) => [environmentName(key), settings[key]]), ...optional];
  // These line breaks are removed. The sidecar's user can write the key file, and could use one to
  // end a comment and add a setting.
  const keys = keyText.trimEnd().replace(/\r(?!\n)|[\u2028\u2029]/g, " ");
  return `${keys}\n\n${pairs.map(([name, value]) => `${name}=${value}\n`).join("")}`;
}

export function parseJoinFile(content: string, path: string): JoinFile {
  const text = content.replaceAll("\r\n", "\n");
  const variables = parseVariables(text);
  const missing = shared.map(environmentName).find((name) => !(name in variables));
  if (missing !== undefined) throw unusable(`${path} is no join file, as it lacks ${missing}`);
  const keyText = `${text.replace(/^[ \t]*SESSIONCAST_.*/gm, "").trimEnd()}\n`;
  parseKeyFile(keyText, path);
  return {
    keyText,
    retired: variables.SESSIONCAST_SETUP_RETIRED_KEYS?.match(/\b[0-9a-f]{8}\b/g) ?? [],
    settings: Object.fromEntries(shared.map((key) => [key, variables[environmentName(key)]])),
    choices: {
      appUser: variables.SESSIONCAST_SETUP_APP_USER,
      redisSocket: variables.SESSIONCAST_SETUP_REDIS_SOCKET === "yes" || undefined,
      redisPort: variables.SESSIONCAST_SETUP_REDIS_PORT,
      disk: variables.SESSIONCAST_SETUP_DISK === "no" ? false : undefined,
    },
  };
}

export function readJoinFile(typed: string): JoinFile {
  if (/[0-9a-f]{64}/i.test(typed)) throw unusable("--join takes a file, and not a key");
  const path = requirePath(typed, "the join file");
  const text = decodeText(read(path) ?? Buffer.alloc(0), "E_SETUP", `the join file ${path}`);
  return parseJoinFile(text, path);
}

/** Returns this server's own join file. One that is damaged counts as none, and `setup` replaces it. */
export function ownJoinFile(): JoinFile | undefined {
  try {
    return readJoinFile(joinFilePath);
  } catch (error) {
    if (error instanceof OperatorError) return undefined;
    throw error;
  }
}

function read(path: string): Buffer | undefined {
  try {
    return readBytes(path, limits.joinFileBytesMax);
  } catch (cause) {
    throw unusable(`the join file ${path} cannot be read (${codeOf(cause)})`);
  }
}

function unusable(fact: string): OperatorError {
  const remedy = `Copy ${joinFilePath} from a server on which sessioncast setup has run`;
  return new OperatorError("E_SETUP", fact, remedy);
}
