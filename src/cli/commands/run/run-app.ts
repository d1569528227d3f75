import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:os";
import { isatty } from "node:tty";
import { codeOf } from "../../../base/error-code.ts";
import { OperatorError } from "../../../base/operator-error.ts";
import { shellWord } from "../../../base/shell-word.ts";
import type { LoadedConfiguration } from "../../../configuration/configuration.ts";
import { reportError } from "../../output/report-error.ts";
import { AppSidecar } from "../../process/app-sidecar.ts";

const endingSignals = ["SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT"] as const;
const otherSignals = ["SIGUSR1", "SIGUSR2"] as const;
/** A terminal sends these to the app too, and many apps treat a second signal as a forced exit. */
const terminalSignals: readonly NodeJS.Signals[] = ["SIGINT", "SIGHUP", "SIGQUIT"];

/**
 * Starts a sidecar and then the app, and stops them in reverse order: the app saves its last
 * sessions, and the sidecar hands them over. Resolves with the exit code that a shell would report.
 */
export async function runApp(
  command: readonly string[],
  loaded: LoadedConfiguration,
): Promise<number> {
  const sidecar = new AppSidecar(loaded);
  let app: ChildProcess | undefined;
  let isStarting = true;
  /** The signals received while no app was running. The first stops the sidecar, and the next kills it. */
  const own: NodeJS.Signals[] = [];
  const hasTerminal = [0, 1, 2].some((descriptor) => isatty(descriptor));
  const pass = (signal: NodeJS.Signals) => {
    if (!hasTerminal || !terminalSignals.includes(signal)) app?.kill(signal);
  };
  for (const name of otherSignals) process.on(name, pass);
  // nodemon restarts with this signal, so an app that starts after it would be an orphan.
  process.on("SIGUSR2", () => {
    if (!isStarting || own.length > 0) return;
    own.push("SIGUSR2");
    sidecar.stop();
  });
  for (const name of endingSignals) {
    process.on(name, () => {
      if (app !== undefined && name === "SIGTERM") sidecar.noteTermination();
      if (app !== undefined) pass(name);
      else if (own.push(name) === 1) sidecar.stop();
      else sidecar.kill();
    });
  }
  try {
    const socket = await sidecar.ready();
    isStarting = false;
    if (own.length === 0) app = startApp(command, socket);
    if (app !== undefined) return await exitCodeOf(app);
  } catch (error) {
    if (own.length === 0) throw error;
  } finally {
    app = undefined;
    sidecar.stop();
    await sidecar.ended;
  }
  return codeOfSignal(own[0]);
}

function startApp([file = "", ...words]: readonly string[], socket: string): ChildProcess {
  // The app keeps the password of the Redis port, since it may connect there.
  const withheld = { SESSIONCAST_GOSSIP_KEY: undefined, SESSIONCAST_BACKING_PASSWORD: undefined };
  const env = { ...process.env, ...withheld, SESSIONCAST_SOCKET: socket };
  return spawn(file, words, { stdio: "inherit", env });
}

/** Follows the shell's convention, including 126 and 127 for a program that cannot be run. */
async function exitCodeOf(app: ChildProcess): Promise<number> {
  try {
    const [code, signal] = await once(app, "exit");
    return code ?? codeOfSignal(signal);
  } catch (error) {
    const isMissing = codeOf(error) === "ENOENT";
    const reason = isMissing ? "there is no program" : "this user cannot execute";
    const fact = `the app was not started, because ${reason} ${shellWord(app.spawnfile)}`;
    reportError(new OperatorError("E_APP", fact, "Put the app's command after --"));
    return isMissing ? 127 : 126;
  }
}

function codeOfSignal(signal: NodeJS.Signals | undefined): number {
  return 128 + (signal === undefined ? 0 : constants.signals[signal]);
}
