import { join } from "node:path";
import { freeUdpPort } from "../processes/free-port.ts";
import type { LabHost } from "../processes/network-lab.ts";
import { ProcessCluster, type SidecarProcess } from "../processes/sidecar-process.ts";
import { eventually } from "../until.ts";
import { RedisClient } from "./redis-client.ts";
import type { RedisReply } from "./redis-replies.ts";

type Settings = Readonly<Record<string, string>>;

export interface SealedOptions {
  readonly mode?: "multicast" | "unicast";
  /** The share of datagrams that each node loses. */
  readonly loss?: number;
  readonly settings?: Settings;
  /** Whether each node keeps its sessions in a directory of its own. */
  readonly hasDisks?: boolean;
  /** The programs of the first nodes, if they are of another release. */
  readonly bins?: readonly string[];
  /** For more nodes than the machine can start at once. They may not all have met afterwards. */
  readonly startsInTurn?: boolean;
  /** Where the nodes run, in multicast mode. By default all are on loopback. */
  readonly hosts?: readonly LabHost[];
}

/** Real sidecars that serve clients of Redis. */
export class RedisSite {
  readonly cluster: ProcessCluster;
  readonly nodes: readonly SidecarProcess[];
  readonly #clients: RedisClient[] = [];

  private constructor(
    cluster: ProcessCluster,
    settings: readonly Settings[],
    hosts: readonly LabHost[] = [],
  ) {
    this.cluster = cluster;
    this.nodes = settings.map((own, index) =>
      cluster.add(
        `node-${index}`,
        {
          SESSIONCAST_LOCAL_REDIS_SOCKET: this.socketOf(index),
          ...(hosts[index] && { SESSIONCAST_GOSSIP_INTERFACE: hosts[index].address }),
          ...own,
        },
        hosts[index]?.prefix,
      ),
    );
  }

  static async start(count: number, settings: Settings = {}): Promise<RedisSite> {
    const all = Array.from({ length: count }, () => settings);
    return await new RedisSite(await ProcessCluster.open(), all).#start();
  }

  /** Nodes with a key. Resolves when all have met. */
  static async sealed(count: number, options: SealedOptions = {}): Promise<RedisSite> {
    const { mode = "multicast", loss = 0, bins = [] } = options;
    const ports = new Set<number>();
    while (ports.size < count) ports.add(await freeUdpPort());
    const peers = [...ports].map((port) => `127.0.0.1:${port}`).join();
    const cluster = await ProcessCluster.sealed();
    const all = [...ports].map((port) => ({
      ...(options.hasDisks && {
        SESSIONCAST_SESSIONS_DIRECTORY: join(cluster.directory, `disk-${port}`),
      }),
      SESSIONCAST_GOSSIP_MODE: mode,
      SESSIONCAST_GOSSIP_FAULT_DROP_RATE: String(loss),
      ...(mode === "unicast" && {
        SESSIONCAST_GOSSIP_PORT: String(port),
        SESSIONCAST_GOSSIP_PEERS: peers,
      }),
      ...options.settings,
    }));
    const site = new RedisSite(cluster, all, options.hosts);
    for (const [index, node] of site.nodes.entries()) node.bin = bins[index] ?? node.bin;
    return await (options.startsInTurn ? site.#startInTurn() : site.#start(() => site.#met()));
  }

  async #startInTurn(): Promise<this> {
    try {
      for (const node of this.nodes) await node.start();
      return this;
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  async #start(andThen = async () => {}): Promise<this> {
    try {
      await Promise.all(this.nodes.map((node) => node.start()));
      await this.cluster.converged();
      await andThen();
      return this;
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  /** Resolves when each node knows that all others are ready. */
  #met(): Promise<void> {
    return eventually(async () => {
      const all = await Promise.all(this.nodes.map((node) => node.stats()));
      const counts = all.map(
        ({ peers }) =>
          peers.filter(({ state, phase }) => state === "up" && phase === "ready").length,
      );
      return counts.every((count) => count === all.length - 1);
    }, "each node sees all others");
  }

  /** The node that all follow, once they agree. */
  async coordinator(nodes = this.nodes): Promise<SidecarProcess | undefined> {
    const all = await Promise.all(nodes.map((node) => node.stats()));
    return this.nodes.find(({ node }) => all.every(({ leases }) => leases.coordinator === node));
  }

  socketOf(index: number): string {
    return join(this.cluster.directory, `node-${index}.redis`);
  }

  /** A connection of its own to one of the nodes. */
  async connect(index: number): Promise<RedisClient> {
    const client = await RedisClient.connect(this.socketOf(index));
    this.#clients.push(client);
    return client;
  }

  /** What each node replies once all of them hold the same. */
  async settled(...command: readonly string[]): Promise<RedisReply[]> {
    await this.cluster.converged();
    const replies = this.nodes.map(async (_, index) => {
      const client = await this.connect(index);
      return await client.ask(...command);
    });
    return await Promise.all(replies);
  }

  async close(): Promise<void> {
    for (const client of this.#clients) client.close();
    await this.cluster.close();
  }
}
