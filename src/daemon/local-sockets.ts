import { readFileSync } from "node:fs";
import { OperatorError } from "../base/operator-error.ts";
import type { Configuration } from "../configuration/configuration.ts";
import { readPortAddress } from "../configuration/loopback-address.ts";
import { isInImage, isMountPoint } from "../files/container.ts";
import { readPasswordFile } from "../keys/password-file.ts";
import { limits as localLimits } from "../local/limits.ts";
import { type LocalServer, startServer } from "../local/native/server.ts";
import { statsVerbs } from "../local/protocol/messages.ts";
import { redisLimits } from "../local/redis/key-facts.ts";
import {
  type RedisPortOptions,
  type RedisServer,
  startRedisServer,
} from "../local/redis/server/redis-server.ts";
import type { SessionService } from "../local/service.ts";
import { observedBySeveral } from "../local/shared-observer.ts";
import type { InheritedSockets } from "../local/socket/inherited-sockets.ts";
import { limits as socketLimits } from "../local/socket/limits.ts";
import type { Drain } from "../local/socket/recent-keys.ts";
import type { SocketAccess } from "../local/socket/socket-access.ts";
import { daemonSocketPath, systemDirectory, systemPath } from "../local/socket/socket-path.ts";
import type { Stalls } from "../local/socket/stalls.ts";
import type { StartHold } from "../local/start-hold.ts";
import { Harm } from "./health/harm.ts";
import type { Warning, Warnings } from "./health/warnings.ts";
import { limits } from "./limits.ts";
import type { Log } from "./log/log.ts";

/** The open servers: for apps, for monitoring, and for Redis clients. */
export interface LocalSockets {
  apps: LocalServer | undefined;
  stats: LocalServer | undefined;
  redis: RedisServer | undefined;
}

interface SocketOptions {
  readonly local: Configuration["local"];
  readonly service: SessionService;
  readonly trackedMax?: number | undefined;
  readonly indexBytesMax?: number | undefined;
  readonly inherited?: InheritedSockets | undefined;
  readonly hold?: StartHold;
  /** Delays the greeting of Node clients, who wait far longer for that than for a reply. */
  readonly opening?: Promise<void> | undefined;
  readonly log: Log;
}

/** Opens the servers into `sockets`, and returns the path for apps. On an error it closes them all. */
export async function openLocalSockets(
  sockets: LocalSockets,
  options: SocketOptions,
): Promise<string> {
  if (options.local.insecureDirectory) {
    // This is only logged, since a lasting warning could never be cleared for an emptyDir's mode.
    const text =
      "local.insecureDirectory: others may be able to put another socket in place of ours";
    options.log.warn("insecure_directory", { text });
  }
  try {
    const path = await open(sockets, options);
    options.inherited?.refuseUnused();
    return path;
  } catch (error) {
    await closeLocalSockets(sockets);
    throw error;
  }
}

async function open(sockets: LocalSockets, options: SocketOptions): Promise<string> {
  const { local, service, trackedMax, indexBytesMax, inherited, hold, log } = options;
  const port = redisPortOf(local);
  const hasRedis = local.redisSocket !== "" || port !== undefined;
  const shared = hasRedis ? observedBySeveral(service) : () => service;
  const common = { inherited, log: (...line: Parameters<Log["warn"]>) => log.warn(...line) };
  // The native server and the Redis server each get half of the limits.
  const sharers = hasRedis ? 2 : 1;
  const allFiles = openFilesMax() - limits.filesReserved;
  const unauthenticatedMax = Math.min(redisLimits.redisUnauthenticatedMax, Math.ceil(allFiles / 4));
  const files = Math.floor((allFiles - (port === undefined ? 0 : unauthenticatedMax)) / sharers);
  const forApps = {
    ...common,
    busyPollMicros: local.busyPollMicros,
    clientsMax: Math.max(1, Math.min(socketLimits.localClientsMax, files)),
    heldBytesMax: socketLimits.localHeldBytesMax / sharers,
    // A client must be paused before it takes the whole buffer budget, or it would be dropped.
    unsentBytesMax: socketLimits.localUnsentBytesMax / sharers,
  };
  const ofApps = shared();
  const apps = await startServer({
    ...forApps,
    service: hold?.around(ofApps, localLimits.startHoldWriteMs) ?? ofApps,
    forReads: hold?.around(ofApps),
    opening: options.opening,
    trackedMax,
    path: socketPathOf(local, log),
    access: accessOf(local, "socket"),
  });
  sockets.apps = apps;
  if (local.statsSocket !== "") {
    sockets.stats = await startServer({
      ...common,
      service: shared(),
      path: local.statsSocket,
      access: accessOf(local, "statsSocket"),
      verbs: statsVerbs,
      counters: apps.counters,
      clientsMax: limits.localStatsClientsMax,
      heldBytesMax: socketLimits.localStatsHeldBytesMax,
      requestsPerTurnMax: limits.localStatsPerTurnMax,
    });
  }
  if (hasRedis) {
    sockets.redis = await startRedisServer({
      ...forApps,
      service: hold?.around(shared()) ?? shared(),
      hold,
      waits: apps.waits,
      isLocal: local.redisConsistency === "local",
      isShared: local.redisDatabases === "shared",
      indexBytesMax,
      logoutRules: local.redisLogoutRules,
      path: local.redisSocket,
      port: port && { ...port, unauthenticatedMax },
      access: accessOf(local, "redisSocket"),
    });
  }
  return apps.path;
}

/** Tells the servers that take writes that their requests may have waited through a pause. */
export function notePause(
  { apps, redis }: LocalSockets,
  ...pause: Parameters<Stalls["paused"]>
): void {
  apps?.stalls.paused(...pause);
  redis?.stalls.paused(...pause);
}

