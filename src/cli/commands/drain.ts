import type { InferredOptionTypes, Options } from "yargs";
import { socketOption } from "../client-session.ts";
import type { Command } from "../command.ts";
import { readDuration } from "../duration.ts";

const options = {
  ...socketOption,
  timeout: {
    type: "string",
    requiresArg: true,
    default: "2m",
    describe: "Fail when no other node has all sessions after this time, such as 90s or 10m",
  },
} as const satisfies Record<string, Options>;

export const drainCommand: Command<InferredOptionTypes<typeof options>> = {
  command: "drain",
  options,
  describe: "Wait until another node has all sessions of this one, and say that it may stop",
  builder: (yargs) =>
    yargs
      .options(options)
      .example("$0 drain && systemctl stop sessioncast", "before a host is taken away")
      .example("$0 drain --timeout 0", "whether this node may be stopped now"),
  handler: async ({ socket, timeout }) => {
    const { drain } = await import("../drain.ts");
    const { print } = await import("../output/output.ts");
    print(await drain(socket, readDuration(timeout)));
  },
};
