import { expandPath } from "../files/typed-path.ts";
import { clientSocketPath } from "../local/socket/socket-path.ts";
import { probeState } from "../local/socket/socket-probe.ts";

/** Whether a sidecar responds. With `ready`, it must also have all sessions. */
export async function isHealthy(socket: string | undefined, ready: boolean): Promise<boolean> {
  const state = await probeState(socket ? expandPath(socket) : clientSocketPath());
  return ready ? state === "ready" : state !== undefined;
}

/**
 * Handles the usual arguments of a `health` probe without loading yargs, and sets the exit code.
 * Returns false for any other arguments, which are left to the full parser and its error messages.
 */
export async function answerProbe(words: readonly string[]): Promise<boolean> {
  const rest = words.filter((word) => word !== "--ready");
  const [name, socket, ...others] = rest;
  const isPlain = name === undefined || (name === "--socket" && socket && others.length === 0);
  if (!isPlain || socket?.startsWith("-")) return false;
  process.exitCode = (await isHealthy(socket, rest.length < words.length)) ? 0 : 1;
  return true;
}
