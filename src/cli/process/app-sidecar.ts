import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { OperatorError } from "../../base/operator-error.ts";
import type { LoadedConfiguration } from "../../configuration/configuration.ts";
import { printError } from "../output/output.ts";
import { waitUntilReady } from "./wait-ready.ts";

const program = fileURLToPath(new URL("sidecar-process.js", import.meta.url));
const pauseMs = 2_000;

/**
 * The sidecar of one app, in a process of its own. One that ends while the app runs is replaced:
 * who supervises `sessioncast run` sees one process, and would stop an app that serves for a fault
 * that passes. The other nodes give its sessions back.
 */
export class AppSidecar {
  /** Resolves when it has been stopped, or has ended before it was ready. */
  readonly ended: Promise<void>;
  readonly #loaded: LoadedConfiguration;
  readonly #stopping = new AbortController();
  #child: ChildProcess;
  #wasReady = false;

  constructor(loaded: LoadedConfiguration) {
    this.#loaded = loaded;
    this.#child = this.#start();
    this.ended = this.#keep();
  }

  /** Resolves with the path of its socket when it has all sessions of the cluster. */
  async ready(): Promise<string> {
    const child = this.#child;
    const [socket] = await Promise.race([once(child, "message"), this.ended.then(() => [])]);
    if (typeof socket !== "string") throw notStarted();
    await waitUntilReady({ socket, timeoutMs: Number.POSITIVE_INFINITY, pid: child.pid });
    this.#wasReady = true;
    return socket;
  }

  /** In order: its sessions are handed over first. */
  stop(): void {
    this.#stopping.abort();
    if (this.#child.connected) this.#child.disconnect();
  }

  /** A supervisor is ending the app, so that the sidecar should linger once it is stopped. */
  noteTermination(): void {
    if (this.#child.connected) this.#child.send("SIGTERM", () => {});
  }

  kill(): void {
    this.#child.kill("SIGKILL");
  }

  #start(): ChildProcess {
    const child = fork(program, { stdio: ["ignore", "ignore", "inherit", "ipc"] });
    // Should it have ended already, that is heard elsewhere.
    child.send(this.#loaded, () => {});
    return child;
  }

  async #keep(): Promise<void> {
    const { signal } = this.#stopping;
    for (;;) {
      const [code, killedBy] = await once(this.#child, "exit");
      if (signal.aborted || !this.#wasReady) return;
      const how = killedBy === null ? `with exit code ${code}` : `by ${killedBy}`;
      printError(`sessioncast: the sidecar has ended ${how}. It starts again, and the app goes on`);
      await delay(pauseMs, undefined, { signal }).catch(() => {});
      if (signal.aborted) return;
      this.#child = this.#start();
    }
  }
}

function notStarted(): OperatorError {
  return new OperatorError(
    "E_NOT_READY",
    "the app was not started, as its sidecar has ended",
    "What it wrote before this says why",
  );
}
