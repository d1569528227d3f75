import { codeOf } from "../../base/error-code.ts";
import { OperatorError } from "../../base/operator-error.ts";
import { printable } from "../../base/shown-text.ts";
import { withoutAdvice } from "../../local/socket/connect-failure.ts";
import { count, formatDuration } from "../output/format.ts";
import { isTransient } from "../output/report-error.ts";
import { readStats } from "../sidecar-client.ts";
import { waitWhile } from "./polling.ts";

export interface WaitOptions {
  readonly socket: string | undefined;
  /** Infinity means no timeout. */
  readonly timeoutMs: number;
  /** If the sidecar's process id is known, the wait fails as soon as that process exits. */
  readonly pid: number | undefined;
}

/** Waits until the sidecar has all sessions, or rejects with E_NOT_READY. */
export async function waitUntilReady({ socket, timeoutMs, pid }: WaitOptions): Promise<void> {
  const reason = await waitWhile(async () => {
    const obstacle = await whyNotReady(socket);
    if (obstacle === undefined || pid === undefined || isRunning(pid)) return obstacle;
    const fact = `process ${pid} exited before it was ready`;
    throw new OperatorError("E_NOT_READY", fact, "See the sidecar's log");
  }, timeoutMs);
  if (reason === undefined) return;
  const fact = `not ready after ${formatDuration(timeoutMs)}: ${reason}`;
  throw new OperatorError("E_NOT_READY", fact, "Raise --timeout, or see the sidecar's log");
}

async function whyNotReady(socket: string | undefined): Promise<string | undefined> {
  try {
    const { state, sessions, waitsFor } = await readStats(socket);
    if (state === "ready") return undefined;
    if (typeof waitsFor === "string") return `the sidecar is ${state}: ${printable(waitsFor)}`;
    const held = count(sessions.count, "session");
    return `the sidecar is ${state} and has ${held} so far`;
  } catch (error) {
    if (isTransient(error)) return withoutAdvice(error.message);
    throw error;
  }
}

/** EPERM means that the process exists but belongs to another user. */
function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return codeOf(error) === "EPERM";
  }
}
