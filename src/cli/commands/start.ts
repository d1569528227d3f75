import type { Command } from "../arguments/command.ts";
import { loadFromArguments, sidecarOptions } from "../arguments/configuration-options.ts";

export const startCommand: Command<typeof sidecarOptions> = {
  command: "start",
  options: sidecarOptions,
  describe: "Run the sidecar in the foreground; no configuration is needed on one machine",
  builder: (yargs) =>
    yargs
      .example("$0 start", "start one node with the defaults")
      .example("$0 start --persist", "keep this project's logins apart from others")
      .example("$0 start --node b --socket /tmp/b.sock", "start a second node on this machine")
      .example("$0 start --config /etc/sessioncast.json", "start with a configuration file"),
  handler: async (flags) => {
    const { runSidecar } = await import("../process/run-sidecar.ts");
    await runSidecar(async () => {
      const loaded = await loadFromArguments(flags);
      if (!flags.persist) return loaded;
      return (await import("../process/persistence.ts")).persistent(loaded, "start");
    });
  },
};
