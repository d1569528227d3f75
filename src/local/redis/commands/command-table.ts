import { argumentsFrom, type Command, isWrite } from "../call/command.ts";
import type { Arguments } from "../resp/arguments.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import { channelCommands } from "./channels.ts";
import { connectionCommands } from "./connection.ts";
import { counterCommands } from "./counters.ts";
import { expiryCommands } from "./expiry.ts";
import { hashCommands } from "./hashes.ts";
import { keyCommands } from "./keys.ts";
import { listCommands } from "./lists.ts";
import { scriptCommands } from "./scripts.ts";
import { setCommands } from "./sets.ts";
import { sortedSetCommands } from "./sorted-sets.ts";
import { stringCommands } from "./strings.ts";
import { transactionCommands } from "./transactions.ts";
import { waitCommand } from "./wait.ts";

/** Writes an entry of COMMAND INFO, with empty ACL categories, tips, key specs and subcommands. */
function describe(reply: ReplyWriter, command: Command): void {
  const { name, arity, keys, keyCountAt } = command;
  const flag = isWrite(command) ? "write" : keys ? "readonly" : keyCountAt && "movablekeys";
  reply.array(10);
  reply.bulk(name);
  reply.integer(arity);
  reply.set(flag ? 1 : 0);
  if (flag) reply.status(flag);
  for (const place of keys ?? [0, 0, 0]) reply.integer(place);
  for (let field = 0; field < 4; field++) reply.set(0);
}

/** `redis-cli` sends this for its hints, and libraries send it to find the keys of commands. */
const commandCommand: Command = {
  name: "command",
  arity: -1,
  access: "none",
  subcommands: ["count", "docs", "info"],
  run: (call) => {
    const { args, reply } = call;
    const word = args.count > 1 ? args.word(1) : "INFO";
    if (word === "COUNT") return reply.integer(allCommands.length);
    if (word === "DOCS") return reply.map(0);
    if (word !== "INFO") return reply.refuse("unknownSubcommand");
    const shown = args.count > 2 ? argumentsFrom(call, 2).map(commandNamed) : allCommands;
    reply.array(shown.length);
    for (const command of shown) {
      if (command === undefined) reply.null();
      else describe(reply, command);
    }
  },
};

export const allCommands: readonly Command[] = [
  ...stringCommands,
  ...connectionCommands,
  ...keyCommands,
  ...expiryCommands,
  ...counterCommands,
  ...hashCommands,
  ...scriptCommands,
  ...transactionCommands,
  ...setCommands,
  ...sortedSetCommands,
  ...listCommands,
  ...channelCommands,
  waitCommand,
  commandCommand,
];

/** The index is the lowest five bits of the first letter, which both cases share. */
const byInitial = Array.from({ length: 32 }, (_, bits) =>
  allCommands.filter(({ name }) => (name.charCodeAt(0) & 31) === bits),
);

export function findCommand(args: Arguments): Command | undefined {
  for (const command of byInitial[args.initial & 31] as Command[]) {
    if (args.isNamed(command.name)) return command;
  }
  return undefined;
}

export function commandNamed(name: string): Command | undefined {
  return allCommands.find((command) => command.name === name.toLowerCase());
}