/** A volume is mounted for an app to share, which would not find the socket anywhere else. */
export function socketPathOf(local: Configuration["local"], log?: Log): string {
  const hasVolume = isInImage() && !process.env.XDG_RUNTIME_DIR && isMountPoint(systemDirectory);
  const path = local.socket || daemonSocketPath();
  if (local.socket || !hasVolume || path === systemPath) return path;
  // Redis clients do not need this socket, and `run` gets its path over IPC.
  if (!local.redisPort && !local.redisSocket && !process.connected) return systemPath;
  const text = `Node apps in other containers cannot reach ${path}: if they need to, set local.socket to ${systemPath}`;
  log?.warn("socket_outside_volume", { text });
  return path;
}

/** Returns the TCP port with its password, or undefined if there is none. Throws OperatorError. */
export function redisPortOf(local: Configuration["local"]): RedisPortOptions | undefined {
  const address = readPortAddress(local.redisPort);
  if (address === undefined) return undefined;
  if (local.redisPasswordFile || local.redisPassword) {
    return { ...address, password: readPasswordFile(local.redisPasswordFile, local.redisPassword) };
  }
  throw new OperatorError(
    "E_PASSWORD_FILE",
    "local.redisPort has no password, so every user of this host could read all sessions",
    "Make one with (umask 027; openssl rand -hex 32 > FILE), and set local.redisPasswordFile",
  );
}

/**
 * Lets the requests that apps have begun finish. The stats socket has none. If nobody holds the
 * sockets, a client that leaves fails until the next start, so all stay while one is in a request.
 */
export async function drainLocalSockets(
  { apps, redis }: LocalSockets,
  leftMs: number,
  { log, inherited }: { readonly log: Log; readonly inherited?: InheritedSockets | undefined },
): Promise<void> {
  const msMax = Math.min(leftMs, socketLimits.drainMsMax);
  const servers = [apps, redis];
  const isHeld = inherited?.isEmpty === false;
  const keepsAll = (drain: Drain) => !isHeld && servers.some((each) => each?.hasRequest(drain));
  const counts = servers.map((each) => each?.drain(msMax, keepsAll));
  const [native = 0, ofRedis = 0] = await Promise.all(counts);
  if (native + ofRedis > 0) log.warn("requests_cut_off", { connections: native + ofRedis });
}

export async function closeLocalSockets({ apps, stats, redis }: LocalSockets): Promise<void> {
  await Promise.all([apps?.close(), stats?.close(), redis?.close()]);
}

export function watchSockets(
  warnings: Warnings,
  sockets: LocalSockets,
  inherited: InheritedSockets | undefined,
): void {
  const refusals = new Harm();
  warnings.watch((nowMs) => {
    if (inherited === undefined) return [];
    const isHarmful = refusals.note(inherited.refusedCount, nowMs).goesOn(nowMs);
    return mismatchWarnings(inherited).map((warning) => ({ ...warning, isHarmful }));
  });
  warnings.watch(() => lostSocketWarnings(sockets));
  warnings.watch(() => clientWarnings(sockets));
}

/** Warns of socket files that were removed and cannot be recreated. Open connections still work. */
function lostSocketWarnings({ apps, stats, redis }: LocalSockets): Warning[] {
  const warnings: Warning[] = [];
  for (const server of [apps, stats, redis]) {
    if (server?.fault === undefined) continue;
    const { path, fault } = server;
    const text = `new clients do not find this sidecar at ${path} any more: ${fault.message}`;
    warnings.push({ code: "socket_lost", text, about: [path] });
  }
  return warnings;
}

/** Warns if a supervisor holds other sockets than the configuration names. */
function mismatchWarnings({ missing, unused }: InheritedSockets): Warning[] {
  const faults = [
    ...missing.map(
      (address) =>
        `systemd does not hold ${address}, so its clients fail during a restart: ` +
        `add ListenStream=${address} to sessioncast.socket, and restart that unit`,
    ),
    ...unused.map(
      (address) =>
        `systemd holds ${address}, which no setting names, so its clients are refused: ` +
        "set local.redisSocket or local.redisPort, or remove it from sessioncast.socket",
    ),
  ];
  return faults.length === 0 ? [] : [{ code: "sockets_differ", text: faults.join("; ") }];
}

/** Warns while a server refuses new clients because it has too many. */
function clientWarnings({ apps, redis }: LocalSockets): Warning[] {
  const full = [apps, redis].find((server) => server?.isCrowded);
  if (full === undefined) return [];
  const text =
    `${full.clients} clients are connected, and others are refused: let apps share connections` +
    (full.clientsMax === socketLimits.localClientsMax
      ? ""
      : `, or this process open more than ${openFilesMax()} files (LimitNOFILE=, ulimit -n)`);
  return [{ code: "clients_too_many", text }];
}

/** Returns this process's limit of open files, or Infinity if the system does not report it. */
function openFilesMax(): number {
  try {
    const [, max] = /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8")) ?? [];
    return max === undefined ? Number.POSITIVE_INFINITY : Number(max);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

export const socketNames = ["socket", "statsSocket", "redisSocket"] as const;
export type SocketName = (typeof socketNames)[number];

export function accessOf(local: Configuration["local"], name: SocketName): SocketAccess {
  return {
    mode: Number.parseInt(name === "statsSocket" ? local.statsSocketMode : local.socketMode, 8),
    directoryMode: Number.parseInt(local.directoryMode, 8),
    insecureDirectory: local.insecureDirectory,
    key: `local.${name}`,
  };
}
