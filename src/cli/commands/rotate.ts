import type { Command } from "../arguments/command.ts";
import { idPositional, sessionOptions } from "../arguments/shared-options.ts";
import { print, printJson } from "../output/output.ts";
import { printNoSession } from "../output/session-output.ts";
import { idField, shownId } from "../output/short-id.ts";
import { resolveId, withClient } from "../sidecar-client.ts";

export const rotateCommand: Command<typeof sessionOptions, { id: string; newId: string }> = {
  command: "rotate <id> <newId>",
  options: sessionOptions,
  describe: "Give a session a new id and invalidate the old one (exit code 1 if not found)",
  builder: (yargs) =>
    yargs
      .positional("id", idPositional)
      .positional("newId", { ...idPositional, describe: "The new session id" })
      .example("$0 rotate cart-1 cart-2", "cart-1 stops working"),
  handler: async ({ id: typed, newId, json, full, socket }) => {
    const { id, applied } = await withClient(socket, async (client) => {
      const id = await resolveId(client, typed);
      await (await import("../session-ids/prefixes.ts")).checkNewId(client, id, newId);
      return { id, ...(await client.rotate(id, newId, { ack: "all" })) };
    });
    if (!applied) process.exitCode = 1;
    const [from, to] = [shownId(id, full), shownId(newId, full)];
    if (json) printJson({ ...idField(newId, full), from: idField(id, full), rotated: applied });
    else if (applied) print(`moved ${from} to ${to}`);
    else printNoSession(id, full);
  },
};
