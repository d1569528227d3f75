import { OperatorError } from "../../../base/operator-error.ts";
import { printable } from "../../../base/shown-text.ts";
import type { Client } from "../../../client/connect.ts";
import { askStats } from "../../../monitor/ask-stats.ts";
import type { Command } from "../../arguments/command.ts";
import { jsonOption, socketOption } from "../../arguments/shared-options.ts";
import { print, printJson } from "../../output/output.ts";
import { formatTable } from "../../output/table.ts";
import { withClient } from "../../sidecar-client.ts";
import { type HeldKeys, heldKeys, isKnown, nextStep } from "./key-rotation.ts";

const options = { ...socketOption, ...jsonOption } as const;

export const keysCommand: Command<typeof options, { action?: string }> = {
  command: "keys [action]",
  options,
  describe: "Show each node's encryption keys and the next safe rotation step",
  builder: (yargs) =>
    yargs
      .positional("action", {
        choices: ["reload", "renew-join"],
        describe: "Reload the key file, as SIGHUP does; or copy it into the join file",
      })
      .example("$0 keys", "show key fingerprints by node, and the next step")
      .example("$0 keys reload", "after editing the file; an invalid file is ignored"),
  modeOf: ({ action }) =>
    action === "renew-join" ? ["keys renew-join", ["json"]] : ["keys", ["json", "socket"]],
  handler: async ({ action, json, socket }) => {
    if (action === "renew-join") return renewJoin(json);
    await withClient(socket, (client) => (action === undefined ? show : reload)(client, json));
  },
};

async function show(client: Client, json: boolean): Promise<void> {
  const held = heldKeys(await askStats(client));
  if (held === undefined) {
    throw new OperatorError(
      "E_KEY_NONE",
      "this sidecar runs without a key",
      "Make one with sessioncast keygen, and start the sidecar with --key-file",
    );
  }
  const next = nextStep(held.holders, held.older);
  if (json) printJson({ nodes: held.holders, next });
  else print(`${formatHolders(held)}\n\n${printable(next)}`);
}

function formatHolders({ holders }: HeldKeys): string {
  const rows = holders.map((holder) => {
    const { node, state, uses, opens } = holder;
    const keys = isKnown(holder) ? [uses, opens.join(" ") || "-"] : ["?", "?"];
    return [node, state, ...keys].map(printable);
  });
  return formatTable(["node", "state", "uses", "opens"], rows);
}

async function reload(client: Client, json: boolean): Promise<void> {
  const keys = await client.reloadKeys();
  if (json) printJson(keys);
  else print(`uses ${keys.uses}, opens ${keys.opens.join(" ") || "no other"}`);
  (await import("../setup/renew-join.ts")).followKeyChange();
}

async function renewJoin(json: boolean): Promise<void> {
  const { renewJoinFile } = await import("../setup/renew-join.ts");
  const outcome = renewJoinFile();
  if (outcome === "no_join_file") {
    const fact = "the join file is missing, or this user is not root";
    throw new OperatorError("E_SETUP", fact, "Run sessioncast setup as root");
  }
  // The key of SetCredential= is hidden from other units, which must not fail at each start for that.
  const isCurrent = outcome === "current";
  if (json) printJson({ isCurrent });
  else if (isCurrent) print("the join file has the service's keys");
  else print("the service has no key file; after a change of its keys, run sessioncast setup");
}
