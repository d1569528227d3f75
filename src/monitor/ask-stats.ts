import type { Client } from "../client/connect.ts";
import type { Stats } from "../daemon/stats/stats.ts";

/** The cast checks nothing: a sidecar of the last release or of a later one has these fields too. */
export function askStats(client: Pick<Client, "stats">): Promise<Stats> {
  return client.stats() as Promise<Stats>;
}
