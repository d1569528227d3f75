import type { Command } from "../../arguments/command.ts";
import { readDuration, socketOption, stringOption } from "../../arguments/shared-options.ts";

const options = {
  ...socketOption,
  check: { type: "boolean", default: false, describe: "Only check that the sessions would fit" },
  timeout: { ...stringOption("Fail if no node makes progress for this long"), default: "1m" },
} as const;

export const preloadCommand: Command<typeof options> = {
  command: "preload",
  options,
  describe: "Load the whole backing store onto every node, so that it can be turned off",
  builder: (yargs) =>
    yargs
      .example("$0 preload", "run on one node, then restart each node without backing.url")
      .example("$0 preload --check", "check that each node has enough memory"),
  handler: async ({ socket, check, timeout }) => {
    const { preload } = await import("./load-cluster.ts");
    await preload(socket, check, readDuration(timeout));
  },
};
