import { spawnSync } from "node:child_process";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { freeTcpPort } from "../processes/free-port.ts";
import { RedisClient } from "./redis-client.ts";
import { RedisProcess } from "./redis-process.ts";

/** A Redis on loopback that ends with the test, and a client of it. */
export async function startRedis(
  t: TestContext,
  options: Parameters<typeof RedisProcess.start>[0] = {},
) {
  const port = options.port ?? (await freeTcpPort());
  const server = await RedisProcess.start({ ...options, port });
  const redis = await RedisClient.connect(server.socket);
  t.after(() => Promise.all([redis.close(), server.close()]));
  return { port, server, redis, url: `redis://127.0.0.1:${port}` };
}

/** Makes a self-signed certificate, and returns its file and the arguments of a server that has it. */
export function certificateFor(directory: string, name: string, alternativeName: string) {
  const [file, key] = [join(directory, `${name}.crt`), join(directory, `${name}.key`)];
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes".split(" ");
  const names = ["-subj", `/CN=${name}`, "-addext", `subjectAltName=${alternativeName}`];
  spawnSync("openssl", [...request, ...names, "-keyout", key, "-out", file]);
  const settings = ["--tls-cert-file", file, "--tls-key-file", key, "--tls-auth-clients", "no"];
  return { file, settings };
}
