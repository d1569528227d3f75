import type { PeerStats, Stats } from "../../src/daemon/stats/stats.ts";

type Part<T> = T extends readonly unknown[] ? T : { readonly [Name in keyof T]?: Part<T[Name]> };
export type StatsPart = Part<Stats>;

/** The groups that commands read, as a lone node without sessions reports them. */
const idle: StatsPart = {
  version: "1.0.0",
  node: "app-1",
  cluster: "shop",
  state: "ready",
  uptimeMs: 0,
  cpuMicros: 0,
  sessions: { count: 0, bytes: 0, bytesMax: 0, stubs: 0, keptExpired: 0, keptExpiredBytes: 0 },
  peers: [],
  unreachable: [],
  warnings: [],
  warningCodes: [],
  harmCodes: [],
  remarks: [],
  remarkCodes: [],
  datagrams: { rejected: {} },
  pacing: { lagMs: 0 },
  naks: { sequencesAsked: 0, sequencesLost: 0, sequencesAbandoned: 0 },
  consistency: { writes: 0, unconfirmed: 0 },
  stream: { deltasSent: 0, deltasApplied: 0 },
  paths: { mode: "multicast" },
  local: { clients: 0 },
  eventLoopDelayMs: { p50: 0, p99: 0, max: 0 },
  memory: { residentBytes: 0 },
};

/** Returns the stats of an idle node, in which `part` replaces whole fields. */
export function statsWith(part: StatsPart): Stats {
  return { ...idle, ...part, sessions: { ...idle.sessions, ...part.sessions } } as Stats;
}

export function peerWith(part: Partial<PeerStats>): PeerStats {
  const counts = { lastHeardMs: 0, records: 0, stubs: 0, missedShare: 0 };
  return {
    address: "10.0.0.2:45883",
    state: "up",
    phase: "ready",
    ...counts,
    ...part,
  } as PeerStats;
}
