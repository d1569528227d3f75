/** Finds the PHP process that the token of a session lock names. */
import { hostname } from "node:os";

/** Up to version 6.3, phpredis makes its token of the host's name and the id of its process. */
function workerOf(token: string): { host: string; pid: number } | undefined {
  const at = token.lastIndexOf("|");
  const pid = token.slice(at + 1);
  if (at < 0 || !/^[1-9]\d{0,8}$/.test(pid)) return undefined;
  return { host: token.slice(0, at), pid: Number(pid) };
}

/** The tokens of CodeIgniter and of later versions of phpredis name no process. */
export function namesWorker(token: string): boolean {
  return workerOf(token) !== undefined;
}

/** Whether the token names a running process that the sidecar can see. It sees no other container. */
export function isRunningHere(token: string): boolean {
  const worker = workerOf(token);
  if (worker?.host !== hostname()) return false;
  // The containers of a pod share their host name, and each has a process 1.
  if (worker.pid === 1) return false;
  try {
    // Signal 0 is never delivered.
    return process.kill(worker.pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}
