import type { Stats } from "../../daemon/stats/stats.ts";
import { askStats } from "../../monitor/ask-stats.ts";
import type { Command } from "../arguments/command.ts";
import { jsonOption, socketOption } from "../arguments/shared-options.ts";
import { formatCounters } from "../output/counters.ts";
import { jsonValue, print } from "../output/output.ts";
import { formatOverview, formatWarnings } from "../output/overview.ts";
import { isTransient } from "../output/report-error.ts";
import { interruption, pause } from "../process/polling.ts";
import { withClient } from "../sidecar-client.ts";

const options = {
  ...socketOption,
  ...jsonOption,
  all: { type: "boolean", default: false, describe: "Show all counters" },
  watch: { type: "boolean", default: false, describe: "Refresh every second until Ctrl-C" },
} as const;

const watchEveryMs = 1_000;

export const statsCommand: Command<typeof options> = {
  command: "stats",
  options,
  describe: "Show a one-screen summary of the local node and its cluster",
  builder: (yargs) =>
    yargs
      .example("$0 stats", "show warnings, memory use and peers")
      .example("$0 stats --all", "show all counters")
      .example("$0 stats --watch", "refresh every second")
      .example("$0 stats --json | jq .digest", "print one line of JSON for scripts"),
  handler: async (argv) => {
    await withClient(argv.socket, async (client) => {
      const ask = async () => format(await askStats(client), argv);
      const first = await ask();
      if (!argv.watch) return print(first);
      for (const signal = interruption(); !signal.aborted; await pause(signal, watchEveryMs)) {
        // The screen survives a restart of the sidecar, which may be just what the user is watching.
        const text = argv.json ? await ask() : await ask().catch(messageIfTransient);
        print(argv.json ? text : `${heading()}${text}`);
      }
    });
  },
};

/** This moves the cursor home and clears below it, which flickers less than a full clear. */
const redrawScreen = "\u001b[H\u001b[J";

function heading(): string {
  return process.stdout.isTTY ? redrawScreen : `--- ${new Date().toISOString()}\n`;
}

function messageIfTransient(error: unknown): string {
  if (isTransient(error)) return error.message;
  throw error;
}

function format(stats: Stats, shown: { readonly json: boolean; readonly all: boolean }): string {
  if (shown.json) return JSON.stringify(stats, jsonValue);
  if (!shown.all) return formatOverview(stats);
  const { warnings, warningCodes, remarks, remarkCodes, ...counters } = stats;
  return `${formatWarnings(stats)}\n\n${formatCounters(counters)}`;
}
