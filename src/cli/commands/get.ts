import type { Command } from "../arguments/command.ts";
import { soughtOptions, soughtPositional } from "../arguments/shared-options.ts";
import { printJson } from "../output/output.ts";
import { printNoSession, printSession, sessionJson } from "../output/session-output.ts";
import { withClient } from "../sidecar-client.ts";

export const getCommand: Command<typeof soughtOptions, { id: string }> = {
  command: "get <id>",
  options: soughtOptions,
  describe: "Show a session (exit code 1 if not found)",
  builder: (yargs) =>
    yargs
      .positional("id", soughtPositional)
      .example("$0 get cart-1", "show its attributes and expiry")
      .example("$0 get cart-1 --json", "print JSON for scripts")
      .example("$0 get 3kQz…9f04ab", "use a shortened id from list"),
  handler: async (argv) => {
    const { json, full, socket } = argv;
    const { findSession, ended } = await import("../session-ids/find-session.ts");
    const { springEndOf } = await import("../session-ids/spring-keys.ts");
    const { id, advice, session } = await withClient(socket, async (client) => {
      const found = await findSession(client, argv);
      if (await springEndOf(client, socket, found.id))
        return { ...found, advice: ended, session: undefined };
      return { ...found, session: await client.get(found.id) };
    });
    if (session === undefined) {
      printNoSession(id, full, advice);
      process.exitCode = 1;
    } else if (json) {
      printJson(sessionJson(session, full));
    } else {
      printSession(session, full);
    }
  },
};
