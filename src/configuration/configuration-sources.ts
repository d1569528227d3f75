import { nearestName } from "../base/nearest-name.ts";
import { OperatorError } from "../base/operator-error.ts";
import { showKey } from "../base/shown-text.ts";
import { type ConfigurationKey, configurationKeys, schema } from "./configuration-schema.ts";
import type { SettingValue } from "./setting-kinds.ts";

export type Environment = Readonly<Record<string, string | undefined>>;
export type ConfigurationFlags = {
  readonly [K in ConfigurationKey]?: SettingValue | undefined;
};

/** A value that is not validated yet, with a description of its source for error messages. */
export interface Candidate {
  readonly value: unknown;
  readonly place: string;
}

export type Candidates = ReadonlyMap<ConfigurationKey, Candidate>;

const environmentPrefix = "SESSIONCAST_";
export const fileVariable = "SESSIONCAST_CONFIG";
const aliases: Readonly<Record<string, ConfigurationKey>> = { SESSIONCAST_SOCKET: "local.socket" };

/** The keys one may choose on the command line; the rest is for the file and the environment. */
export const flagNames = {
  node: "node",
  cluster: "cluster",
  "local.socket": "socket",
  "gossip.mode": "mode",
  "gossip.peers": "peers",
  "gossip.group": "group",
  "gossip.port": "port",
  "gossip.interface": "interface",
  "gossip.keyFile": "key-file",
  "gossip.insecurePlaintext": "insecure-plaintext",
  "backing.url": "backing-url",
  "log.level": "log-level",
} as const satisfies { readonly [K in ConfigurationKey]?: string };

/** `gossip.receiveBufferBytes` -> `SESSIONCAST_GOSSIP_RECEIVE_BUFFER_BYTES`. */
export function environmentName(key: ConfigurationKey): string {
  const words = key.replaceAll(".", "_").replaceAll(/[A-Z]/g, (letter) => `_${letter}`);
  return environmentPrefix + words.toUpperCase();
}

const keyOfVariable: ReadonlyMap<string, ConfigurationKey> = new Map([
  ...configurationKeys.map((key) => [environmentName(key), key] as const),
  ...Object.entries(aliases),
]);

export function readEnvironment(environment: Environment): Candidates {
  const candidates = new Map<ConfigurationKey, Candidate>();
  for (const [variable, value] of Object.entries(environment)) {
    if (!variable.startsWith(environmentPrefix) || variable === fileVariable) continue;
    if (value === undefined || isServiceLink(`${variable}=${value}`, environment)) continue;
    const key = keyOfVariable.get(variable);
    if (key === undefined) throw unknownVariable(variable);
    const earlier = candidates.get(key);
    const candidate = { value, place: `environment: ${variable}` };
    if (earlier !== undefined && schema[key].read(earlier.value) !== schema[key].read(value)) {
      throw new OperatorError(
        "E_CONFIG_VALUE",
        `${key} is given twice (${earlier.place}, ${candidate.place}) with different values`,
        "Keep one of the two variables",
      );
    }
    candidates.set(key, candidate);
  }
  return candidates;
}

/** Kubernetes gives each pod such variables for a Service, whose name may begin with ours. */
function isServiceLink(assignment: string, environment: Environment): boolean {
  const link = /^(\w+?)_(?:SERVICE_HOST=|SERVICE_PORT|PORT_\d|PORT=\w+:\/\/)/.exec(assignment);
  return link !== null && environment[`${link[1]}_SERVICE_HOST`] !== undefined;
}

function unknownVariable(variable: string): OperatorError {
  const nearest = nearestName(variable, [...keyOfVariable.keys(), fileVariable]);
  return new OperatorError(
    "E_CONFIG_KEY",
    `the environment variable ${showKey(variable)} is not known`,
    `Remove it or correct its name; the nearest known one is ${nearest}`,
  );
}

export function readFlags(flags: ConfigurationFlags): Candidates {
  const given = configurationKeys.filter((key) => flags[key] !== undefined);
  return new Map(given.map((key) => [key, { value: flags[key], place: flagPlace(key) }]));
}

function flagPlace(key: ConfigurationKey): string {
  const names: { readonly [K in ConfigurationKey]?: string } = flagNames;
  return names[key] === undefined ? "flag" : `flag: --${names[key]}`;
}
