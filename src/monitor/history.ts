import type { Stats } from "../daemon/stats/stats.ts";
import { limits } from "./limits.ts";

/** The time series of the status page. A sample is null if its value was unknown. */
export class Charts {
  readonly sessions: (number | null)[] = [];
  readonly updatesPerSecond: (number | null)[] = [];
  readonly lagMs: (number | null)[] = [];
  /** The rates of datagrams that were requested again, and of those that repair gave up on. */
  readonly repairsPerSecond: (number | null)[] = [];
  readonly lossesPerSecond: (number | null)[] = [];
  readonly residentBytes: (number | null)[] = [];
}

/** Keeps the last hour of one node's figures. */
export class History {
  readonly charts = new Charts();
  #last: Stats | undefined;
  #lastMs = 0;

  /** Appends a sample to each chart. `stats` is undefined if the sidecar did not answer. */
  add(stats: Stats | undefined, nowMs: number): void {
    const last = this.#last;
    const seconds = (nowMs - this.#lastMs) / 1_000;
    const rate = (counter: (of: Stats) => number) => {
      if (stats === undefined || last === undefined) return null;
      const grown = counter(stats) - counter(last);
      // A counter that has decreased was reset by a restart of the sidecar.
      return Math.round((grown < 0 ? counter(stats) : grown) / seconds);
    };
    const sample: { readonly [K in keyof Charts]: number | null } = {
      sessions: stats?.sessions.count ?? null,
      updatesPerSecond: rate(({ stream }) => stream.deltasSent + stream.deltasApplied),
      lagMs: stats?.pacing.lagMs ?? null,
      repairsPerSecond: rate(({ naks }) => naks.sequencesAsked),
      lossesPerSecond: rate(({ naks }) => naks.sequencesLost + naks.sequencesAbandoned),
      residentBytes: stats?.memory.residentBytes ?? null,
    };
    for (const [name, values] of Object.entries(this.charts)) {
      values.push(sample[name as keyof Charts]);
      if (values.length > limits.historySamplesMax) values.shift();
    }
    this.#last = stats;
    this.#lastMs = nowMs;
  }
}
