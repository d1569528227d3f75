import type { Command } from "../arguments/command.ts";
import { idPositional, sessionOptions } from "../arguments/shared-options.ts";
import { printJson } from "../output/output.ts";
import { printNoSession, printSession, sessionJson } from "../output/session-output.ts";
import { resolveId, withClient } from "../sidecar-client.ts";

export const getCommand: Command<typeof sessionOptions, { id: string }> = {
  command: "get <id>",
  synonyms: ["show"],
  options: sessionOptions,
  describe: "Show a session (exit code 1 if not found)",
  builder: (yargs) =>
    yargs
      .positional("id", idPositional)
      .example("$0 get cart-1", "show its attributes and expiry")
      .example("$0 get cart-1 --json", "print JSON for scripts")
      .example("$0 get 3kQz…9f04ab", "use a shortened id from list"),
  handler: async ({ id, json, full, socket }) => {
    const session = await withClient(socket, async (client) =>
      client.get(await resolveId(client, id)),
    );
    if (session === undefined) {
      printNoSession(id, full);
      process.exitCode = 1;
    } else if (json) {
      printJson(sessionJson(session, full));
    } else {
      printSession(session, full);
    }
  },
};
