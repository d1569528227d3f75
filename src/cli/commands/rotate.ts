import type { InferredOptionTypes, Options } from "yargs";
import type { Command } from "../arguments/command.ts";
import { meantId } from "../arguments/meant-id.ts";
import { print, printJson } from "../output/output.ts";
import { printNoSession } from "../output/session-output.ts";
import { fullOption, idField, shownId } from "../output/short-id.ts";
import {
  idPositional,
  jsonOption,
  socketOption,
  withClient,
} from "../sidecar-client/client-session.ts";

const options = { ...socketOption, ...jsonOption, ...fullOption } as const satisfies Record<
  string,
  Options
>;
type Arguments = InferredOptionTypes<typeof options> & {
  readonly id: string;
  readonly newId: string;
};

export const rotateCommand: Command<Arguments> = {
  command: "rotate <id> <newId>",
  synonyms: ["rename", "mv"],
  options,
  describe: "Give a session a new id and invalidate the old one (exit code 1 if not found)",
  builder: (yargs) =>
    yargs
      .positional("id", idPositional)
      .positional("newId", { ...idPositional, describe: "The new session id" })
      .options(options)
      .example("$0 rotate cart-1 cart-2", "cart-1 stops working"),
  handler: async ({ id: typed, newId, json, full, socket }) => {
    const { id, applied } = await withClient(socket, async (client) => {
      const id = await meantId(client, typed);
      return { id, ...(await client.rotate(id, newId, { ack: "all" })) };
    });
    if (!applied) process.exitCode = 1;
    const [from, to] = [shownId(id, full), shownId(newId, full)];
    if (json) printJson({ ...idField(newId, full), from: idField(id, full), rotated: applied });
    else if (applied) print(`moved ${from} to ${to}`);
    else printNoSession(id, full);
  },
};
