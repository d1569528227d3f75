/**
 * The test files that take longest, with the slowest of each layer first. They start before the
 * others, so that no core waits at the end of a run for a long file that has started late.
 * A run prints its slowest files, from which this list is copied. An outdated order only costs time.
 */
export const slowestFiles: readonly string[] = [
  "cluster/network/network",
  "cluster/redis/migration",
  "cluster/replication/upgrade",
  "cluster/redis/redis-libraries",
  "cluster/frameworks/stores",
  "cluster/frameworks/random-logins",
  "cluster/storage/disk",
  "cluster/storage/backing",
  "cluster/servers/php-servers",
  "cluster/deployment/pm2",
  "cluster/redis/redis-differential",
  "cluster/redis/import-fit",

  "fuzz/fuzz",
  "simulation/scenarios/consistency/session-locks",
  "simulation/scenarios/seeds/simulation",
  "simulation/scenarios/seeds/lifetimes",
  "simulation/scenarios/time/absences",
  "simulation/soak/soak",
  "simulation/scenarios/latency/slow-holder",
  "simulation/scenarios/replication/convergence",
  "simulation/scenarios/latency/slow-peers",

  "unit/core/commands/logout-everywhere",
  "unit/cli/usage.slow",
  "unit/daemon/health/peer-warnings.slow",
  "unit/core/backing/backing.slow",
  "unit/core/membership/narrow-paths",
  "unit/net/refused-flood.slow",
  "property/store",
  "unit/disk/disk-log.slow",
  "unit/core/time/time-agreement.slow",
  "unit/local/redis/collections/collection.slow",

  "conformance/stores/owner-changes.slow",
  "conformance/stores/login-model.slow",
  "conformance/stores/responses.slow",
  "conformance/stores/passport.slow",
  "conformance/stores/login-races.slow",
];
