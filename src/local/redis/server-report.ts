import type { SessionService } from "../service.ts";
import type { Databases } from "./databases.ts";
import { Glob } from "./glob.ts";
import { databaseCount } from "./key-ids.ts";
import { estimateKeys } from "./key-listing.ts";

/** The version whose commands clients may expect; it is the least that all of them accept. */
export const redisVersion = "7.2.0";

/** What INFO says, as far as clients and monitors ask. */
export function describeServer(
  service: SessionService,
  databases: Databases,
  sections: readonly string[],
): string {
  const { version, node, cluster, state } = service.hello();
  const memory = process.memoryUsage();
  const all: Readonly<Record<string, Readonly<Record<string, string | number>>>> = {
    Server: {
      redis_version: redisVersion,
      redis_mode: "standalone",
      process_id: process.pid,
      run_id: `${process.pid}`.padStart(40, "0"),
      tcp_port: 0,
      uptime_in_seconds: Math.floor(process.uptime()),
      sessioncast_version: version,
      sessioncast_node: node,
      sessioncast_cluster: cluster,
      sessioncast_state: state,
    },
    Persistence: { loading: state === "joining" ? 1 : 0 },
    Memory: { used_memory: memory.heapUsed, used_memory_rss: memory.rss, maxmemory: 0 },
    Replication: { role: "master", connected_slaves: 0 },
    Cluster: { cluster_enabled: 0 },
    Keyspace: describeKeys(databases),
  };
  const isAll =
    sections.length === 0 || sections.some((name) => /^(ALL|DEFAULT|EVERY.*)$/.test(name));
  return Object.entries(all)
    .filter(([name]) => isAll || sections.includes(name.toUpperCase()))
    .map(([name, fields]) => {
      const lines = Object.entries(fields).map(([field, value]) => `${field}:${value}\r\n`);
      return `# ${name}\r\n${lines.join("")}`;
    })
    .join("\r\n");
}

function describeKeys(databases: Databases): Record<string, string> {
  const lines: Record<string, string> = {};
  for (let number = 0; number < databaseCount; number++) {
    const keyspace = databases.get(number);
    const keys = estimateKeys(keyspace);
    if (keys > 0) lines[`db${keyspace.database}`] = `keys=${keys},expires=${keys},avg_ttl=0`;
  }
  return lines;
}

/** What clients ask of Redis' configuration and cannot change here. */
const configuration: Readonly<Record<string, string>> = {
  appendonly: "no",
  databases: "16",
  maxmemory: "0",
  "maxmemory-policy": "allkeys-lru",
  "replica-read-only": "yes",
  save: "",
  "slave-read-only": "yes",
  timeout: "0",
};

/** `more`: settings that can be changed, as they are now. */
export function configurationLike(
  patterns: readonly string[],
  more: Readonly<Record<string, string>>,
): (readonly [string, string])[] {
  const globs = patterns.map((pattern) => new Glob(pattern.toLowerCase()));
  return Object.entries({ ...configuration, ...more }).filter(([key]) =>
    globs.some((glob) => glob.matches(key)),
  );
}
