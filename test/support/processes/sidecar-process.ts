import { type SpawnOptions, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Client } from "../../../src/client/connect.ts";
import { createKeyFile } from "../../../src/keys/key-file.ts";
import { inBuild } from "../checkout.ts";
import { eventually, patienceMs } from "../until.ts";
import { compileCacheFor } from "./compile-cache.ts";
import { freeUdpPort } from "./free-port.ts";
import type { HeldSockets } from "./held-sockets.ts";
import { withoutMulticast } from "./multicast.ts";
import { connectTo } from "./old-release.ts";
import { stateHome } from "./state-home.ts";
import { TestProcess } from "./test-process.ts";
import { memorySettingsOf } from "./unit-file.ts";

/** Importing this file fails without a current build, before a test has started anything. */
export const binPath = inBuild("bin/sessioncast.js");

/** The part of `stats` that tests look at. */
export interface Stats {
  readonly pid: number;
  readonly version: string;
  readonly node: string;
  readonly state: string;
  readonly digest: string;
  readonly sessions: Readonly<Record<"count" | "bytes" | "stubs" | "tombstones", number>>;
  readonly peers: readonly {
    readonly node: string;
    readonly state: string;
    readonly phase: string;
    readonly lastHeardMs: number;
    readonly address: string;
    readonly datagramBytes: number;
    readonly confirmMs?: number | null;
    readonly multicast?: boolean;
    readonly multicastFault?: string;
  }[];
  readonly paths: Record<string, number> & { readonly mode: string };
  readonly datagrams: Record<string, number> & { readonly address: string } & {
    readonly rejected: Record<string, number>;
  };
  readonly warnings: readonly string[];
  readonly warningCodes: readonly string[];
  readonly harmCodes?: readonly string[];
  readonly keys?: { readonly uses: string; readonly opens: readonly string[] };
  readonly naks: Record<string, number>;
  readonly buffers: Record<string, number>;
  readonly pacing: Record<string, number>;
  readonly memory: Readonly<Record<`${"resident" | "heapUsed" | "external"}Bytes`, number>>;
  readonly eventLoopDelayMs: Readonly<Record<"p50" | "p99" | "p999" | "max", number>>;
  readonly confirmations: Record<string, number>;
  readonly consistency: Record<string, number>;
  readonly leases: { readonly coordinator?: string };
  readonly membership: Record<string, number> & { readonly ownPauses: number };
  readonly stream: Record<string, number>;
  readonly reconcile: Record<string, number>;
  readonly store: Record<string, number>;
  readonly backing?: Record<string, number>;
  readonly guard: Record<string, number>;
  readonly local: Record<string, number> & { readonly refusals: Record<string, number> };
  readonly cpuMicros: number;
}

/** A folder, a cluster name and a port of their own for real sidecars of one test. */
export class ProcessCluster {
  readonly name = `test-${randomBytes(4).toString("hex")}`;
  readonly directory = mkdtempSync(join(tmpdir(), "sessioncast-test-"));
  readonly port: number;
  readonly nodes: SidecarProcess[] = [];

  /** The settings that all nodes share. */
  readonly #environment: Record<string, string> = {};

  private constructor(port: number) {
    this.port = port;
  }

  static async open(): Promise<ProcessCluster> {
    return new ProcessCluster(await freeUdpPort());
  }

  /** A cluster whose nodes all have one key, as every cluster on a network does. */
  static async sealed(): Promise<ProcessCluster> {
    const cluster = await ProcessCluster.open();
    const keyFile = join(cluster.directory, "cluster.key");
    createKeyFile(keyFile);
    cluster.#environment.SESSIONCAST_GOSSIP_KEY_FILE = keyFile;
    return cluster;
  }

  /** A node that is not started yet; `prefix` is a command that runs the sidecar's. */
  add(
    node: string,
    environment: Record<string, string> = {},
    prefix: readonly string[] = [],
  ): SidecarProcess {
    const sidecar = new SidecarProcess(
      this,
      node,
      { ...this.#environment, ...environment },
      prefix,
    );
    this.nodes.push(sidecar);
    return sidecar;
  }

  /** Kills what still runs and removes the folder. */
  async close(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill("SIGKILL")));
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Resolves when all running nodes hold the same `count` sessions. */
  async converged(count?: number): Promise<void> {
    const running = this.nodes.filter((node) => node.running);
    await eventually(async () => {
      const all = await Promise.all(running.map((node) => node.stats()));
      return all.every(
        ({ digest, sessions, state }) =>
          state === "ready" &&
          digest === all[0]?.digest &&
          (count === undefined || sessions.count === count),
      );
    }, `${running.length} nodes converge`);
  }
}

