import type { Command } from "../../arguments/command.ts";
import { checkPlatform } from "../../process/platform.ts";

export const demoCommand: Command<Record<never, never>> = {
  command: "demo",
  options: {},
  describe: "Run three local sidecars, kill one, and watch the cluster recover",
  builder: (yargs) =>
    yargs.example("$0 demo", "takes a few seconds and writes only to a temporary directory"),
  handler: async () => {
    checkPlatform();
    const { runDemo } = await import("./run-demo.ts");
    await runDemo();
  },
};
