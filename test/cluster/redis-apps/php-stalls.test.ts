/**
 * Users of php-fpm browse while one sidecar after the other stands still. It judges times, so it
 * needs an idle machine. `STALL_SEED=N` draws other lengths, and `STALLS=N` sets their number.
 */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { Prng } from "../../../src/base/prng.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { RedisProcess, withoutRedis } from "../../support/redis/redis-process.ts";
import { eventually } from "../../support/until.ts";
import { AppSite, unlessWanted } from "./app-site.ts";
import { preparePhp, startPhp } from "./php-app.ts";

const seed = Number(process.env.STALL_SEED ?? 1);
const stalls = Number(process.env.STALLS ?? 6);
const allowedMs = 3_000;

/** A user who clicks without a break, and goes to the next server after an error. */
class User {
  /** When the last page succeeded, and the longest time between two that did. */
  servedMs = 0;
  longestMs = 0;
  readonly #name: string;
  readonly #ports: readonly number[];
  #cookie = "";
  #pages = 0;

  constructor(number: number, ports: readonly number[]) {
    this.#name = `user-${number}`;
    this.#ports = ports;
    this.#pages = number;
  }

  async click(): Promise<void> {
    const query = this.#cookie === "" ? `login=${this.#name}` : "";
    const port = this.#ports[this.#pages++ % this.#ports.length];
    const headers = { cookie: this.#cookie };
    const response = await fetch(`http://127.0.0.1:${port}/?${query}`, { headers });
    const text = await response.text();
    this.#cookie = response.headers.getSetCookie().at(-1)?.split(";")[0] ?? this.#cookie;
    if (!response.ok) return;
    assert(text.includes(`${this.#name} `), `${this.#name} is logged out: ${text}`);
    this.longestMs = Math.max(this.longestMs, performance.now() - this.servedMs);
    this.servedMs = performance.now();
  }
}

for (const [way, backing] of [
  ["socket", "none"],
  ["port", "none"],
  ["socket", "dead"],
  ["socket", "frozen"],
] as const) {
  const name = `a stall delays no PHP page by 3 s more: on the ${way}, backing store ${backing}`;
  test(name, { skip: unlessWanted || withoutRedis() }, async (t) => {
    const missing = preparePhp();
    if (missing !== undefined) return t.skip(missing);
    const port = await freeTcpPort();
    const engine = await RedisProcess.start({ port });
    const site = new AppSite(await ProcessCluster.sealed(), false, way);
    t.after(async () => {
      await site.close();
      if (backing === "frozen") process.kill(engine.pid, "SIGCONT");
      await engine.close();
    });
    const settings = { SESSIONCAST_BACKING_URL: `redis://127.0.0.1:${port}` };
    await site.open("sidecars", backing === "none" ? {} : settings, 3);
    const { nodes } = site.cluster;
    for (const node of backing === "none" ? [] : nodes) {
      await eventually(
        async () => Boolean((await node.stats()).backing?.isReachable),
        "it answers",
      );
    }
    const ports = await Promise.all(site.servers.map((server) => startPhp(site, server, way)));
    const users = Array.from({ length: 5 }, (_, number) => new User(number, ports));
    let isOver = false;
    const browsing = users.map(async (user) => {
      while (!isOver) await user.click().then(() => pause(10));
    });
    const areServed = async () => {
      const fromMs = performance.now();
      await eventually(async () => users.every(({ servedMs }) => servedMs > fromMs), "all go on");
    };
    const stall = async () => {
      await areServed();
      if (backing === "dead") await engine.close();
      if (backing === "frozen") process.kill(engine.pid, "SIGSTOP");
      // As the manual says, nodes refuse sessions if the outage begins only during the stall.
      for (const node of backing === "none" ? [] : nodes) {
        const isBehind = async () => ((await node.stats()).backing?.lagMs ?? 0) > 2_000;
        await eventually(isBehind, "the outage has lasted for a while");
      }
      const prng = new Prng(seed);
      for (let round = 0; round < stalls; round++) {
        const coordinator = (await nodes[0]?.stats())?.leases.coordinator;
        const node = round % 2 === 0 ? nodes.find((each) => each.node === coordinator) : undefined;
        const stalled = node ?? nodes[prng.below(nodes.length)] ?? assert.fail();
        const stallMs = Math.round(300 * 60 ** prng.fraction());
        for (const user of users) user.longestMs = 0;
        stalled.signal("SIGSTOP");
        await pause(stallMs);
        stalled.signal("SIGCONT");
        await pause(2_000);
        await areServed();
        const longestMs = Math.round(Math.max(...users.map((user) => user.longestMs)));
        const fact = `${stalled.node} stalls for ${stallMs} ms, and a user waits ${longestMs} ms`;
        t.diagnostic(stalled.node === coordinator ? `the coordinator ${fact}` : fact);
        assert(longestMs <= stallMs + allowedMs, fact);
      }
    };
    await Promise.all([...browsing, stall().finally(() => (isOver = true))]);
  });
}
