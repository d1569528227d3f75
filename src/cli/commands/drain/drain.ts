import type { InferredOptionTypes, Options } from "yargs";
import type { Command } from "../../arguments/command.ts";
import { readDuration } from "../../arguments/duration.ts";
import { socketOption } from "../../sidecar-client/client-session.ts";

const options = {
  ...socketOption,
  timeout: {
    type: "string",
    requiresArg: true,
    default: "2m",
    describe: "Fail after this time, such as 90s or 10m; 0 checks once",
  },
} as const satisfies Record<string, Options>;

export const drainCommand: Command<InferredOptionTypes<typeof options>> = {
  command: "drain",
  options,
  describe: "Wait until this node can stop without losing sessions",
  builder: (yargs) =>
    yargs
      .options(options)
      .example("$0 drain && systemctl stop sessioncast", "before you remove a host")
      .example("$0 drain --timeout 0", "check whether it is safe to stop now"),
  handler: async ({ socket, timeout }) => {
    const { drain } = await import("./handover-proof.ts");
    const { print } = await import("../../output/output.ts");
    print(await drain(socket, readDuration(timeout)));
  },
};
