/** Finds the primaries of a Redis Cluster whose user may not run CLUSTER SLOTS. */
import type { Redis } from "ioredis";
import { OperatorError } from "../base/operator-error.ts";
import { isRefusal, reasonOf, redirectOf } from "../redis-connector/connector.ts";
import { type Host, nameOf } from "../redis-connector/engine-url.ts";
import { slotCount, tagOf } from "../redis-connector/hash-slot.ts";

/**
 * Returns the servers that hold keys, given one that has refused CLUSTER SLOTS. A node of a cluster
 * redirects the question for a key of another node, so one key of each slot shows all primaries.
 */
export async function shardsBehind(server: Redis, own: Host): Promise<Host[]> {
  const mode = await modeOf(server);
  if (mode === "standalone") return [own];
  const questions = Array.from({ length: slotCount }, (_, slot) => ["type", `{${tagOf(slot)}}`]);
  const shards = new Map<string, Host>();
  for (const [error] of (await server.pipeline(questions).exec()) ?? []) {
    if (error !== null && !isRefusal(error)) throw error;
    const redirect = redirectOf(error, server);
    const isOfCluster = mode === "cluster" || reasonOf(error).startsWith("CLUSTERDOWN");
    if (error !== null && redirect === undefined && isOfCluster) {
      throw new OperatorError(
        "E_MIGRATION",
        `${nameOf(own)} is a node of a Redis Cluster, whose other nodes cannot be found (${reasonOf(error)})`,
        "Allow the Redis user the command CLUSTER SLOTS, as with the ACL rule +cluster|slots",
      );
    }
    // ASK means that this node is handing the slot over, so both nodes have keys of it.
    if (redirect?.isAsk !== false) shards.set(nameOf(own), own);
    if (redirect !== undefined) shards.set(nameOf(redirect), redirect);
  }
  return [...shards.values()];
}

/** No ACL rule can forbid HELLO, but servers before Redis 6 and some proxies lack it. */
async function modeOf(server: Redis): Promise<unknown> {
  try {
    const reply = await server.call("HELLO", "2");
    return Array.isArray(reply) ? reply[reply.indexOf("mode") + 1] : undefined;
  } catch (error) {
    if (isRefusal(error)) return undefined;
    throw error;
  }
}
