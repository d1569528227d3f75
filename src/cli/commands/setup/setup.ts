import type { Command } from "../../arguments/command.ts";
import { readDuration, stringOption } from "../../arguments/shared-options.ts";
import { print } from "../../output/output.ts";
import { limits } from "./limits.ts";

const options = {
  join: stringOption("A copy of another server's /etc/sessioncast/join"),
  peers: stringOption("Comma-separated hosts of all servers; turns multicast off"),
  interface: stringOption("Name or address of the network interface (default: auto)"),
  cluster: stringOption("Cluster name (default: a new one)"),
  "app-user": stringOption("Comma-separated users that may open the sockets"),
  "redis-socket": { type: "boolean", describe: "Serve Redis clients on a Unix socket" },
  "redis-port": stringOption("Serve Redis clients on this loopback port, with a password"),
  disk: { type: "boolean", describe: "Keep sessions on disk, too (default on a new server)" },
  timeout: {
    ...stringOption("How long to wait for the sidecar and a peer"),
    default: `${limits.peerWaitMsDefault / 1_000}s`,
  },
  "dry-run": { type: "boolean", describe: "Print the steps, and change nothing" },
} as const;

export const setupCommand: Command<typeof options> = {
  command: "setup",
  options,
  describe: "Make this server a node of a cluster, as a systemd service",
  builder: (yargs) =>
    yargs
      .conflicts("join", "cluster")
      .example("$0 setup --app-user www-data", "on the first server")
      .example("$0 setup --join ~/join", "on each other server")
      .example("$0 setup --no-disk", "keep sessions in memory only")
      .example("$0 setup --disk --dry-run", "see what adding a disk would do"),
  handler: async (argv) => {
    const timeoutMs = readDuration(argv.timeout) || Number.POSITIVE_INFINITY;
    const { planSetup } = await import("./plan.ts");
    const { applyStep, describeStep } = await import("./steps.ts");
    const plan = await planSetup(argv);
    const { steps, configuration, remarks } = plan;
    for (const step of steps) {
      print(describeStep(step));
      if (!argv.dryRun) applyStep(step);
    }
    if (argv.dryRun) print("Nothing was changed (--dry-run).");
    for (const remark of remarks) print(`\n${remark}`);
    if (argv.dryRun) return;
    const { awaitNode } = await import("./await-node.ts");
    const { nextSteps } = await import("./next-steps.ts");
    print(`\n${await awaitNode(configuration, argv.join !== undefined, timeoutMs)}`);
    print(nextSteps(plan, argv));
  },
};
