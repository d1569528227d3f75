import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { type Client, connect } from "../../../client/connect.ts";
import type { Stats } from "../../../daemon/stats/stats.ts";
import { programRoot } from "../../../files/program-files.ts";
import { askStats } from "../../../monitor/ask-stats.ts";
import { FatalError } from "./deadline.ts";

export interface DemoNodeOptions {
  readonly node: string;
  readonly cluster: string;
  /** The text of a key file. */
  readonly key: string;
  readonly socket: string;
  readonly port: number;
  /** The addresses of all nodes, or undefined if multicast finds them. */
  readonly peers: string | undefined;
}

const program = join(programRoot, "bin/sessioncast.js");
const requestTimeoutMs = 10_000;
const stderrCharactersMax = 4_000;

/** A sidecar in a child process, and a connection to it. */
export class DemoNode {
  readonly name: string;
  readonly #options: DemoNodeOptions;
  #child: ChildProcess | undefined;
  #client: Promise<Client> | undefined;
  #stderr = "";

  constructor(options: DemoNodeOptions) {
    this.name = options.node;
    this.#options = options;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  get isRunning(): boolean {
    const child = this.#child;
    return child !== undefined && child.exitCode === null && child.signalCode === null;
  }

  /** The demo shows this when a step fails. */
  get stderrTail(): string {
    return this.#stderr.trim();
  }

  start(): void {
    const { node, cluster, key, socket, port, peers } = this.#options;
    const flags = { node, cluster, socket, port: String(port), interface: "loopback" };
    const words = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value]);
    if (peers !== undefined) words.push("--mode", "unicast", "--peers", peers);
    // The child stays in the demo's process group, so that Ctrl-C reaches it.
    const child = spawn(process.execPath, [program, "start", ...words, "--log-level", "warn"], {
      env: {
        ...environmentWithoutSettings(),
        SESSIONCAST_GOSSIP_KEY: key,
        // No node replaces these, so the last one must not wait to hand over its sessions.
        SESSIONCAST_GOSSIP_HANDOVER_MS: "0",
      },
      stdio: ["ignore", "ignore", "pipe"],
    });
    child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-stderrCharactersMax);
    });
    child.on("error", (error) => {
      this.#stderr += error.message;
    });
    this.#child = child;
  }

  async client(): Promise<Client> {
    if (!this.isRunning) throw new FatalError(`the process of node ${this.name} has ended`);
    const options = { socket: this.#options.socket, timeoutMs: requestTimeoutMs };
    this.#client ??= connect(options).catch((error) => {
      // The next call retries, because the socket appears some time after the process starts.
      this.#client = undefined;
      throw error;
    });
    return this.#client;
  }

  /** Returns the attributes of a session that must exist. */
  async read(id: string): Promise<Readonly<Record<string, unknown>>> {
    const session = await (await this.client()).get(id);
    if (session === undefined) throw new Error(`node ${this.name} has no such session`);
    return session.attributes;
  }

  async stats(): Promise<Stats> {
    const stats = await askStats(await this.client());
    // A killed node leaves its socket file behind, so the reply must come from the new process.
    if (stats.pid !== this.pid) throw new Error(`another process answers for node ${this.name}`);
    return stats;
  }

  /** Returns the exit code, or the signal that killed the process. */
  async stop(signal: "SIGTERM" | "SIGKILL", deadlineMs: number): Promise<number | string> {
    const child = this.#child;
    if (child === undefined) return 0;
    await (await this.#client?.catch(() => undefined))?.close();
    this.#client = undefined;
    if (this.isRunning) {
      const ended = once(child, "exit");
      child.kill(signal);
      const timer = setTimeout(() => child.kill("SIGKILL"), deadlineMs);
      await ended;
      clearTimeout(timer);
    }
    return child.exitCode ?? child.signalCode ?? "unknown";
  }

  /** Kills without waiting, for use in an exit handler. */
  killNow(): void {
    if (this.isRunning) this.#child?.kill("SIGKILL");
  }
}

/** The settings of the user's own sidecar must not affect the demo's sidecars. */
function environmentWithoutSettings(): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith("SESSIONCAST_")),
  );
}
