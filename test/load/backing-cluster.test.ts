/** Real sidecars under load, in front of a Redis Cluster that loses a primary, reshards and stops. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { backedSite, patiently } from "../support/processes/backed-site.ts";
import type { SidecarProcess } from "../support/processes/sidecar-process.ts";
import { RedisCluster } from "../support/redis/redis-cluster.ts";
import { withoutRedis } from "../support/redis/redis-process.ts";
import { eventually } from "../support/until.ts";

/** Logs users in, updates them and logs them out, on changing nodes. An error may come, a wrong answer not. */
class Users {
  /** The last acknowledged value of each user; undefined: logged out. */
  readonly values = new Map<string, number | undefined>();
  logins = 0;
  errors = 0;
  #isRunning = true;
  readonly #loop: Promise<void>;

  constructor(nodes: readonly SidecarProcess[]) {
    this.#loop = this.#run(nodes);
  }

  async more(count = 150): Promise<void> {
    const wanted = this.logins + count;
    // Any progress renews the time limit, so that a slow machine is not taken for a hang.
    for (let seen = this.logins; seen < wanted; seen = this.logins) {
      await Promise.race([this.#loop, eventually(() => this.logins > seen, "logins go on")]);
    }
  }

  stop(): Promise<void> {
    this.#isRunning = false;
    return this.#loop;
  }

  async #run(nodes: readonly SidecarProcess[]): Promise<void> {
    for (let turn = 0; this.#isRunning; turn++) {
      await this.#step(nodes[turn % nodes.length] as SidecarProcess, turn);
      await pause(1);
    }
  }

  async #step(node: SidecarProcess, turn: number): Promise<void> {
    const client = await node.client();
    const login = `user-${this.logins}`;
    try {
      await client.create(login, { turn }, { ack: "all", owner: `owner-${turn % 10}` });
      this.values.set(login, turn);
      const id = `user-${(turn * 7_919) % ++this.logins}`;
      assert.equal(
        (await client.get<{ turn: number }>(id))?.attributes.turn,
        this.values.get(id),
        id,
      );
      if (this.values.get(id) === undefined) return;
      if (turn % 5 === 0) await client.destroy(id, { ack: "all" });
      else await client.patch(id, { set: { turn }, ack: "all" });
      this.values.set(id, turn % 5 === 0 ? undefined : turn);
    } catch (error) {
      if ((error as { code?: string }).code !== "SESSIONCAST_UNAVAILABLE") throw error;
      this.errors += 1;
    }
  }
}

test("no acknowledged write is lost, and no answer is wrong", {
  skip: withoutRedis(),
}, async (t) => {
  const engine = await RedisCluster.start();
  t.after(() => engine.close());
  const site = await backedSite(t, engine.url);
  const nodes = [await site.start(), await site.start(), await site.start()];
  const users = new Users(nodes);
  t.after(() => users.stop().catch(() => {}));
  await users.more(800);

  await engine.reshard(engine.member(1), engine.member(2), 5_461, 500);
  await users.more();

  const signalAll = (signal: NodeJS.Signals) => {
    for (const { server } of engine.members) process.kill(server.pid, signal);
  };
  signalAll("SIGSTOP");
  await site.warns(nodes[0] as SidecarProcess, "backing_down");
  const { errors } = users;
  await users.more(20);
  await eventually(() => users.errors > errors, "a read needs the engine");
  signalAll("SIGCONT");
  for (const node of nodes) await site.reaches(node);
  await users.more();

  // What a primary has answered but not replicated dies with it. So it is killed while saves wait.
  const { client: primary, server } = engine.member(0);
  await primary.ask("CLIENT", "PAUSE", "600000", "WRITE");
  await engine.replicated(0);
  await users.more(20);
  await server.close();
  const { client: replica } = engine.member(3);
  await eventually(async () => /role:master/.test(String(await replica.ask("INFO"))), "a failover");
  await users.more();
  await users.stop();
  await site.stored();

  await site.killAll();
  const client = await (await site.start()).client();
  for (const [id, turn] of users.values) {
    assert.equal(
      (await patiently(() => client.get<{ turn: number }>(id)))?.attributes.turn,
      turn,
      id,
    );
  }
  const alive = [...users.values.values()].filter((turn) => turn !== undefined).length;
  assert.equal(await patiently(() => client.count()), alive);
  let ended = 0;
  for (let owner = 0; owner < 10; owner++)
    ended += (await client.destroyAll({ owner: `owner-${owner}` })).count;
  assert.equal(ended, alive);
});
