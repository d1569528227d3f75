import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  type Configuration,
  hasKey,
  type LoadedConfiguration,
} from "../../configuration/configuration.ts";
import { newKeyFile } from "../../keys/key-file-edit.ts";
import { daemonSocketPath } from "../../local/socket/socket-path.ts";
import { probeState } from "../../local/socket/socket-probe.ts";
import { announceProject } from "./running-projects.ts";

const loneBufferBytes = 131_072;

/**
 * Isolates the sidecar of `sessioncast run` from the others on this machine, unless its settings name
 * a cluster, a key or peers. Otherwise a test that clears its store would delete the developer's
 * sessions.
 */
export async function isolated(loaded: LoadedConfiguration): Promise<LoadedConfiguration> {
  const { configuration, origins } = loaded;
  const { gossip, local, sessions, backing } = configuration;
  if (joinsOthers(loaded)) return loaded;
  let { socket } = local;
  if (origins["local.socket"] === "default") {
    if (await probeState(daemonSocketPath())) socket = privateSocket();
    announceProject(socket || daemonSocketPath());
  }
  // Nobody else gets this key. Settings that need a lasting one are still refused without it.
  const needsKey = sessions.directory !== "" || backing.url !== "" || !isOnLoopback(gossip);
  const own = {
    cluster: `run-${randomBytes(6).toString("hex")}`,
    gossip: { ...(await loneGossip(loaded)), key: needsKey ? "" : newKeyFile().text },
    local: { ...local, socket },
  };
  return { ...loaded, configuration: { ...configuration, ...own } };
}

export function joinsOthers({ configuration: { gossip }, origins }: LoadedConfiguration): boolean {
  return (
    hasKey(gossip) ||
    gossip.peers.length > 0 ||
    gossip.insecurePlaintext ||
    origins.cluster !== "default"
  );
}

export function isOnLoopback(gossip: Configuration["gossip"]): boolean {
  return /^(?:loopback|lo0?|::1|127\..*)$/.test(gossip.interface);
}

/** A node without peers needs no large buffer, and would warn that the system refuses one. */
export async function loneGossip({
  configuration: { gossip },
  origins,
}: LoadedConfiguration): Promise<Configuration["gossip"]> {
  const port = origins["gossip.port"] === "flag" ? gossip.port : await freePort();
  return { ...gossip, port, receiveBufferBytes: loneBufferBytes };
}

/** On the default port, other sidecars would warn of a foreign cluster. */
export async function freePort(): Promise<number> {
  const socket = createSocket("udp4");
  await once(socket.bind(0, "127.0.0.1"), "listening");
  const { port } = socket.address();
  socket.close();
  return port;
}

function privateSocket(): string {
  const directory = mkdtempSync(join(tmpdir(), "sessioncast-run-"));
  process.once("exit", () => rmSync(directory, { recursive: true, force: true }));
  return join(directory, "sessioncast.sock");
}
