import type { SessionEvent } from "../../client/connect.ts";
import type { Command } from "../arguments/command.ts";
import { fullOption, socketOption, stringOption } from "../arguments/shared-options.ts";
import { print, printError, printJson } from "../output/output.ts";
import { idField, shownId } from "../output/short-id.ts";
import { interruption, pause } from "../process/polling.ts";
import { withClient } from "../sidecar-client.ts";

const options = {
  ...socketOption,
  json: { type: "boolean", default: false, describe: "Print one line of JSON per event" },
  prefix: { ...stringOption("Only ids with this prefix"), default: "" },
  ...fullOption,
} as const;

export const watchCommand: Command<typeof options> = {
  command: "watch",
  options,
  describe: "Print session events (create, change, destroy, expire) until Ctrl-C",
  builder: (yargs) =>
    yargs
      .example("$0 watch --prefix cart-", "watch ids that start with cart-")
      .example("$0 watch --json", "print JSON; add --full for full ids"),
  handler: async ({ socket, prefix, json, full }) => {
    const show = ({ type, id }: SessionEvent) => {
      const at = new Date().toISOString();
      if (json) printJson({ type, ...(type !== "missed" && idField(id, full)), at });
      else if (type === "missed") print(`${at} missed     some events were dropped`);
      else print(`${at} ${type.padEnd(10)} ${shownId(id, full)}`);
    };
    await withClient(socket, async (client) => {
      client.on("disconnect", () => printError("sessioncast: the sidecar is gone; waiting for it"));
      client.on("connect", () => printError("sessioncast: the sidecar is back"));
      const signal = interruption();
      await client.watch({ prefix }, show);
      await pause(signal);
      client.removeAllListeners();
    });
  },
};
