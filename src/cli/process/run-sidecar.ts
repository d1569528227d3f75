import { writeSync } from "node:fs";
import { isatty } from "node:tty";
import { shellWord } from "../../base/shell-word.ts";
import type { Configuration, LoadedConfiguration } from "../../configuration/configuration.ts";
import { createLog, formatLine } from "../../daemon/log/log.ts";
import { LogOutput } from "../../daemon/log/log-output.ts";
import { type Sidecar, startSidecar } from "../../daemon/sidecar.ts";
import { openUserState, type UserState, withDefaultDisk } from "../../daemon/user-state.ts";
import { readVersion } from "../../daemon/version.ts";
import { startWatchdog } from "../../daemon/watchdog.ts";
import { InheritedSockets } from "../../local/socket/inherited-sockets.ts";
import { commandName, count } from "../output/format.ts";
import { printIfPossible } from "../output/output.ts";
import { formatPairs } from "../output/table.ts";
import { checkPlatform } from "./platform.ts";

/**
 * Runs until SIGTERM or SIGINT, and then leaves the cluster, so that peers need not detect a failure.
 * A second signal exits at once. SIGHUP reloads the keys.
 */
export async function runSidecar(
  load: () => LoadedConfiguration | Promise<LoadedConfiguration>,
): Promise<void> {
  checkPlatform();
  const inherited = InheritedSockets.ofProcess();
  try {
    const loaded = await load();
    // The handlers are installed first, so that a signal during startup leaves no socket file behind.
    const stopped = nextSignal(hasClusterKeyFile(loaded));
    const onStart: OnStart = (sidecar, own) => printIfPossible(describeStart(loaded, sidecar, own));
    const mayUseDisk = loaded.configuration.local.socket === "" && inherited.isEmpty;
    await serveUntil(stopped, loaded, onStart, { inherited, mayUseDisk });
  } catch (error) {
    inherited.refuseAfterFailure();
    throw error;
  }
}

type OnStart = (sidecar: Sidecar, own: UserState | undefined) => void;

/**
 * Runs a sidecar until `stopped` resolves with the reason for stopping. With `mayUseDisk`, a sidecar
 * without a key keeps its sessions in the user's state folder.
 */
export async function serveUntil(
  stopped: Promise<string>,
  loaded: LoadedConfiguration,
  onStart: OnStart,
  { inherited, mayUseDisk = false }: { inherited?: InheritedSockets; mayUseDisk?: boolean } = {},
): Promise<void> {
  const { configuration, origins, credentialsDirectory, cacheDirectory } = loaded;
  const output = openLogOutput();
  const log = createLog({
    level: configuration.log.level,
    write: (line) => output.write(line),
    now: Date.now,
  });
  startWatchdog(log);
  const own = openUserState(configuration, mayUseDisk, log);
  const isKeyOfRun = configuration.gossip.key !== "" && origins["gossip.key"] === "default";
  const starting = startSidecar({
    configuration: withDefaultDisk(loaded, own),
    entries: loaded.entries,
    credentialsDirectory,
    cacheDirectory,
    userKeys: own?.keys,
    isKeyTemporary: own === undefined ? isKeyOfRun : own.keyFile === undefined,
    log,
    inherited,
    conditions: [() => output.warnings, () => (own?.warning ? [own.warning] : [])],
  });
  reloadOnSignal(starting);
  const sidecar = await starting;
  onStart(sidecar, own);
  const end = await Promise.race([stopped, sidecar.failed]);
  if (typeof end !== "string") log.error("failed", { code: end.code });
  else log.info("stopping", { signal: end });
  // Only SIGTERM lingers: a supervisor sends it to the app too, whereas Ctrl-C has a user waiting.
  await sidecar.close(end === "SIGTERM");
  if (typeof end !== "string") throw end;
  log.info("stopped");
}

