import type { InferredOptionTypes, Options } from "yargs";
import type { Command } from "../arguments/command.ts";
import { socketOption, withClient } from "../sidecar-client/client-session.ts";

const options = socketOption satisfies Record<string, Options>;

export const metricsCommand: Command<InferredOptionTypes<typeof options>> = {
  command: "metrics",
  options,
  describe: "Print Prometheus metrics in the OpenMetrics format",
  builder: (yargs) =>
    yargs
      .options(options)
      .example("$0 metrics", "sessioncast_up is 0 if the sidecar does not respond")
      .example("$0 metrics | grep peer_up", "show one metric"),
  handler: async ({ socket }) => {
    const { metricsOf } = await import("../../monitor/metrics.ts");
    const { formatMetrics } = await import("../../monitor/open-metrics.ts");
    const { askReport } = await import("../../monitor/problems.ts");
    const { print } = await import("../output/output.ts");
    const report = await askReport(() => withClient(socket, (client) => client.stats()));
    print(formatMetrics(metricsOf(report), "openmetrics").trimEnd());
  },
};
