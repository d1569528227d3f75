/** A real Redis and a sidecar, for the commands that move keys between them. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import type { test } from "node:test";
import { compileCacheFor } from "../processes/compile-cache.ts";
import { freeTcpPort } from "../processes/free-port.ts";
import { binPath, type SidecarProcess } from "../processes/sidecar-process.ts";
import { RedisClient } from "./redis-client.ts";
import { RedisProcess } from "./redis-process.ts";
import { RedisSite } from "./redis-site.ts";

export async function startRedis(t: test.TestContext, ...settings: string[]) {
  const port = await freeTcpPort();
  const server = await RedisProcess.start({ port, settings });
  const redis = await RedisClient.connect(server.socket);
  t.after(() => Promise.all([redis.close(), server.close()]));
  return { port, redis, socket: server.socket, url: `redis://127.0.0.1:${port}` };
}

export async function startSidecar(t: test.TestContext, settings: Record<string, string> = {}) {
  const site = await RedisSite.start(1, settings);
  t.after(() => site.close());
  const { directory } = site.cluster;
  const env: NodeJS.ProcessEnv = compileCacheFor();
  const run = async (...words: string[]) => {
    const ofSidecar = words.includes("--check") ? [] : ["--redis-socket", site.socketOf(0)];
    const argv = [binPath, ...words, ...ofSidecar];
    const child = spawn(process.execPath, argv, { env });
    const [out, errors, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, "exit"),
    ]);
    return `${code} ${out}${errors}`;
  };
  const native = await (site.cluster.nodes[0] as SidecarProcess).client();
  return { ours: await site.connect(0), native, directory, env, run };
}

export async function each(client: RedisClient, ...lines: string[]): Promise<void> {
  for (const line of lines) await client.ask(...line.split(" "));
}
