import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { DiskSite } from "../../support/processes/disk-site.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { encodeCommand } from "../../support/redis/redis-replies.ts";
import { round, withSpread } from "../measure.ts";

export interface MonthOptions {
  readonly days: number;
  readonly loginsPerDay: number;
  readonly ttlSeconds: number;
  readonly repeats: number;
  readonly checkout: string | undefined;
}

const dayMs = 86_400_000;
const value = "v".repeat(300);

/**
 * Measures memory and the time to join after a month of Django's logins. Each login replaces an
 * anonymous session, and every second user logs out. A day passes in a restart with a later clock.
 */
export async function benchMonth(options: MonthOptions, print: (line: string) => void) {
  const checkouts = [undefined, ...(options.checkout === undefined ? [] : [options.checkout])];
  const months = await Promise.all(
    checkouts.map(async (each) => new Month(await DiskSite.open(), each)),
  );
  try {
    for (const month of months) await month.live(options);
    for (let left = options.repeats; left > 0; left--)
      for (const month of months) await month.join();
    const results = [];
    for (const { checkout = "this checkout", node, joinSeconds, residentMiB } of months) {
      const { count, bytes, tombstones, tombstoneBytes } = (await (node as SidecarProcess).stats())
        .sessions as unknown as Record<string, number>;
      print(
        `${checkout}: ${count} sessions in ${bytes} bytes, ${tombstones} tombstones in ${tombstoneBytes}`,
      );
      print(`  seconds until an empty node is ready  ${withSpread(joinSeconds, 2)}`);
      print(`  its resident memory, MiB              ${withSpread(residentMiB, 0)}`);
      results.push({
        checkout,
        count,
        bytes,
        tombstones,
        tombstoneBytes,
        joinSeconds,
        residentMiB,
      });
    }
    return results;
  } finally {
    await Promise.all(months.map(({ site }) => site.close()));
  }
}

class Month {
  readonly site: DiskSite;
  readonly checkout: string | undefined;
  readonly joinSeconds: number[] = [];
  readonly residentMiB: number[] = [];
  node: SidecarProcess | undefined;
  #day = 0;

  constructor(site: DiskSite, checkout: string | undefined) {
    this.site = site;
    this.checkout = checkout;
  }

  async live({ days, loginsPerDay, ttlSeconds }: MonthOptions): Promise<void> {
    const newKey = () => `:1:django.contrib.sessions.cache${randomBytes(16).toString("hex")}`;
    while (this.#day < days) {
      await this.node?.kill();
      this.#day += 1;
      this.node = await this.#start("one");
      const redis = await RedisClient.connect(this.#socketOf("one"));
      const commands = Array.from({ length: loginsPerDay }, (_, user) => {
        const keys = [newKey(), newKey()];
        const saves = keys.map((key) => ["SET", key, value, "EX", `${ttlSeconds}`]);
        return [...saves, ...keys.slice(user % 2).map((key) => ["DEL", key])];
      }).flat();
      while (commands.length > 0) {
        const some = commands.splice(0, 500);
        redis.write(Buffer.concat(some.map(encodeCommand)));
        for (const _ of some) assert.match(String(await redis.next()), /^(\+OK|:1)$/);
      }
      redis.close();
      await this.site.written(this.node);
    }
  }

  async join(): Promise<void> {
    const beganMs = performance.now();
    const node = await this.#start("two");
    this.joinSeconds.push(round((performance.now() - beganMs) / 1_000, 2));
    const status = readFileSync(`/proc/${node.pid}/status`, "utf8");
    this.residentMiB.push(Math.round(Number(/VmRSS:\s*(\d+)/.exec(status)?.[1]) / 1_024));
    await node.kill();
    rmSync(this.site.directoryOf("two"), { recursive: true });
  }

  #socketOf(name: string): string {
    return join(this.site.cluster.directory, `${name}.redis`);
  }

  #start(name: string): Promise<SidecarProcess> {
    const clock = `const now = Date.now; Date.now = () => now() + ${this.#day * dayMs};`;
    const node = this.site.add(name, {
      NODE_OPTIONS: `--max-old-space-size=298 --max-semi-space-size=2 --import=data:text/javascript,${encodeURIComponent(clock)}`,
      SESSIONCAST_LOCAL_REDIS_SOCKET: this.#socketOf(name),
      SESSIONCAST_SESSIONS_FLUSH_MS: "1000",
    });
    if (this.checkout !== undefined) node.bin = join(this.checkout, "bin", "sessioncast.js");
    return node.start();
  }
}
