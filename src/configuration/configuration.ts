import { OperatorError } from "../base/operator-error.ts";
import { showValue } from "../base/shown-text.ts";
import { readFile } from "./configuration-file.ts";
import {
  type Configuration,
  type ConfigurationKey,
  configurationKeys,
  isName,
  schema,
} from "./configuration-schema.ts";
import {
  type Candidate,
  type Candidates,
  type ConfigurationFlags,
  type Environment,
  environmentName,
  fileVariable,
  readEnvironment,
  readFlags,
} from "./configuration-sources.ts";
import type { SettingValue } from "./setting-kinds.ts";

export type { Configuration } from "./configuration-schema.ts";

export type Origin = "default" | "file" | "environment" | "flag";

export interface ConfigurationSources {
  /** The path given with `--config`, which overrides SESSIONCAST_CONFIG. */
  readonly file?: string | undefined;
  readonly environment: Environment;
  readonly flags: ConfigurationFlags;
}

export interface ConfigurationEntry {
  readonly key: ConfigurationKey;
  readonly value: SettingValue;
  readonly origin: Origin;
}

export interface LoadedConfiguration {
  readonly configuration: Configuration;
  readonly origins: Readonly<Record<ConfigurationKey, Origin>>;
  /** The configuration as a flat list, in the order of the schema, with secrets masked. */
  readonly entries: readonly ConfigurationEntry[];
  /** Where the service manager has put credentials, if it has. */
  readonly credentialsDirectory: string | undefined;
  /** Where the service's unit lets the node remember its network. */
  readonly cacheDirectory: string | undefined;
}

/**
 * Defaults < file < environment < flags. Whatever is wrong stops the start with an OperatorError,
 * also in a source that a later one overrides: a forgotten mistake would come back some day.
 */
export function loadConfiguration(sources: ConfigurationSources): LoadedConfiguration {
  const given = readSources(sources);
  const entries = configurationKeys.map(
    (key): ConfigurationEntry =>
      given.get(key) ?? { key, value: schema[key].default, origin: "default" },
  );
  const origins = Object.fromEntries(entries.map(({ key, origin }) => [key, origin]));
  return {
    configuration: inSections(entries),
    origins: origins as Record<ConfigurationKey, Origin>,
    entries: entries.map((entry) =>
      schema[entry.key].isSecret && entry.value !== "" ? { ...entry, value: "***" } : entry,
    ),
    credentialsDirectory: sources.environment.CREDENTIALS_DIRECTORY || undefined,
    cacheDirectory: sources.environment.SIDECAR_CACHE_DIRECTORY || undefined,
  };
}

export function hasKey({ key, keyFile }: Configuration["gossip"]): boolean {
  return key !== "" || keyFile !== "";
}

/** Returns the configured name, or else the host name, which may be invalid as a node name. */
export function resolveNodeName(node: string, hostName: string): string {
  if (node !== "") return node;
  if (isName(hostName)) return hostName;
  throw new OperatorError(
    "E_NODE_NAME",
    `the host name ${showValue(hostName)} cannot serve as the name of the node`,
    `Set node (--node, ${environmentName("node")}) to ${schema.node.allowed}`,
  );
}

/** Validates every value of every source, and returns the one that takes precedence for each key. */
function readSources(sources: ConfigurationSources): Map<ConfigurationKey, ConfigurationEntry> {
  const file = sources.file ?? (sources.environment[fileVariable] || undefined);
  const byPrecedence: readonly (readonly [Origin, Candidates])[] = [
    ["flag", readFlags(sources.flags)],
    ["environment", readEnvironment(sources.environment)],
    ["file", file === undefined ? new Map() : readFile(file)],
  ];
  const given = new Map<ConfigurationKey, ConfigurationEntry>();
  for (const [origin, candidates] of byPrecedence) {
    for (const [key, candidate] of candidates) {
      refuseMisplacedSecret(key, candidate, origin);
      const value = readCandidate(key, candidate);
      if (!given.has(key)) given.set(key, { key, value, origin });
    }
  }
  for (const { key, value } of given.values()) {
    if (schema[key].isSecret && value && given.get(`${key}File` as ConfigurationKey)?.value) {
      const fact = `${environmentName(key)} and ${key}File are both set`;
      throw new OperatorError("E_CONFIG_VALUE", fact, "Keep one; setup needs the file");
    }
  }
  return given;
}

/** Anyone may be able to read the configuration file, and errors quote the other settings. */
function refuseMisplacedSecret(key: ConfigurationKey, given: Candidate, origin: Origin): void {
  const { isSecret } = schema[key];
  const isMisplaced = isSecret
    ? origin !== "environment" && given.value !== ""
    : typeof given.value === "string" && /use\s+[0-9a-f]{64}/i.test(given.value);
  if (!isMisplaced) return;
  const remedy = `Move it to the variable ${environmentName(isSecret ? key : "gossip.key")}`;
  throw new OperatorError("E_CONFIG_VALUE", `${key} holds a secret (${given.place})`, remedy);
}

/** The cast is safe, because the schema has a setting of the right type for each key. */
function inSections(entries: readonly ConfigurationEntry[]): Configuration {
  const configuration: Record<string, unknown> = {};
  for (const { key, value } of entries) {
    const [first = key, name] = key.split(".");
    if (name === undefined) configuration[key] = value;
    else configuration[first] = { ...(configuration[first] as object), [name]: value };
  }
  return configuration as unknown as Configuration;
}

function readCandidate(key: ConfigurationKey, candidate: Candidate): SettingValue {
  const { read, fault, allowed } = schema[key];
  const value = read(candidate.value);
  if (value !== undefined) return value;
  const why = fault?.(candidate.value);
  const shown = showValue(withoutPassword(candidate.value));
  const fact = `${key} is ${shown} (${candidate.place})`;
  throw new OperatorError(
    "E_CONFIG_VALUE",
    why === undefined ? fact : `${fact}, which ${why}`,
    `Set it to ${allowed}`,
  );
}

function withoutPassword(value: unknown): unknown {
  if (typeof value !== "string") return value;
  return value
    .replace(/([?&]\w*(?:password|auth)=).*/is, "$1***")
    .replace(/(:\/\/[^:@/]*:).*@/s, "$1***@");
}
