import { startPhpFpm } from "./php-fpm.ts";
import {
  type LeaderCheck,
  type Site,
  startSentinel,
  startSessioncast,
  startUnreplicated,
} from "./stores.ts";
import { startTomcatCluster, startTomcatExample } from "./tomcats.ts";

export interface Subject {
  readonly title: string;
  readonly start: (site: Site) => Promise<LeaderCheck | undefined>;
  /** The role of the server that fails, where that matters. */
  readonly victim?: "coordinator" | "other node" | "primary" | "replica";
  /** The row is left out of all other faults. */
  readonly soleFault?: "crash" | "partition";
  readonly isTomcat?: boolean;
  readonly isPhp?: boolean;
}

const locks = { title: "php-fpm with session locks", start: startPhpFpm, isPhp: true };
const sentinel = (ms: number) => ({
  title: `Redis Sentinel, down after ${ms / 1_000} s`,
  start: (site: Site) => startSentinel(site, ms),
});

/** The rows of the tables, by their names for `--rows`. */
export const subjects: Readonly<Record<string, Subject>> = {
  sessioncast: {
    title: "sessioncast",
    victim: "coordinator",
    start: (site) => startSessioncast(site),
  },
  locks: { ...locks, victim: "coordinator" },
  "locks-other": { ...locks, victim: "other node" },
  "nodes-min": {
    title: "sessioncast, `nodesMin` 2",
    soleFault: "partition",
    start: (site) => startSessioncast(site, { SESSIONCAST_GOSSIP_NODES_MIN: "2" }),
  },
  "sentinel-5000": { ...sentinel(5_000), victim: "primary" },
  "sentinel-5000-replica": { ...sentinel(5_000), victim: "replica" },
  "sentinel-1000": { ...sentinel(1_000), victim: "primary" },
  "sentinel-1000-replica": { ...sentinel(1_000), victim: "replica" },
  "sentinel-min-replicas": {
    title: "Redis Sentinel, down after 1 s, `min-replicas-to-write` 1",
    victim: "primary",
    soleFault: "partition",
    start: (site) =>
      startSentinel(site, 1_000, ["--min-replicas-to-write", "1", "--min-replicas-max-lag", "1"]),
  },
  control: { title: "control: no replication", soleFault: "crash", start: startUnreplicated },
  tomcat: {
    title: "Tomcat with sessioncast",
    victim: "coordinator",
    isTomcat: true,
    start: startTomcatExample,
  },
  "tomcat-async": {
    title: "Tomcat's cluster, asynchronous",
    isTomcat: true,
    start: (site) => startTomcatCluster(site, 8),
  },
  "tomcat-sync": {
    title: "Tomcat's cluster, synchronous",
    isTomcat: true,
    start: (site) => startTomcatCluster(site, 6),
  },
};
