import { writeSync } from "node:fs";
import { isatty } from "node:tty";
import { shellWord } from "../../base/shell-word.ts";
import type { Configuration, LoadedConfiguration } from "../../configuration/configuration.ts";
import type { LocalSocketPaths } from "../../daemon/local-sockets.ts";
import { createLog, formatLine } from "../../daemon/log/log.ts";
import { LogOutput } from "../../daemon/log/log-output.ts";
import type { Sidecar } from "../../daemon/sidecar.ts";
import { readVersion } from "../../daemon/version.ts";
import { commandName, count } from "../output/format.ts";
import { printIfPossible } from "../output/output.ts";
import { formatPairs } from "../output/table.ts";

/**
 * Runs until SIGTERM or SIGINT, which leave the cluster first, so that peers need not find out.
 * Whoever sends a second signal wants it to end at once. SIGHUP has the keys read again.
 */
export function runSidecar(loaded: LoadedConfiguration): Promise<void> {
  // Before the start: a signal that arrives meanwhile must not leave a socket file behind.
  const stopped = nextSignal(loaded.configuration.gossip.keyFile !== "");
  return serveUntil(stopped, loaded, (sidecar) => {
    printIfPossible(describeStart(loaded, sidecar));
  });
}

/** `stopped` resolves with the reason. */
export async function serveUntil(
  stopped: Promise<string>,
  { configuration, credentialsDirectory }: LoadedConfiguration,
  onStart: (sidecar: Sidecar) => void,
): Promise<void> {
  const output = openLogOutput();
  const log = createLog({
    level: configuration.log.level,
    write: (line) => output.write(line),
    now: Date.now,
  });
  const { startSidecar } = await import("../../daemon/sidecar.ts");
  const starting = startSidecar({
    configuration,
    credentialsDirectory,
    log,
    conditions: [() => output.warnings],
  });
  reloadOnSignal(starting);
  const sidecar = await starting;
  onStart(sidecar);
  const end = await Promise.race([stopped, sidecar.failed]);
  if (typeof end !== "string") log.error("failed", { code: end.code });
  else log.info("stopping", { signal: end });
  // A supervisor sends SIGTERM, and to the app as well. Whoever presses Ctrl-C is waiting.
  await sidecar.close(end === "SIGTERM");
  if (typeof end !== "string") throw end;
  log.info("stopped");
}

function openLogOutput(): LogOutput {
  // Beyond the size that the system allows for a file it ends who does not listen to this signal.
  process.on("SIGXFSZ", () => {});
  return new LogOutput({
    write: (bytes) => writeSync(process.stderr.fd, bytes),
    describeLoss: (lines, code) =>
      formatLine(Date.now(), "warn", "log_lines_lost", { lines, code }),
  });
}

/**
 * Of keys that change while it starts, it may have read either. Without any the log says so, and
 * the sidecar goes on: service managers and scripts send this signal to whatever they reload.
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

function nextSignal(hasKeys: boolean): Promise<string> {
  return new Promise((resolve) => {
    let isStopping = false;
    const onSignal = (signal: string) => {
      if (isStopping) process.exit(exitCodeOfSecondSignal);
      isStopping = true;
      resolve(signal);
    };
    for (const name of ["SIGTERM", "SIGINT"]) process.on(name, onSignal);
    if (!hasKeys) onTerminalGone(() => onSignal("SIGHUP"));
  });
}

/**
 * Who closes a terminal means to end what runs in it. It has gone by the time of the signal; if it
 * is still there, or never was, as after nohup, the signal means something else.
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

function describeSealing({ keyFile, insecurePlaintext }: Configuration["gossip"]): string {
  if (keyFile !== "") return `sealed with the keys in ${keyFile}`;
  return insecurePlaintext
    ? "NOT SEALED, not even on a network"
    : "not sealed, on this machine only";
}

function describeStart(
  { configuration, origins }: LoadedConfiguration,
  sidecar: Pick<Sidecar, "node" | keyof LocalSocketPaths>,
): string {
  const { cluster, gossip, local } = configuration;
  const command = commandName();
  const isElsewhere = origins["local.socket"] !== "default";
  const socket = isElsewhere ? ` --socket ${shellWord(sidecar.socketPath)}` : "";
  const { redisSocketPath, statsSocketPath } = sidecar;
  const ofStats = statsSocketPath === undefined ? [] : [["stats socket", statsSocketPath] as const];
  const ofRedis = redisSocketPath === undefined ? [] : [["redis socket", redisSocketPath] as const];
  return [
    `sessioncast ${readVersion()} runs node ${sidecar.node} of cluster ${cluster}`,
    formatPairs(
      [
        ["process", String(process.pid)],
        ["local socket", sidecar.socketPath],
        ...ofStats,
        ...ofRedis,
        ...(local.redisPort === "" ? [] : [["redis port", local.redisPort] as const]),
        ["gossip", `${describeGossip(gossip)}, interface ${gossip.interface}`],
        ["datagrams", describeSealing(gossip)],
      ],
      "  ",
    ),
    "try in another terminal:",
    `  ${command} set${socket} demo name=ada visits=1`,
    `  ${command} get${socket} demo`,
    `  ${command} stats${socket} --watch`,
  ].join("\n");
}
