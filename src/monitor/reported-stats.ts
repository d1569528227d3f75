/**
 * The type of `stats` for its readers. It has the names of this release, so a misspelt field does
 * not compile. But the sidecar may be older or newer, so the compiler also makes a reader allow for
 * a field that is missing or has another type.
 */
import type { Client } from "../client/connect.ts";
import type { Stats } from "../daemon/stats/stats.ts";
import { listOf, recordOf } from "./report-fields.ts";

export type ReportedStats = Group<Stats>;
export type ReportedPeer = Group<Stats["peers"][number]>;

/** A group needs no check, because `group?.field` is safe whatever `group` is. */
type Group<T> = { readonly [Name in keyof T]?: Reported<NonNullable<T[Name]>> | undefined };

type Reported<T> = T extends readonly (infer Item)[]
  ? readonly Reported<Item>[] | Unexpected
  : T extends object
    ? Group<T> | null
    : T | Unexpected;

/** A value of any other type. It can be compared and printed, but not computed with. */
type Unexpected = { readonly isUnexpected: true } | null;

/** The cast checks nothing, and need not: the type promises no field. */
export function askStats(client: Pick<Client, "stats">): Promise<ReportedStats> {
  return client.stats() as Promise<ReportedStats>;
}

/** Returns the groups of a list, or none if it is no list. An item that is no group becomes empty. */
export function groupsOf<T>(list: readonly (T | null)[] | Unexpected | undefined): T[] {
  return listOf(list).map(recordOf) as T[];
}
