import type { Command } from "../arguments/command.ts";
import {
  readDuration,
  readPositiveInteger,
  socketOption,
  stringOption,
} from "../arguments/shared-options.ts";

const options = {
  ...socketOption,
  timeout: stringOption("Fail after this time, such as 90s or 10m (default: wait forever)"),
  pid: stringOption("Process id of the sidecar; fail as soon as it exits"),
} as const;

export const waitCommand: Command<typeof options> = {
  command: "wait",
  options,
  describe: "Wait until the local sidecar is ready, with all sessions of the cluster",
  builder: (yargs) =>
    yargs
      .example("$0 wait", "before the next host is restarted, or before the app starts")
      .example("$0 start & $0 wait --pid $!", "in a script that starts the sidecar itself"),
  handler: async ({ socket, timeout, pid }) => {
    const { waitUntilReady } = await import("../process/wait-ready.ts");
    await waitUntilReady({
      socket,
      timeoutMs: timeout === undefined ? Number.POSITIVE_INFINITY : readDuration(timeout),
      pid: pid === undefined ? undefined : readPositiveInteger("pid", pid),
    });
  },
};
