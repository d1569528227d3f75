import { limits } from "./limits.ts";
import { type Fields, numberOf, recordOf } from "./report-fields.ts";

/** The time series of the status page. A sample is null if its value was unknown. */
export interface Charts {
  readonly sessions: (number | null)[];
  readonly updatesPerSecond: (number | null)[];
  readonly lagMs: (number | null)[];
  /** The rates of datagrams that were requested again, and of those that repair gave up on. */
  readonly repairsPerSecond: (number | null)[];
  readonly lossesPerSecond: (number | null)[];
  readonly residentBytes: (number | null)[];
}

/** Keeps the last hour of one node's figures. */
export class History {
  readonly charts: Charts = {
    sessions: [],
    updatesPerSecond: [],
    lagMs: [],
    repairsPerSecond: [],
    lossesPerSecond: [],
    residentBytes: [],
  };
  #last: Fields | undefined;
  #lastMs = 0;

  /** Appends a sample to each chart. `stats` is undefined if the sidecar did not answer. */
  add(stats: Fields | undefined, nowMs: number): void {
    const { sessions, pacing, memory } = stats ?? {};
    const last = this.#last;
    const seconds = (nowMs - this.#lastMs) / 1_000;
    const rate = (group: string, ...names: readonly string[]) => {
      if (stats === undefined || last === undefined) return null;
      const sum = (of: Fields) => {
        return names.reduce((total, name) => total + numberOf(recordOf(of[group])[name]), 0);
      };
      const grown = sum(stats) - sum(last);
      // A counter that has decreased was reset by a restart of the sidecar.
      return Math.round((grown < 0 ? sum(stats) : grown) / seconds);
    };
    const size = (group: unknown, name: string) => {
      return stats === undefined ? null : numberOf(recordOf(group)[name]);
    };
    const sample: { readonly [K in keyof Charts]: number | null } = {
      sessions: size(sessions, "count"),
      updatesPerSecond: rate("stream", "deltasSent", "deltasApplied"),
      lagMs: size(pacing, "lagMs"),
      repairsPerSecond: rate("naks", "sequencesAsked"),
      lossesPerSecond: rate("naks", "sequencesLost", "sequencesAbandoned"),
      residentBytes: size(memory, "residentBytes"),
    };
    for (const [name, values] of Object.entries(this.charts)) {
      values.push(sample[name as keyof Charts]);
      if (values.length > limits.historySamplesMax) values.shift();
    }
    this.#last = stats;
    this.#lastMs = nowMs;
  }
}
