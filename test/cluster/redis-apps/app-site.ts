/** Two app servers for a whole app: with one Redis as the control, or with a sidecar each. */
import { strict as assert } from "node:assert";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { holdSockets } from "../../support/processes/held-sockets.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { TestProcess } from "../../support/processes/test-process.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { eventually } from "../../support/until.ts";
import { RequestGate } from "./request-gate.ts";

/** What an app connects to. Redis has a password on both or on neither, so it has to know. */
export type Way = "socket" | "port";

/** The sockets of "held sidecars" outlive their processes, as under systemd's socket unit. */
export type Store = "Redis" | "sidecars" | "held sidecars" | "sidecars with disks";

/** How the app on one server reaches its store. */
export interface Server {
  readonly index: number;
  readonly socket: string;
  readonly port: number;
  /** A directory of its own. */
  readonly home: string;
  /** The site's own idle timeout. Programs find it in the variable IDLE_SECONDS. */
  readonly idleSeconds?: number;
}

/** What the supervisor of a server does with its sidecar. */
export interface Supervisor {
  /** Resolves when the new process is ready. */
  restart(): Promise<unknown>;
  /** Resolves when SIGKILL has ended the process. */
  kill(): Promise<unknown>;
  /** Resolves when the successor of a killed process is ready. */
  recover(): Promise<unknown>;
}

/** What to say of a test that nobody has asked for; false: it runs. */
export const unlessWanted = process.env.TEST_APPS !== "1" && "TEST_APPS=1 runs whole apps";

/**
 * Runs a test twice: with Redis, which shows that its expectations are right, and with sidecars.
 * `prepare` builds the app, and returns what is missing on this machine, if anything is.
 */
export function appTest(
  name: string,
  way: Way,
  prepare: () => string | undefined,
  run: (site: AppSite, t: TestContext) => Promise<void>,
): void {
  for (const store of ["Redis", "sidecars"] as const) {
    const skip = unlessWanted || (store === "Redis" && withoutRedis());
    test(`${name}: ${store}`, { skip }, async (t) => {
      const missing = prepare();
      if (missing !== undefined) return t.skip(missing);
      await withSite(t, store, way, (site) => run(site, t));
    });
  }
}

/** Opens a site until the test ends, and shows its logs if `run` fails. `settings` go to the sidecars. */
export async function withSite(
  t: TestContext,
  store: Store,
  way: Way,
  run: (site: AppSite) => Promise<void>,
  settings: Readonly<Record<string, string>> = {},
): Promise<void> {
  const site = new AppSite(await ProcessCluster.sealed(), store === "Redis", way);
  t.after(() => site.close());
  try {
    await site.open(store, settings);
    await run(site);
    await site.assertNothingRefused();
  } catch (error) {
    t.diagnostic(site.logs);
    throw error;
  }
}

/** Returns the first code of a page in config/manual/stacks that has the text: a block, or a linked example. */
export function manualBlock(page: string, text: string): string {
  const path = `config/manual/stacks/${page}.md`;
  const pattern = /^```\w*\n(.*?)^```|\]\(\.\.\/\.\.\/(\S+\.(?:ini|java))\)/gms;
  const blocks = Array.from(
    readFileSync(path, "utf8").matchAll(pattern),
    ([, code, file]) => code ?? readFileSync(`config/${file}`, "utf8"),
  );
  return blocks.find((code) => code.includes(text)) ?? assert.fail(`${path} has code with ${text}`);
}

/** Each program has a process group for its workers, which Ctrl-C does not reach. */
const running = new Set<TestProcess>();
process.once("exit", () => {
  for (const { pid } of running) if (pid !== 0) process.kill(-pid, "SIGKILL");
});
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));

export class AppSite {
  readonly isControl: boolean;
  readonly servers: Server[] = [];
  /** Programs find it in the variable REDIS_PASSWORD. */
  readonly password: string = randomBytes(16).toString("hex");
  /** Programs find its port in the variable GATE_PORT. */
  readonly gate = new RequestGate();
  readonly cluster: ProcessCluster;
  readonly #way: Way;
  readonly #programs: { program: TestProcess; home: string }[] = [];

  constructor(cluster: ProcessCluster, isControl: boolean, way: Way) {
    this.#way = way;
    this.cluster = cluster;
    this.isControl = isControl;
  }

  async open(
    store?: Store,
    settings: Readonly<Record<string, string>> = {},
    count = 2,
  ): Promise<void> {
    await this.gate.open();
    const { cluster, isControl, password, servers } = this;
    for (let index = 0; index < count; index++) {
      const shared = isControl ? servers[0] : undefined;
      const home = join(cluster.directory, `server-${index}`);
      const { socket = join(home, "redis.sock"), port = await freeTcpPort() } = shared ?? {};
      const server = { index, socket, port, home };
      servers.push(server);
      const passwordFile = this.write(server, "redis-password", `${password}\n`);
      if (isControl) continue;
      const node = cluster.add(`node-${index}`, {
        SESSIONCAST_LOCAL_REDIS_SOCKET: socket,
        SESSIONCAST_LOCAL_REDIS_PORT: String(port),
        SESSIONCAST_LOCAL_REDIS_PASSWORD_FILE: passwordFile,
        ...(store === "sidecars with disks" && {
          SESSIONCAST_SESSIONS_DIRECTORY: join(home, "disk"),
        }),
        ...settings,
      });
      if (store === "held sidecars") node.held = holdSockets([node.socket, socket, port]);
    }
    if (isControl) await this.#startRedis(servers[0] as Server);
    await Promise.all(cluster.nodes.map((node) => node.start()));
    await cluster.converged();
  }

