import { hostname } from "node:os";
import { dirname } from "node:path";
import { OperatorError } from "../base/operator-error.ts";
import {
  type Configuration,
  type LoadedConfiguration,
  resolveNodeName,
} from "../configuration/configuration.ts";
import type { ConfigurationKey } from "../configuration/configuration-schema.ts";
import { listenOnLoopback } from "../local/socket/loopback-port.ts";
import { checkDirectory } from "../local/socket/socket-directory.ts";
import { findStale } from "../local/socket/socket-file.ts";
import { openTransport } from "../net/udp-transport.ts";
import type { Warning } from "./health/warnings.ts";
import {
  accessOf,
  redisPortOf,
  type SocketName,
  socketNames,
  socketPathOf,
} from "./local-sockets.ts";
import { guardNetwork } from "./network-guard.ts";
import { NetworkMemory } from "./network-memory.ts";
import { NodeKeys } from "./node-keys.ts";
import { checkBacking } from "./storage/backing-link.ts";
import { guardDisk } from "./storage/session-disk.ts";
import { chooseUplink, uplinkWarnings } from "./uplink.ts";

/** A warning, or an error that keeps a sidecar from starting. */
export interface Finding {
  readonly code: string;
  readonly text: string;
  readonly isRemark?: boolean;
}

/**
 * Returns the errors that would stop a sidecar with this configuration from starting, and the
 * warnings that it would give at once. Each step is tried separately, so that an operator sees all
 * problems in one run. Nothing is created, sent or removed, but the ports are bound briefly.
 * `provided` names the sockets and ports not to try, because the sidecar will take them over.
 */
export async function checkStart(
  { configuration, credentialsDirectory, cacheDirectory }: LoadedConfiguration,
  provided: readonly ConfigurationKey[] = [],
): Promise<Finding[]> {
  const { node, gossip, local } = configuration;
  const findings: Finding[] = [];
  let keys: NodeKeys | undefined;
  const steps: (() => unknown)[] = [
    () => resolveNodeName(node, hostname()),
    () => {
      keys = NodeKeys.of(gossip, credentialsDirectory);
    },
    () => guardDisk(configuration),
    () => configuration.backing.url && checkBacking(configuration),
    async () => {
      const memory = await NetworkMemory.read(configuration, cacheDirectory, keys);
      findings.push(...(await checkNetwork(gossip, memory, provided.includes("gossip.port"))));
    },
    ...socketNames
      .filter((name) => !provided.includes(`local.${name}`))
      .map((name) => () => checkSocket(local, name)),
    () => (provided.includes("local.redisPort") ? redisPortOf(local) : checkPort(local)),
  ];
  for (const step of steps) {
    try {
      await step();
    } catch (error) {
      if (!(error instanceof OperatorError)) throw error;
      findings.push({ code: error.code, text: error.message });
    }
  }
  return findings;
}

async function checkNetwork(
  gossip: Configuration["gossip"],
  memory: NetworkMemory,
  isProvided: boolean,
): Promise<Warning[]> {
  const uplink = await chooseUplink(gossip, memory);
  const ofNetwork = guardNetwork(gossip, uplink.interface);
  if (isProvided) return ofNetwork;
  const transport = await openTransport(uplink, () => {});
  const sockets = { transport, networkTrouble: undefined };
  const warnings = [...ofNetwork, ...uplinkWarnings(gossip, sockets)];
  await transport.close();
  return warnings;
}

async function checkPort(local: Configuration["local"]): Promise<void> {
  const address = redisPortOf(local);
  if (address === undefined) return;
  const onConnection = (socket: { destroy(): void }) => socket.destroy();
  await (await listenOnLoopback(address, { onConnection, onTakeover() {} }, () => {})).close();
}

/** Accepts a missing directory if the sidecar can create it. An empty path disables the socket. */
async function checkSocket(local: Configuration["local"], name: SocketName): Promise<void> {
  const path = name === "socket" ? socketPathOf(local) : local[name];
  const access = accessOf(local, name);
  if (path === "") return;
  checkDirectory(dirname(path), access);
  await findStale(path, access);
}
