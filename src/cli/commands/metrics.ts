import type { Command } from "../arguments/command.ts";
import { socketOption } from "../arguments/shared-options.ts";
import { print } from "../output/output.ts";
import { readStats } from "../sidecar-client.ts";

export const metricsCommand: Command<typeof socketOption> = {
  command: "metrics",
  options: socketOption,
  describe: "Print Prometheus metrics in the OpenMetrics format",
  builder: (yargs) =>
    yargs
      .example("$0 metrics", "sessioncast_up is 0 if the sidecar does not respond")
      .example("$0 metrics | grep peer_up", "show one metric"),
  handler: async ({ socket }) => {
    const { metricsOf } = await import("../../monitor/metrics.ts");
    const { formatMetrics } = await import("../../monitor/open-metrics.ts");
    const { askReport } = await import("../../monitor/problems.ts");
    const report = await askReport(() => readStats(socket));
    print(formatMetrics(metricsOf(report), "openmetrics").trimEnd());
  },
};
