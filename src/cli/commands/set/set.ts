import type { InferredOptionTypes, Options } from "yargs";
import type { Client, SessioncastErrorCode } from "../../../client/connect.ts";
import type { Command } from "../../arguments/command.ts";
import { readDuration } from "../../arguments/duration.ts";
import { meantId } from "../../arguments/meant-id.ts";
import { print, printJson } from "../../output/output.ts";
import { printSession, sessionJson } from "../../output/session-output.ts";
import { fullOption } from "../../output/short-id.ts";
import {
  idPositional,
  jsonOption,
  socketOption,
  withClient,
} from "../../sidecar-client/client-session.ts";
import { type Attributes, parseAssignments } from "./assignments.ts";

const options = {
  ...socketOption,
  ...jsonOption,
  ...fullOption,
  idle: {
    type: "string",
    requiresArg: true,
    describe: "Idle timeout, such as 500ms, 30s, 30m, 12h or 7d; 0 means never",
  },
  owner: {
    type: "string",
    requiresArg: true,
    describe: "The session's user, for list --owner and logout",
  },
} as const satisfies Record<string, Options>;

type Arguments = InferredOptionTypes<typeof options> & {
  readonly id: string;
  readonly attributes: readonly string[];
};

export const setCommand: Command<Arguments> = {
  command: "set <id> <attributes..>",
  synonyms: ["put"],
  options,
  describe: "Set attributes of a session, creating it if needed",
  builder: (yargs) =>
    yargs
      .positional("id", idPositional)
      .positional("attributes", {
        type: "string",
        array: true,
        demandOption: true,
        describe: "name=value; the value is parsed as JSON if possible, else stored as a string",
      })
      .options(options)
      .example("$0 set cart-1 name=ada visits=3", "set a string and a number")
      .example(`$0 set cart-1 'items=["tea"]' --idle 12h`, "set a list and a 12-hour idle timeout"),
  handler: async (argv) => {
    const attributes = parseAssignments(argv.attributes);
    const idleMs = argv.idle === undefined ? undefined : readDuration(argv.idle);
    await withClient(argv.socket, async (client) => {
      const id = await meantId(client, argv.id);
      const outcome = await store({ client, id, attributes, idleMs, owner: argv.owner });
      const session = await client.get(id);
      if (argv.json) {
        printJson({ outcome, session: session ? sessionJson(session, argv.full) : null });
      } else {
        print(outcome);
        if (session !== undefined) printSession(session, argv.full);
      }
    });
  },
};

interface Change {
  readonly client: Client;
  readonly id: string;
  readonly attributes: Attributes;
  readonly idleMs: number | undefined;
  readonly owner: string | undefined;
}

const conflictCode: SessioncastErrorCode = "SESSIONCAST_CONFLICT";

async function store(change: Change): Promise<"changed" | "created"> {
  if (await patch(change)) return "changed";
  const { client, id, attributes, idleMs, owner } = change;
  try {
    await client.create(id, attributes, { idleMs, owner, ack: "all" });
    return "created";
  } catch (error) {
    const isConflict = error instanceof Error && "code" in error && error.code === conflictCode;
    if (!isConflict) throw error;
    // An app has started the session since the patch; now a patch finds it.
    if (await patch(change)) return "changed";
    throw error;
  }
}

async function patch({ client, id, attributes, idleMs, owner }: Change): Promise<boolean> {
  const { applied } = await client.patch(id, { set: attributes, owner, ack: "all" });
  if (applied && idleMs !== undefined) await client.touch(id, { idleMs, ack: "all" });
  return applied;
}
