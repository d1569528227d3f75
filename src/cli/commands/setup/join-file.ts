/** The one file that a new server needs: a key file, followed by the settings that nodes share. */
import { closeSync, openSync } from "node:fs";
import { codeOf } from "../../../base/error-code.ts";
import { OperatorError } from "../../../base/operator-error.ts";
import type { LoadedConfiguration } from "../../../configuration/configuration.ts";
import type { ConfigurationKey } from "../../../configuration/configuration-schema.ts";
import {
  type ConfigurationFlags,
  environmentName,
} from "../../../configuration/configuration-sources.ts";
import { readText } from "../../../files/text-file.ts";
import { requirePath } from "../../../files/typed-path.ts";
import { parseKeyFile } from "../../../keys/key-file-text.ts";
import { parseVariables } from "../../service/environment-file.ts";
import { limits } from "./limits.ts";

export const joinFile = "/etc/sessioncast/join";

/** Nodes find each other by these. */
const shared: readonly ConfigurationKey[] = [
  "cluster",
  "gossip.mode",
  "gossip.peers",
  "gossip.group",
  "gossip.port",
  "gossip.ttl",
];

export interface Invitation {
  readonly keyText: string;
  readonly settings: ConfigurationFlags;
}

export function joinText(keyText: string, { entries }: LoadedConfiguration): string {
  const lines = entries
    .filter(({ key }) => shared.includes(key))
    .map(({ key, value }) => `${environmentName(key)}=${value}\n`);
  return `${keyText.trimEnd()}\n\n${lines.join("")}`;
}

export function readJoinFile(typed: string): Invitation {
  if (/[0-9a-f]{64}/i.test(typed)) throw unusable("--join takes a file, and not a key");
  const path = requirePath(typed, "the join file");
  const text = read(path)?.replaceAll("\r\n", "\n") ?? "";
  const variables = parseVariables(text);
  const missing = shared.map(environmentName).find((name) => !(name in variables));
  if (missing !== undefined) throw unusable(`${path} is no join file, as it lacks ${missing}`);
  const keyText = `${text.replace(/^[ \t]*SESSIONCAST_.*/gm, "").trimEnd()}\n`;
  parseKeyFile(keyText, path);
  const settings = Object.fromEntries(shared.map((key) => [key, variables[environmentName(key)]]));
  return { keyText, settings };
}

function read(path: string): string | undefined {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, "r");
    return readText(descriptor, limits.joinFileBytesMax);
  } catch (cause) {
    throw unusable(`the join file ${path} cannot be read (${codeOf(cause)})`);
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

function unusable(fact: string): OperatorError {
  const remedy = `Copy ${joinFile} from a server on which sessioncast setup has run`;
  return new OperatorError("E_SETUP", fact, remedy);
}
