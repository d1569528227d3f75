import { expandPath } from "../files/typed-path.ts";
import { clientSocketPath } from "../local/socket/socket-path.ts";
import { probeState } from "../local/socket/socket-probe.ts";

/** Whether a sidecar answers, and with `ready` whether it has all sessions. */
export async function isHealthy(socket: string | undefined, ready: boolean): Promise<boolean> {
  const state = await probeState(socket ? expandPath(socket) : clientSocketPath());
  return ready ? state === "ready" : state !== undefined;
}

/**
 * Answers by the exit code if these words behind `health` are what probes write. Anything else is
 * for the parser of all commands, which explains mistakes.
 */
export async function answerProbe(words: readonly string[]): Promise<boolean> {
  const rest = words.filter((word) => word !== "--ready");
  const [name, socket, ...others] = rest;
  const isPlain = name === undefined || (name === "--socket" && socket && others.length === 0);
  if (!isPlain || socket?.startsWith("-")) return false;
  process.exitCode = (await isHealthy(socket, rest.length < words.length)) ? 0 : 1;
  return true;
}
