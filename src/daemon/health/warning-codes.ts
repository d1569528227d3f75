/** These warnings mean harm to users, now or after one more failure. The worst comes first. */
const critical = [
  "network_lost",
  "socket_lost",
  "clients_too_many",
  "nodes_too_few",
  "backlog_full",
  "backing_down",
  "join_stalled",
  "join_incomplete",
  "discovery_timeout",
  "cpu_short",
  "isolated",
  "members_unreachable",
  "nodes_missing",
  "interface_wrong",
  "datagrams_refused",
  "peer_too_old",
  "peer_unreached",
  "peer_cut_off",
  "boot_shared",
  "send_errors",
  "digests_differ",
  "peer_time_apart",
  "peer_restarts",
  "backing_shard_down",
  "backing_shared",
  "backing_emptied",
  "backing_rolled_back",
  "backing_unreadable",
  "backing_differs",
  "backing_lags",
  "disk_failing",
  "leases_failing",
] as const;

/** These warnings mean a cost in speed, memory or safety, unless they are `isHarmful`. The worst comes first. */
const lesser = [
  "commands_refused",
  "writes_dropped",
  "sockets_differ",
  "disk_unread",
  "disk_damaged",
  "disk_too_old",
  "disk_unused",
  "backing_too_old",
  "tombstones_dropped",
  "backing_evicts",
  "plaintext",
  "no_key",
  "insecure_directory",
  "group_flooded",
  "group_limit_low",
  "peers_silent",
  "peer_vouched",
  "node_slow",
  "peer_slow",
  "peer_lags",
  "large_sessions_delay",
  "writes_unconfirmed",
  "messages_lost",
  "reads_remote",
  "cluster_too_large",
  "name_taken",
  "memory_short",
  "sessions_evicted",
  "sessions_nearly_full",
  "no_peers_configured",
  "ttl_zero",
  "port_taken",
  "multicast_lost",
  "multicast_unheard",
  "clock_wrong",
  "retention_differs",
  "receive_buffer_small",
  "log_lost",
  "datagrams_dropped_on_purpose",
] as const;

/** These never need action. Some of the above are remarks too, as long as they do no harm. */
const remarks = ["path_narrow"] as const;

/** A warning's name in the log, `stats`, `doctor`, the metrics and the status page. */
export type WarningCode = (typeof critical | typeof lesser | typeof remarks)[number];

export type Severity = "critical" | "warning" | "remark";

/** All codes, the worst first. */
export const warningCodes: readonly WarningCode[] = [...critical, ...lesser, ...remarks];
const criticalCodes: ReadonlySet<string> = new Set(critical);

/** `code` may also be an upper-case error code, which is critical because no sidecar answers. */
export function severityOf(code: string): Severity {
  if (remarks.some((each) => each === code)) return "remark";
  return criticalCodes.has(code) || /^[A-Z]/.test(code) ? "critical" : "warning";
}

interface Ranked {
  readonly code: WarningCode;
  readonly isHarmful?: boolean;
}

/** Sorts warnings by severity, the worst first. */
export function compareWarnings(left: Ranked, right: Ranked): number {
  const rankOf = ({ code, isHarmful }: Ranked) =>
    (isHarmful || criticalCodes.has(code) ? 0 : warningCodes.length) + warningCodes.indexOf(code);
  return rankOf(left) - rankOf(right);
}
