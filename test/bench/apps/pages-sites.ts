import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type LabHost, NetworkLab } from "../../support/processes/network-lab.ts";
import { NodeProcess } from "../../support/processes/node-process.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { RedisProcess } from "../../support/redis/redis-process.ts";
import { eventually } from "../../support/until.ts";
import { cpuMicrosOf } from "../measure.ts";
import type { AppSettings, Logins, Served, Visits } from "./pages-app.ts";

/** Some pages, and what they have cost. */
export interface Run extends Served {
  readonly serverMicros: number;
  readonly appMicros: number;
  /** What all hosts have sent, with the headers of Ethernet. */
  readonly networkBytes: number;
}

const appPath = fileURLToPath(new URL("./pages-app.ts", import.meta.url));

/** An app and two servers that have its sessions, on a network of their own. */
export class Site {
  readonly #closers: (() => unknown)[] = [];
  #app: NodeProcess | undefined;
  #servers: readonly number[] = [];
  /** One process of each host. */
  #residents: readonly number[] = [];
  /** Resolves when the second server has all. */
  #copied = async (): Promise<unknown> => undefined;

  /** Two hosts with a sidecar each, which have a key and default settings. */
  async withSidecars(checkout: string, hasDisks = false): Promise<void> {
    const hosts = this.#hosts(2);
    const cluster = await ProcessCluster.sealed();
    this.#closers.push(() => cluster.close());
    const pathOf = (index: number) => join(cluster.directory, `${index}.redis`);
    for (const [index, { address, prefix }] of hosts.entries()) {
      const settings = {
        SESSIONCAST_GOSSIP_INTERFACE: address,
        SESSIONCAST_LOCAL_REDIS_SOCKET: pathOf(index),
        ...(hasDisks && { SESSIONCAST_SESSIONS_DIRECTORY: join(cluster.directory, `n${index}`) }),
      };
      cluster.add(`n${index}`, settings, prefix).bin = join(checkout, "bin/sessioncast.js");
    }
    const nodes = await Promise.all(cluster.nodes.map((node) => node.start()));
    for (const node of nodes) {
      const hasMet = async () => (await node.stats()).peers[0]?.phase === "ready";
      await eventually(hasMet, "the nodes meet");
    }
    this.#servers = nodes.map(({ pid }) => pid);
    this.#residents = this.#servers;
    this.#copied = () => cluster.converged();
    await this.#startApp(hosts[0] as LabHost, { redis: { path: pathOf(0) } });
  }

  /** The app, Redis and its replica each have a host. No write waits for the replica. */
  async withRedis(): Promise<void> {
    const [near, master, far] = this.#hosts(3) as [LabHost, LabHost, LabHost];
    const port = 6_379;
    const first = await RedisProcess.start({ port, hosts: { own: master, master } });
    this.#closers.push(() => first.close());
    const admin = await RedisClient.connect(first.socket);
    this.#closers.push(() => admin.close());
    await admin.ask("CONFIG", "SET", "repl-diskless-sync-delay", "0");
    const second = await RedisProcess.start({ replicaOf: port, hosts: { own: far, master } });
    this.#closers.push(() => second.close());
    this.#copied = async () => {
      await admin.ask("SET", "last", "write");
      await admin.ask("WAIT", "1", "0");
    };
    await this.#copied();
    this.#servers = [first.pid, second.pid];
    const app = await this.#startApp(near, { redis: { host: master.address, port } });
    this.#residents = [...this.#servers, app];
  }

  async logIn(logins: Logins): Promise<void> {
    await this.#ask(logins);
    await this.#copied();
  }

  async run(visits: Visits): Promise<Run> {
    const before = this.#spent();
    const served = (await this.#ask(visits)) as Served;
    const after = this.#spent();
    await this.#copied();
    return {
      ...served,
      serverMicros: after.serverMicros - before.serverMicros,
      appMicros: after.appMicros - before.appMicros,
      networkBytes: after.networkBytes - before.networkBytes,
    };
  }

  async close(): Promise<void> {
    for (const close of this.#closers.reverse()) await close();
  }

  #hosts(count: number): readonly LabHost[] {
    const lab = new NetworkLab(count);
    this.#closers.push(() => lab.remove());
    return lab.hosts;
  }

  async #startApp({ prefix }: LabHost, settings: AppSettings): Promise<number> {
    const { process: app } = await NodeProcess.start(
      appPath,
      [JSON.stringify(settings)],
      {},
      prefix,
    );
    this.#closers.push(() => app.stop());
    this.#app = app;
    return app.pid;
  }

  #ask(order: Logins | Visits): Promise<unknown> {
    return (this.#app as NodeProcess).ask(order);
  }

  #spent() {
    return {
      serverMicros: sum(this.#servers.map(cpuMicrosOf)),
      appMicros: cpuMicrosOf(this.#app?.pid ?? 0),
      networkBytes: sum(this.#residents.map(bytesSentBy)),
    };
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/** What the host of this process has sent. */
function bytesSentBy(pid: number): number {
  const [, counts = ""] = /eth0:\s*(.*)/.exec(readFileSync(`/proc/${pid}/net/dev`, "utf8")) ?? [];
  return Number(counts.split(/\s+/)[8]);
}