/** One real sidecar, started from the command line as an operator would. */
export class SidecarProcess {
  readonly node: string;
  readonly socket: string;
  /** What it logged, for the message of a failing test. */
  log = "";
  /** What it wrote to its standard output. */
  printed = "";
  /** The program that the next start runs, which may be that of another release. */
  bin = binPath;
  /** The sockets that each start inherits. */
  held: HeldSockets | undefined;
  readonly #cluster: ProcessCluster;
  readonly #environment: Record<string, string>;
  readonly #prefix: readonly string[];
  #process: TestProcess | undefined;
  #client: Client | undefined;

  constructor(
    cluster: ProcessCluster,
    node: string,
    environment: Record<string, string>,
    prefix: readonly string[],
  ) {
    this.#prefix = prefix;
    this.#cluster = cluster;
    this.node = node;
    this.#environment = environment;
    this.socket = join(cluster.directory, `${node}.sock`);
  }

  /** Resolves when the sidecar answers and is ready. */
  async start(): Promise<this> {
    const isReady = async () => (await this.stats()).state === "ready";
    await this.#spawn().until(isReady, `${this.node} is ready`);
    await this.#requirePath();
    return this;
  }

  /** Resolves as soon as the sidecar answers, while it may still be joining. */
  async launch(): Promise<this> {
    await this.#spawn().until(async () => (await this.stats()).pid > 0, `${this.node} answers`);
    await this.#requirePath();
    return this;
  }

  /** Resolves with the exit code of a sidecar that is expected not to start. */
  async failToStart(): Promise<number | null> {
    return codeOf(await this.#spawn().ended);
  }

  /** Nodes that cannot find each other would let a test wait for a minute, and name no cause. */
  async #requirePath(): Promise<void> {
    const { nodes } = this.#cluster;
    const hasOtherPath = nodes.some((node) => node.#environment.SESSIONCAST_GOSSIP_PEERS);
    const reason = nodes.length > 1 && !hasOtherPath && (await withoutMulticast());
    if (reason) throw new Error(reason);
  }

  #spawn(): TestProcess {
    const { name, port } = this.#cluster;
    const [program = "", ...argv] = [...this.#prefix, process.execPath, this.bin, "start"];
    const options: SpawnOptions = {
      stdio: ["ignore", "pipe", "pipe"],
      env: {
        PATH: process.env.PATH ?? "",
        XDG_STATE_HOME: stateHome,
        ...memorySettingsOf(this.bin),
        ...compileCacheFor(this.#prefix),
        SESSIONCAST_NODE: this.node,
        SESSIONCAST_CLUSTER: name,
        SESSIONCAST_GOSSIP_PORT: String(port),
        SESSIONCAST_SOCKET: this.socket,
        ...this.#environment,
      },
    };
    const child = this.held?.spawn([program, ...argv], options) ?? spawn(program, argv, options);
    this.#process = new TestProcess(child);
    child.stdout?.setEncoding("utf8").on("data", (text: string) => {
      this.printed += text;
    });
    child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.log += text;
    });
    return this.#process;
  }

  get running(): boolean {
    return this.#process?.running === true;
  }

  get pid(): number {
    return this.#process?.running ? this.#process.pid : 0;
  }

  async client(): Promise<Client> {
    this.#client ??= await connectTo(this.bin, this.socket, patienceMs);
    return this.#client;
  }

  async stats(): Promise<Stats> {
    const client = await this.client();
    return (await client.stats()) as unknown as Stats;
  }

  /** As a CPU limit does, this stops it for 80 ms of each 100, until the returned function is called. */
  throttle(): () => void {
    let timer: NodeJS.Timeout | undefined;
    const turn = (isStopped: boolean) => {
      this.signal(isStopped ? "SIGSTOP" : "SIGCONT");
      timer = setTimeout(() => turn(!isStopped), isStopped ? 80 : 20);
    };
    turn(true);
    return () => {
      clearTimeout(timer);
      this.signal("SIGCONT");
    };
  }

  /** For signals that do not end it. */
  signal(signal: NodeJS.Signals): void {
    this.#process?.child.kill(signal);
  }

  /**
   * Resolves with the exit code (null after a signal) when the process is gone. The default is an
   * orderly stop that does not wait for apps, since tests keep their clients connected.
   */
  async kill(signal: NodeJS.Signals = "SIGINT"): Promise<number | null> {
    const process = this.running ? this.#process : undefined;
    await this.#client?.close();
    this.#client = undefined;
    return process === undefined ? null : codeOf(await process.stop(signal));
  }
}

function codeOf(ending: number | string): number | null {
  return typeof ending === "number" ? ending : null;
}
