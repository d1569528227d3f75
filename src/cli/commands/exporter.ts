import { once } from "node:events";
import { limits } from "../../local/socket/limits.ts";
import { type Command, UsageError } from "../arguments/command.ts";
import { socketOption, stringOption } from "../arguments/shared-options.ts";
import { print } from "../output/output.ts";
import { readStats } from "../sidecar-client.ts";

const options = {
  ...socketOption,
  port: { ...stringOption("TCP port"), default: "9464" },
  host: {
    ...stringOption("Address to listen on; there is no authentication"),
    default: "127.0.0.1",
  },
} as const;

export const exporterCommand: Command<typeof options> = {
  command: "exporter",
  options,
  describe: "Serve the status page and Prometheus metrics over HTTP",
  builder: (yargs) =>
    yargs
      .example("$0 exporter", "serve them at http://localhost:9464")
      .example("$0 exporter --socket /run/shop/stats.sock", "use the stats socket"),
  handler: async ({ socket, host, port }) => {
    if (!/^\d{1,5}$/.test(port) || Number(port) > 65_535) {
      throw new UsageError(`--port "${port}" is not a TCP port`);
    }
    const { startExporter } = await import("../../monitor/exporter.ts");
    const stopped = Promise.race(["SIGTERM", "SIGINT"].map((name) => once(process, name)));
    const exporter = await startExporter({
      // A sidecar that is merely slow must pass these probes as it passes `health`.
      ask: () => readStats(socket, limits.healthProbeMsMax),
      host,
      port: Number(port),
    });
    const shown = host.includes(":") ? `[${host}]` : host;
    print(`http://${shown}:${exporter.port} has the status page, and /metrics for Prometheus`);
    await stopped;
    await exporter.close();
  },
};
