import type { InferredOptionTypes, Options } from "yargs";
import type { LoadedConfiguration } from "../../configuration/configuration.ts";
import type { NextStart } from "../service/next-start.ts";
import { socketOption, stringOption } from "./shared-options.ts";

/** The values stay strings, so that the schema validates them exactly like environment variables. */
export const configurationOptions = {
  config: stringOption("Configuration file in JSON (default: SESSIONCAST_CONFIG)"),
  node: stringOption("Unique name of this node (default: the host name)"),
  cluster: stringOption("Cluster name; nodes of other clusters are ignored"),
  ...socketOption,
  mode: stringOption("How to reach peers: multicast or unicast"),
  peers: stringOption("Comma-separated hosts of the other nodes; required without multicast"),
  group: stringOption("Multicast group address"),
  port: stringOption("UDP port for replication"),
  interface: stringOption('Network interface: "loopback", "auto", a name or an address'),
  "key-file": stringOption("Key file that encrypts cluster traffic; see sessioncast keygen"),
  "insecure-plaintext": {
    type: "boolean",
    describe: "Allow unencrypted, unauthenticated traffic to other hosts",
  },
  "backing-url": stringOption("Backing store (Valkey or Redis), such as redis://host:6379"),
  "log-level": stringOption("debug, info, warn or error"),
} as const satisfies Record<string, Options>;

/** The options of the commands that start a sidecar. */
export const sidecarOptions = {
  ...configurationOptions,
  persist: {
    type: "boolean",
    describe: "Keep this directory's sessions across restarts, apart from other projects",
  },
} as const satisfies Record<string, Options>;

/** Checks the systemd service, if there is one and the user has given no settings of their own. */
export async function checkMeantService(
  argv: Readonly<Record<string, unknown>>,
): Promise<NextStart | undefined> {
  const { meantService } = await import("../service/service.ts");
  const service = meantService(
    Object.keys(configurationOptions).some((name) => argv[name] !== undefined),
  );
  return service && (await import("../service/next-start.ts")).checkNextStart(service);
}

export async function loadFromArguments(
  argv: Partial<InferredOptionTypes<typeof configurationOptions>>,
): Promise<LoadedConfiguration> {
  const { loadConfiguration } = await import("../../configuration/configuration.ts");
  const { flagNames } = await import("../../configuration/configuration-sources.ts");
  const flags = Object.entries(flagNames).map(([key, flag]) => [key, argv[flag]]);
  return loadConfiguration({
    file: argv.config,
    environment: process.env,
    flags: Object.fromEntries(flags),
  });
}
