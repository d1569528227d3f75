/** Reads from `INFO commandstats` which commands apps send that the sidecar lacks. */
import { commandNamed } from "../local/redis/command-table.ts";

/** What operators, replicas, monitors and the probes of clients send. */
const ofNoApp =
  /^(?:acl|asking|bg.*|client|cluster|command|config|debug|failover|lastsave|hpttl|latency|lolwut|memory|module|monitor|object|p?sync|read(?:only|write)|repl.*|save|sentinel|shutdown|slaveof|slowlog|waitaof|(?:pubsub\|shard|script\|(?:help|debug)).*)(?:\||$)/;

/** The first match names what an app does with a command. */
const uses: readonly (readonly [RegExp, string])[] = [
  [
    /^(?:b?[lr]m?pop|[lr]push|b?lmove|b?rpoplpush|l(?:len|range|index|insert|pos|rem|set|trim))/,
    "lists, as in job queues",
  ],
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

/** `reports`: one for each server. Returns the commands by their calls, the most frequent first. */
export function missingCommands(reports: readonly string[]): MissingCommand[] {
  const calls = new Map<string, number>();
  for (const [, name = "", count] of reports.join("\n").matchAll(/^cmdstat_(\S+?):calls=(\d+)/gm)) {
    if (Number(count) > 0 && isMissing(name))
      calls.set(name, (calls.get(name) ?? 0) + Number(count));
  }
  return Array.from(calls, ([name, count]) => ({
    name: name.toUpperCase().replace("|", " "),
    use: uses.find(([pattern]) => pattern.test(name))?.[1] ?? "other commands",
    calls: count,
  })).sort((one, other) => other.calls - one.calls);
}

function isMissing(name: string): boolean {
  if (ofNoApp.test(name)) return false;
  const [command = "", subcommand] = name.split("|");
  if (command === "pubsub" && subcommand !== undefined) return subcommand !== "numsub";
  return commandNamed(command) === undefined;
}
