import type { Command } from "../arguments/command.ts";
import { socketOption } from "../arguments/shared-options.ts";
import { isHealthy } from "../health-probe.ts";

const options = {
  ...socketOption,
  ready: { type: "boolean", default: false, describe: "Also require the node to be ready" },
} as const;

export const healthCommand: Command<typeof options> = {
  command: "health",
  options,
  describe: "Silent health check: exit code 0 if the sidecar responds, else 1",
  builder: (yargs) =>
    yargs
      .example("$0 health", "liveness check (livenessProbe, HEALTHCHECK)")
      .example("$0 health --ready", "readiness check (readinessProbe)"),
  handler: async ({ socket, ready }) => {
    if (!(await isHealthy(socket, ready))) process.exitCode = 1;
  },
};
