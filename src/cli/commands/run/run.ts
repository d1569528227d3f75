import type { Command } from "../../arguments/command.ts";
import { loadFromArguments, sidecarOptions } from "../../arguments/configuration-options.ts";
import { checkPlatform } from "../../process/platform.ts";

export const runCommand: Command<typeof sidecarOptions, { app: readonly string[] }> = {
  command: "run <app..>",
  options: sidecarOptions,
  wrapsProgram: true,
  describe: "Run an app with its own sidecar, and exit with the app's exit code",
  builder: (yargs) =>
    yargs
      .positional("app", {
        type: "string",
        array: true,
        demandOption: true,
        describe: "The app's command and arguments",
      })
      .example("$0 run -- node app.js", "the app finds the sidecar automatically")
      .example("$0 run --persist -- node --watch app.js", "keep logins across restarts")
      .example("$0 run -- npm test", "isolated from any other running sidecar")
      .example("$0 run --key-file cluster.key -- node app.js", "join that cluster"),
  handler: async (argv) => {
    checkPlatform();
    const loaded = await loadFromArguments(argv);
    const { isolated } = await import("../../process/isolation.ts");
    const { runApp } = await import("./run-app.ts");
    const { persistent } = await import("../../process/persistence.ts");
    const own = await (argv.persist ? persistent(loaded, "run") : isolated(loaded));
    process.exitCode = await runApp(argv.app, own);
  },
};