function openLogOutput(): LogOutput {
  // Without a handler, this signal kills the process when the log reaches the file size limit.
  process.on("SIGXFSZ", () => {});
  return new LogOutput({
    write: (bytes) => writeSync(process.stderr.fd, bytes),
    describeLoss: (lines, code) =>
      formatLine(Date.now(), "warn", "log_lines_lost", { lines, code }),
  });
}

/**
 * A signal during startup reloads afterwards, because startup may have read the old keys. A sidecar
 * without keys only logs the signal, since service managers and scripts send it to whatever they
 * reload.
 */
function reloadOnSignal(starting: Promise<{ reloadKeys(): void }>): void {
  process.on("SIGHUP", () => {
    starting.then(
      (sidecar) => sidecar.reloadKeys(),
      () => {},
    );
  });
}

const exitCodeOfSecondSignal = 1;

/** The key that `--persist` makes is for a node that runs alone, and nobody rotates it. */
function hasClusterKeyFile({ configuration, origins }: LoadedConfiguration): boolean {
  return configuration.gossip.keyFile !== "" && origins["gossip.keyFile"] !== "default";
}

/** A node with a cluster's key file outlives its terminal, since SIGHUP reloads that file. */
function nextSignal(hasKeys: boolean): Promise<string> {
  return new Promise((resolve) => {
    let isStopping = false;
    const onSignal = (signal: string) => {
      if (isStopping) process.exit(exitCodeOfSecondSignal);
      isStopping = true;
      resolve(signal);
    };
    for (const name of ["SIGTERM", "SIGINT"]) process.on(name, onSignal);
    // Both the shell and the kernel report a closed terminal, so SIGHUP is never a second signal.
    if (!hasKeys) onTerminalGone(() => resolve("SIGHUP"));
  });
}

/**
 * Closing a terminal should stop what runs in it. The terminal is already gone when SIGHUP arrives.
 * If it still exists, or never did, as under nohup, the signal asks for a reload.
 */
function onTerminalGone(act: () => void): void {
  const terminals = [0, 1, 2].filter((descriptor) => isatty(descriptor));
  process.on("SIGHUP", () => {
    if (terminals.some((descriptor) => !isatty(descriptor))) act();
  });
}

function describeGossip({ mode, group, port, peers }: Configuration["gossip"]): string {
  return mode === "unicast" ? `port ${port}, ${count(peers.length, "peer")}` : `${group}:${port}`;
}

function describeSealing(gossip: Configuration["gossip"], own: UserState | undefined): string {
  if (gossip.insecurePlaintext) return "NOT SEALED, not even on a network";
  if (own === undefined) return `sealed with the keys in ${gossip.keyFile || "gossip.key"}`;
  return `sealed with ${own.keyFile ? `the keys in ${own.keyFile}` : "a key for this run only"}`;
}

function describeStart(
  { configuration, origins }: LoadedConfiguration,
  sidecar: Sidecar,
  own: UserState | undefined,
): string {
  const { cluster, gossip, local } = configuration;
  const command = commandName();
  const isElsewhere = origins["local.socket"] !== "default";
  const socket = isElsewhere ? ` --socket ${shellWord(sidecar.socketPath)}` : "";
  const facts = Object.entries({
    process: String(process.pid),
    "local socket": sidecar.socketPath,
    "stats socket": local.statsSocket,
    "redis socket": local.redisSocket,
    "redis port": local.redisPort,
    gossip: `${describeGossip(gossip)}, interface ${gossip.interface}`,
    datagrams: describeSealing(gossip, own),
    sessions: own?.directory ? `kept in ${own.directory}` : "",
  }).filter(([, text]) => text !== "");
  return [
    `sessioncast ${readVersion()} runs node ${sidecar.node} of cluster ${cluster}`,
    formatPairs(facts, "  "),
    "try in another terminal:",
    `  ${command} set${socket} demo name=ada visits=1`,
    `  ${command} get${socket} demo`,
    `  ${command} stats${socket} --watch`,
  ].join("\n");
}
