import type { Command } from "../arguments/command.ts";
import { soughtOptions, soughtPositional } from "../arguments/shared-options.ts";
import { print, printJson } from "../output/output.ts";
import { printNoSession } from "../output/session-output.ts";
import { idField, shownId } from "../output/short-id.ts";
import { logRemoval, withClient } from "../sidecar-client.ts";

export const destroyCommand: Command<typeof soughtOptions, { id: string }> = {
  command: "destroy <id>",
  options: soughtOptions,
  describe: "Delete a session on all nodes (exit code 1 if not found)",
  builder: (yargs) =>
    yargs
      .positional("id", soughtPositional)
      .example("$0 destroy cart-1", "log this visitor out")
      .example("$0 destroy 3kQz…9f04ab", "use a shortened id from list"),
  handler: async (argv) => {
    const { json, full, socket } = argv;
    const { findSession } = await import("../session-ids/find-session.ts");
    const { endSession, springEndOf } = await import("../session-ids/spring-keys.ts");
    const { id, advice, destroyed } = await withClient(socket, async (client) => {
      const found = await findSession(client, argv);
      const hasEnded = await springEndOf(client, socket, found.id);
      return { ...found, destroyed: (await endSession(client, found.id)) && !hasEnded };
    });
    await logRemoval(socket, { isOfOwner: false, count: Number(destroyed), complete: true });
    if (!destroyed) process.exitCode = 1;
    if (json) printJson({ ...idField(id, full), destroyed });
    else if (destroyed) print(`destroyed ${shownId(id, full)}`);
    else printNoSession(id, full, advice);
  },
};