  /** Returns the `manualBlock` with this server's addresses. */
  snippet({ socket, port }: Server, page: string, text: string): string {
    return manualBlock(page, text)
      .replaceAll("6379", String(port))
      .replaceAll("/run/sessioncast/redis.sock", socket);
  }

  nativeSocket({ index }: Server): string {
    return this.cluster.nodes[index]?.socket ?? "";
  }

  /** They send the signals of the systemd unit, but start a killed sidecar again at once. */
  get supervisors(): Supervisor[] {
    return this.cluster.nodes.map((node) => ({
      restart: () => node.kill("SIGINT").then(() => node.start()),
      kill: () => node.kill("SIGKILL"),
      recover: () => node.start(),
    }));
  }

  /** Writes a file in the server's directory, and returns its path. */
  write({ home }: Server, name: string, text: string): string {
    const path = join(home, name);
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(path, text, { mode: 0o600 });
    return path;
  }

  /** Starts a program in the server's directory, and resolves when it listens on `port`. */
  async start(
    { home, idleSeconds }: Server,
    port: number,
    command: readonly string[],
    environment: Readonly<Record<string, string>> = {},
  ): Promise<number> {
    const PATH = `${process.env.PATH}:/usr/sbin`;
    const env = {
      PATH,
      REDIS_PASSWORD: this.password,
      GATE_PORT: String(this.gate.port),
      ...(idleSeconds && { IDLE_SECONDS: String(idleSeconds) }),
      ...environment,
    };
    const program = TestProcess.spawn(command, { cwd: home, env, detached: true });
    this.#programs.push({ program, home });
    running.add(program);
    program.child.once("exit", () => running.delete(program));
    // A JVM on a busy machine may need longer than `eventually` waits.
    for (let listens = false; !listens; listens = await isListening(port)) {
      assert(program.running, `${command[0]} runs`);
      await pause(100);
    }
    return port;
  }

  /**
   * Kills the second sidecar under its app, and starts it again without its sessions. Redis only
   * drops its connections. `isWell` is the health check of a balancer.
   */
  async restart(isWell: () => Promise<boolean> = async () => true): Promise<void> {
    const node = this.cluster.nodes[1];
    if (node === undefined) {
      const client = await this.connect(0);
      for (const type of ["normal", "pubsub"]) await client.ask("CLIENT", "KILL", "TYPE", type);
      client.close();
    } else {
      await this.assertNothingRefused();
      await node.kill("SIGKILL");
      await node.start();
    }
    await eventually(isWell, "the apps are well again");
  }

  /** A connection to the store of a server, which the caller closes. */
  async connect(index: number): Promise<RedisClient> {
    const client = await RedisClient.connect((this.servers[index] as Server).socket);
    await client.ask("AUTH", "default", this.password);
    return client;
  }

  async assertNothingRefused(): Promise<void> {
    for (const node of this.cluster.nodes) {
      const { warnings, warningCodes } = await node.stats();
      assert(!warningCodes.includes("commands_refused"), warnings.join("\n"));
    }
  }

  /** The last lines of all programs, without the frames of Java's stack traces. */
  get logs(): string {
    const all = [
      ...this.#programs.map(({ program }) => program.output),
      ...this.cluster.nodes.map(({ log }) => log),
    ];
    return all.map((log) => log.replace(/^\s+at .*\n/gm, "").slice(-3_000)).join("\n----\n");
  }

  /** Ends the app of one server, and leaves its store. */
  async stopApp(server: Server): Promise<void> {
    for (const { program, home } of this.#programs) {
      if (home === server.home && program.child.spawnfile !== "redis-server") await kill(program);
    }
  }

  async close(): Promise<void> {
    for (const { program } of this.#programs) await kill(program);
    this.gate.close();
    await this.cluster.close();
    for (const { held } of this.cluster.nodes) held?.close();
  }

  async #startRedis(server: Server): Promise<void> {
    const { port, socket } = server;
    const lines = [`port ${port}`, "bind 127.0.0.1", `unixsocket ${socket}`, 'save ""'];
    if (this.#way === "port") lines.push(`requirepass ${this.password}`);
    const file = this.write(server, "redis.conf", lines.join("\n"));
    await this.start(server, port, ["redis-server", file]);
  }
}

async function kill(program: TestProcess): Promise<void> {
  if (!program.running) return;
  // Workers are in the group of their program.
  process.kill(-program.pid, "SIGKILL");
  await program.ended;
}

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1");
  try {
    await once(socket, "connect");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
