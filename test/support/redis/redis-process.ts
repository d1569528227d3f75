import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { LabHost } from "../processes/network-lab.ts";
import { TestProcess } from "../processes/test-process.ts";

/** Another server of this protocol can be named, such as `valkey-server`. */
const program = process.env.TEST_REDIS ?? "redis-server";

/** What to say where there is none; false: there is one. */
export function withoutRedis(): string | false {
  if (spawnSync(program, ["--version"]).error === undefined) return false;
  return `${program} is not installed, so its clients are left out (apt-get install ${program})`;
}

interface RedisOptions {
  /** Where replicas reach it, on loopback; undefined: it is on a Unix socket only. */
  readonly port?: number;
  /** The port of the Redis whose replica it is. */
  readonly replicaOf?: number;
  readonly isSentinel?: boolean;
  /** Further arguments, such as `--cluster-enabled yes`. */
  readonly settings?: readonly string[];
  /** The host of a lab on which it runs, and that of its master, in place of loopback. */
  readonly hosts?: { readonly own: LabHost; readonly master: LabHost };
}

/** A Redis of its own. Nothing is written to disk. */
export class RedisProcess {
  readonly socket: string;
  readonly #directory: string;
  readonly #process: TestProcess;

  private constructor({ port = 0, replicaOf, hosts, isSentinel, settings = [] }: RedisOptions) {
    this.#directory = mkdtempSync(join(tmpdir(), "sessioncast-redis-"));
    this.socket = join(this.#directory, "redis.sock");
    const argv = [...(hosts?.own.prefix ?? []), program];
    const [own = "127.0.0.1", master = own] = [hosts?.own.address, hosts?.master.address];
    if (isSentinel) {
      const file = join(this.#directory, "sentinel.conf");
      writeFileSync(file, "");
      argv.push(file, "--sentinel");
    }
    argv.push("--port", String(port), "--bind", own, "--unixsocket", this.socket);
    if (hosts !== undefined) argv.push("--protected-mode", "no");
    if (replicaOf !== undefined) argv.push("--replicaof", `${master} ${replicaOf}`);
    argv.push("--dir", this.#directory, "--save", "", "--appendonly", "no", ...settings);
    this.#process = TestProcess.spawn(argv, { stdio: ["ignore", "ignore", "inherit"] });
  }

  /** Resolves when it accepts connections. */
  static async start(options: RedisOptions = {}): Promise<RedisProcess> {
    const redis = new RedisProcess(options);
    await redis.#process.until(async () => {
      const socket = connect(redis.socket);
      try {
        await once(socket, "connect");
        return true;
      } finally {
        socket.destroy();
      }
    }, "redis accepts connections");
    return redis;
  }

  get pid(): number {
    return this.#process.pid;
  }

  async close(): Promise<void> {
    await this.#process.stop();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
