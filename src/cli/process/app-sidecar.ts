import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { OperatorError } from "../../base/operator-error.ts";
import type { LoadedConfiguration } from "../../configuration/configuration.ts";
import { programFile } from "../../files/program-files.ts";
import { printError } from "../output/output.ts";
import { pause } from "./polling.ts";
import { waitUntilReady } from "./wait-ready.ts";

const program = programFile("app-sidecar");
const pauseMs = 2_000;

/**
 * Runs one app's sidecar in a child process, and restarts it if it exits while the app runs. A
 * supervisor sees `sessioncast run` as one process, so exiting would stop a working app for a
 * temporary fault. The restarted sidecar gets its sessions back from the other nodes.
 */
export class AppSidecar {
  /** Resolves when the sidecar was stopped, or has exited before it was ready. */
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

  /** Resolves with the socket's path when the sidecar has all sessions of the cluster. */
  async ready(): Promise<string> {
    const child = this.#child;
    const [socket] = await Promise.race([once(child, "message"), this.ended.then(() => [])]);
    if (typeof socket !== "string") {
      const fact = "the app was not started, because its sidecar exited";
      throw new OperatorError("E_NOT_READY", fact, "See the sidecar's messages above");
    }
    await waitUntilReady({ socket, timeoutMs: Number.POSITIVE_INFINITY, pid: child.pid });
    this.#wasReady = true;
    return socket;
  }

  /** Stops the sidecar gracefully, so that it hands over its sessions first. */
  stop(): void {
    this.#stopping.abort();
    if (this.#child.connected) this.#child.disconnect();
  }

  /** Tells the sidecar that a supervisor is terminating the app, so that it lingers when it is stopped. */
  noteTermination(): void {
    if (this.#child.connected) this.#child.send("SIGTERM", () => {});
  }

  kill(): void {
    this.#child.kill("SIGKILL");
  }

  #start(): ChildProcess {
    const child = fork(program, { stdio: ["ignore", "ignore", "inherit", "ipc"] });
    // If the child has already exited, the `exit` event reports that.
    child.send(this.#loaded, () => {});
    return child;
  }

  async #keep(): Promise<void> {
    const { signal } = this.#stopping;
    for (;;) {
      const [code, killedBy] = await once(this.#child, "exit");
      if (signal.aborted || !this.#wasReady) return;
      const how = killedBy === null ? `exited with code ${code}` : `was killed by ${killedBy}`;
      printError(`sessioncast: the sidecar ${how} and will be restarted. The app keeps running`);
      await pause(signal, pauseMs);
      if (signal.aborted) return;
      this.#child = this.#start();
    }
  }
}
