import type { SessionService } from "../../service.ts";
import type { Call } from "../call/command.ts";
import { Glob } from "../keyspace/glob.ts";
import { databaseCount } from "../keyspace/key-ids.ts";
import { estimateKeys } from "../keyspace/key-listing.ts";
import { eventLetters, eventsKey } from "../pubsub/key-events.ts";
import { redisVersion } from "../resp/redis-version.ts";

type Section = (call: Call) => Readonly<Record<string, string | number>>;

const server: Section = ({ activity, service }) => {
  const { version, node, cluster, state } = service.hello();
  return {
    redis_version: redisVersion,
    redis_mode: "standalone",
    process_id: process.pid,
    run_id: `${process.pid}`.padStart(40, "0"),
    tcp_port: activity.port,
    uptime_in_seconds: Math.floor(process.uptime()),
    uptime_in_days: Math.floor(process.uptime() / 86_400),
    sessioncast_version: version,
    sessioncast_node: node,
    sessioncast_cluster: cluster,
    sessioncast_state: state,
  };
};

const clients: Section = ({ activity }) => ({
  connected_clients: activity.server.connections.count,
  maxclients: activity.server.clientsMax,
  blocked_clients: activity.blocked,
});

const memory: Section = ({ service }) => {
  const { bytes, sessionBytes, bytesMax } = service.usage();
  const sizes = {
    used_memory: bytes,
    used_memory_rss: process.memoryUsage.rss(),
    used_memory_dataset: sessionBytes,
    maxmemory: bytesMax,
  };
  const human = Object.entries(sizes).map(([name, size]) => [`${name}_human`, humanSize(size)]);
  return { ...sizes, ...Object.fromEntries(human), maxmemory_policy: policyOf(service) };
};

/** The sidecar writes no Redis files, so no save has failed. */
const persistence: Section = ({ service }) => ({
  loading: service.hello().state === "joining" ? 1 : 0,
  rdb_bgsave_in_progress: 0,
  rdb_last_bgsave_status: "ok",
  aof_enabled: 0,
  aof_rewrite_in_progress: 0,
});

const stats: Section = ({ activity, service }) => {
  const { counters } = activity.server;
  const { totals } = activity;
  const rates = activity.rates(totals);
  const { evicted, expired } = service.usage();
  return {
    total_connections_received: counters.connections,
    total_commands_processed: totals.commands,
    instantaneous_ops_per_sec: Math.round(rates.commands),
    total_net_input_bytes: totals.bytesRead,
    total_net_output_bytes: totals.bytesWritten,
    instantaneous_input_kbps: (rates.bytesRead / 1_024).toFixed(2),
    instantaneous_output_kbps: (rates.bytesWritten / 1_024).toFixed(2),
    rejected_connections: counters.refusals.clientsTooMany,
    expired_keys: expired,
    evicted_keys: service.backing === undefined ? evicted : 0,
  };
};

/** In Redis the children are processes that save files. The sidecar has none. */
const cpu: Section = () => {
  const { user, system } = process.cpuUsage();
  const seconds = (micros: number) => (micros / 1_000_000).toFixed(6);
  return {
    used_cpu_sys: seconds(system),
    used_cpu_user: seconds(user),
    used_cpu_sys_children: seconds(0),
    used_cpu_user_children: seconds(0),
  };
};

const commandStats: Section = ({ activity }) => {
  const called = [...activity.calls].filter(([, { count }]) => count > 0);
  const lines = called.map(([name, { count, meanMicros }]) => [
    `cmdstat_${name}`,
    `calls=${count},usec=${Math.round(count * meanMicros)},usec_per_call=${meanMicros.toFixed(2)}`,
  ]);
  return Object.fromEntries(lines);
};

const sections: Readonly<Record<string, Section>> = {
  Server: server,
  Clients: clients,
  Memory: memory,
  Persistence: persistence,
  Stats: stats,
  Replication: () => ({ role: "master", connected_slaves: 0 }),
  CPU: cpu,
  Commandstats: commandStats,
  Cluster: () => ({ cluster_enabled: 0 }),
  Keyspace: describeKeys,
};

/** Returns the INFO fields that clients and monitors use. `asked` is in upper case. */
export function describeServer(call: Call, asked: readonly string[]): string {
  const isAll = asked.includes("ALL") || asked.includes("EVERYTHING");
  const isDefault = asked.length === 0 || asked.includes("DEFAULT");
  const isAsked = (name: string) =>
    isAll || asked.includes(name.toUpperCase()) || (isDefault && name !== "Commandstats");
  return Object.entries(sections)
    .filter(([name]) => isAsked(name))
    .map(([name, section]) => {
      const lines = Object.entries(section(call)).map(([field, value]) => `${field}:${value}\r\n`);
      return `# ${name}\r\n${lines.join("")}`;
    })
    .join("\r\n");
}

/** With a backing store, a key that leaves memory is not lost. */
function policyOf({ backing }: SessionService): string {
  return backing === undefined ? "allkeys-lru" : "noeviction";
}

function humanSize(bytes: number): string {
  const unit = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return unit === 0 ? `${bytes}B` : `${(bytes / 1_024 ** unit).toFixed(2)}${"BKMGT"[unit]}`;
}

function describeKeys({ databases, service }: Call): Record<string, string> {
  const lines: Record<string, string> = {};
  for (let number = 0; number < databaseCount; number++) {
    const keyspace = databases.get(number);
    const keys = estimateKeys(keyspace, service);
    if (keys > 0) lines[`db${keyspace.database}`] = `keys=${keys},expires=${keys},avg_ttl=0`;
  }
  return lines;
}

/** Returns the matching settings among those that clients read with CONFIG GET. */
export function configurationLike(
  patterns: readonly string[],
  service: SessionService,
): (readonly [string, string])[] {
  const configuration = {
    appendonly: "no",
    databases: "16",
    maxmemory: String(service.usage().bytesMax),
    "maxmemory-policy": policyOf(service),
    "replica-read-only": "yes",
    save: "",
    "slave-read-only": "yes",
    timeout: "0",
    [eventsKey]: eventLetters,
  };
  const globs = patterns.map((pattern) => new Glob(pattern.toLowerCase()));
  return Object.entries(configuration).filter(([key]) => globs.some((glob) => glob.matches(key)));
}
