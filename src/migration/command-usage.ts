/** Reads from `INFO commandstats` which commands apps send that the sidecar lacks. */
import { hasCommand, onlyInspects } from "../local/redis/command-facts.ts";

/** With these, operators change or move a Redis, so no app needs them. An import itself sends HPTTL. */
const administration =
  /^(?:bg.*|debug|failover|hpttl|migrate|replicaof|restore-asking|save|shutdown|slaveof|client\|(?:kill|pause|unpause)|config\|(?:resetstat|rewrite)|script\|debug)(?:\||$)/;

export const queueUse = "lists, as in job queues";

/** The first match describes what apps use a command for. */
const uses: readonly (readonly [RegExp, string])[] = [
  [/^b?(?:[lr]m?pop|lmove)/, queueUse],
  [/^l(?:insert|pos|set)$/, "places within lists"],
  [/^client\|(?:tracking|caching)/, "caches in clients"],
  [/^x/, "streams"],
  [/bit/, "bitmaps"],
  [/^pf/, "HyperLogLog"],
  [/^geo/, "geospatial indexes"],
  [/^(?:fcall|function)/, "functions"],
  [/\./, "modules"],
];

export interface MissingCommand {
  readonly name: string;
  readonly use: string;
  readonly calls: number;
}

/** `reports` has each server's `commandstats`, `clients` and `stats`. The most frequent command comes first. */
export function missingCommands(reports: readonly string[]): MissingCommand[] {
  const calls = new Map<string, number>();
  for (const [, name = "", count] of reports.join("\n").matchAll(/^cmdstat_(\S+?):calls=(\d+)/gm)) {
    if (Number(count) > 0 && isMissing(name))
      calls.set(name, (calls.get(name) ?? 0) + Number(count));
  }
  // The sidecar accepts tracking with OPTIN. Only what Redis tracks shows that a client does cache.
  const isCaching = reports.some((each) => /^tracking_total_(?:keys|prefixes):[1-9]/m.test(each));
  for (const [, count] of reports.join("\n").matchAll(/^tracking_clients:([1-9]\d*)/gm)) {
    if (isCaching) calls.set("client|tracking", Number(count));
  }
  return Array.from(calls, ([name, count]) => ({
    name: name.toUpperCase().replace("|", " "),
    use: uses.find(([pattern]) => pattern.test(name))?.[1] ?? "other commands",
    calls: count,
  })).sort((one, other) => other.calls - one.calls);
}

function isMissing(name: string): boolean {
  const [command = "", subcommand] = name.split("|");
  if (administration.test(name)) return false;
  if (onlyInspects(command.toUpperCase(), subcommand?.toUpperCase() ?? "")) return false;
  return !hasCommand(command, subcommand);
}
