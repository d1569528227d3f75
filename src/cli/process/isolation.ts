import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasKey, type LoadedConfiguration } from "../../configuration/configuration.ts";
import { daemonSocketPath } from "../../local/socket/socket-path.ts";
import { probeState } from "../../local/socket/socket-probe.ts";

/**
 * Isolates the sidecar of `sessioncast run` from the others on this machine, unless its settings name
 * a cluster, a key or peers. Otherwise a test that clears its store would delete the developer's
 * sessions.
 */
export async function isolated(loaded: LoadedConfiguration): Promise<LoadedConfiguration> {
  const { configuration, origins } = loaded;
  const { gossip, local } = configuration;
  const joins = hasKey(gossip) || gossip.peers.length > 0 || gossip.insecurePlaintext;
  if (joins || origins.cluster !== "default") return loaded;
  const isTaken = origins["local.socket"] === "default" && (await probeState(daemonSocketPath()));
  const own = {
    cluster: `run-${randomBytes(6).toString("hex")}`,
    gossip: { ...gossip, port: await freePort() },
    local: { ...local, socket: isTaken ? privateSocket() : local.socket },
  };
  return { ...loaded, configuration: { ...configuration, ...own } };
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
