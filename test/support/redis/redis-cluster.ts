import { strict as assert } from "node:assert";
import { freeTcpPort } from "../processes/free-port.ts";
import { eventually } from "../until.ts";
import { RedisClient } from "./redis-client.ts";
import { RedisProcess } from "./redis-process.ts";

export interface Member {
  readonly port: number;
  readonly server: RedisProcess;
  readonly client: RedisClient;
  readonly id: string;
}

const slotCount = 16_384;

/** A Redis Cluster on loopback: three primaries, which come first, and a replica of each. */
export class RedisCluster {
  readonly members: Member[] = [];

  static async start(): Promise<RedisCluster> {
    const cluster = new RedisCluster();
    try {
      await cluster.#form();
      return cluster;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  get url(): string {
    return `redis://${this.members.map(({ port }) => `127.0.0.1:${port}`).join()}`;
  }

  member(index: number): Member {
    return this.members[index] ?? assert.fail("there is such a member");
  }

  /** Resolves when the replica of this primary has all that it had at the call. */
  async replicated(index: number): Promise<void> {
    const offset = async ({ client }: Member) =>
      Number(/master_repl_offset:(\d+)/.exec(String(await client.ask("INFO", "replication")))?.[1]);
    const wanted = await offset(this.member(index));
    await eventually(async () => (await offset(this.member(index + 3))) >= wanted, "replicated");
  }

  /** Moves slots with their keys, as `redis-cli --cluster reshard` does. */
  async reshard(from: Member, to: Member, first: number, count: number): Promise<void> {
    for (const slot of Array.from({ length: count }, (_, at) => String(first + at))) {
      await to.client.ask("CLUSTER", "SETSLOT", slot, "IMPORTING", from.id);
      await from.client.ask("CLUSTER", "SETSLOT", slot, "MIGRATING", to.id);
      for (;;) {
        const reply = await from.client.ask("CLUSTER", "GETKEYSINSLOT", slot, "100");
        const keys = typeof reply === "object" ? (reply?.items ?? []) : [];
        if (keys.length === 0) break;
        const names = keys.map((key) => String(key));
        await from.client.ask(
          "MIGRATE",
          "127.0.0.1",
          `${to.port}`,
          "",
          "0",
          "30000",
          "KEYS",
          ...names,
        );
      }
      for (const { client } of [to, from])
        await client.ask("CLUSTER", "SETSLOT", slot, "NODE", to.id);
    }
  }

  async close(): Promise<void> {
    await Promise.all(
      this.members.flatMap(({ client, server }) => [client.close(), server.close()]),
    );
  }

  async #form(): Promise<void> {
    const buses: number[] = [];
    for (let index = 0; index < 6; index++) {
      const [port, bus] = [await freeTcpPort(), await freeTcpPort()];
      const settings = [
        ...[
          "--cluster-enabled",
          "yes",
          "--cluster-port",
          `${bus}`,
          "--cluster-node-timeout",
          "3000",
        ],
        ...["--repl-diskless-sync-delay", "0", "--cluster-replica-validity-factor", "0"],
      ];
      const server = await RedisProcess.start({ port, settings });
      const client = await RedisClient.connect(server.socket);
      const id = String(await client.ask("CLUSTER", "MYID"));
      this.members.push({ port, server, client, id });
      buses.push(bus);
      await client.ask("CLUSTER", "SET-CONFIG-EPOCH", `${index + 1}`);
    }
    for (const [index, { client }] of this.members.entries()) {
      const [first, end] = [index, index + 1].map((at) => Math.floor((at * slotCount) / 3));
      if (index < 3) await client.ask("CLUSTER", "ADDSLOTSRANGE", `${first}`, `${Number(end) - 1}`);
      for (const [at, { port }] of this.members.slice(0, index).entries()) {
        await client.ask("CLUSTER", "MEET", "127.0.0.1", `${port}`, `${buses[at]}`);
      }
    }
    for (const [index, { client }] of this.members.slice(3).entries()) {
      const follow = async () =>
        (await client.ask("CLUSTER", "REPLICATE", this.member(index).id)) === "+OK";
      await eventually(follow, "a replica knows its primary");
      const isLinked = async () =>
        /link_status:up/.test(String(await client.ask("INFO", "replication")));
      await eventually(isLinked, "a replica follows its primary");
    }
    for (const { client } of this.members) {
      await eventually(async () => {
        const [info, nodes] = [
          await client.ask("CLUSTER", "INFO"),
          await client.ask("CLUSTER", "NODES"),
        ];
        return /cluster_state:ok/.test(String(info)) && String(nodes).match(/slave/g)?.length === 3;
      }, "the cluster is formed");
    }
  }
}
