import { codeOf } from "../../base/error-code.ts";
import { parseJson } from "../../base/parse-json.ts";
import type { Client } from "../../client/connect.ts";
import { type Command, UsageError } from "../arguments/command.ts";
import {
  idPositional,
  readDuration,
  sessionOptions,
  stringOption,
} from "../arguments/shared-options.ts";
import { print, printJson } from "../output/output.ts";
import { printSession, sessionJson } from "../output/session-output.ts";
import { resolveId, withClient } from "../sidecar-client.ts";

const options = {
  ...sessionOptions,
  idle: stringOption("Idle timeout, such as 500ms, 30s, 30m, 12h or 7d; 0 means never"),
  owner: stringOption("The session's user, for list --owner and logout"),
} as const;

export const setCommand: Command<typeof options, { id: string; attributes: readonly string[] }> = {
  command: "set <id> <attributes..>",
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
      .example("$0 set cart-1 name=ada visits=3", "set a string and a number")
      .example(`$0 set cart-1 'items=["tea"]' --idle 12h`, "set a list and a 12-hour idle timeout"),
  handler: async (argv) => {
    const attributes = parseAssignments(argv.attributes);
    const idleMs = argv.idle === undefined ? undefined : readDuration(argv.idle);
    await withClient(argv.socket, async (client) => {
      const id = await resolveId(client, argv.id);
      const { checkSet } = await import("../session-ids/prefixes.ts");
      await checkSet(client, { id, socket: argv.socket }, argv.owner);
      const outcome = await store(client, id, attributes, { idleMs, owner: argv.owner });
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

type Attributes = Record<string, unknown>;

async function store(
  client: Client,
  id: string,
  attributes: Attributes,
  { idleMs, owner }: { idleMs: number | undefined; owner: string | undefined },
): Promise<"changed" | "created"> {
  const patch = async () => {
    const { applied } = await client.patch(id, { set: attributes, owner, ack: "all" });
    if (applied && idleMs !== undefined) await client.touch(id, { idleMs, ack: "all" });
    return applied;
  };
  if (await patch()) return "changed";
  try {
    await client.create(id, attributes, { idleMs, owner, ack: "all" });
    return "created";
  } catch (error) {
    // An app has created the session since the first patch, so a second one finds it.
    if (codeOf(error) === "SESSIONCAST_CONFLICT" && (await patch())) return "changed";
    throw error;
  }
}

/** Parses `name=value` words into attributes. The first equals sign ends the name. */
export function parseAssignments(words: readonly string[]): Attributes {
  const assigned = new Map<string, unknown>();
  for (const [index, word] of words.entries()) {
    const divider = word.indexOf("=");
    const name = word.slice(0, divider);
    // The error does not quote the word, which may be a session's id or one of its values.
    if (divider <= 0) throw new UsageError(`attribute ${index + 1} is not of the form name=value`);
    if (assigned.has(name)) throw new UsageError(`the attribute "${name}" is given twice`);
    assigned.set(name, parseValue(word.slice(divider + 1)));
  }
  // Unlike an assignment, fromEntries makes a plain property even of `__proto__`.
  return Object.fromEntries(assigned);
}

/** Text that is not valid JSON is kept as a string, so that `name=ada` needs no shell quotes. */
export function parseValue(text: string): unknown {
  const value = parseJson(text);
  if (value === undefined) return text;
  // A number that a double cannot hold, such as a long account number, would lose its last digits.
  if (typeof value === "number" && isBeyondDoubles(value, text)) return text;
  return value;
}

function isBeyondDoubles(value: number, text: string): boolean {
  const isInteger = /^-?\d+$/.test(text);
  return !Number.isFinite(value) || (isInteger && !Number.isSafeInteger(value));
}
