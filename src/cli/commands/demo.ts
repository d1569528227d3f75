import type { Command } from "../command.ts";
import { checkPlatform } from "../platform.ts";

export const demoCommand: Command<object> = {
  command: "demo",
  options: {},
  describe: "Watch three sidecars on this machine replicate, lose a node and recover",
  builder: (yargs) =>
    yargs.example("$0 demo", "takes some seconds; touches nothing outside a temporary directory"),
  handler: async () => {
    checkPlatform();
    const { runDemo } = await import("../demo/run-demo.ts");
    await runDemo();
  },
};
