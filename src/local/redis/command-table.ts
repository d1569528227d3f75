import type { Arguments } from "./arguments.ts";
import type { Command } from "./command.ts";
import { channelCommands } from "./commands/channels.ts";
import { connectionCommands } from "./commands/connection.ts";
import { counterCommands } from "./commands/counters.ts";
import { expiryCommands } from "./commands/expiry.ts";
import { hashCommands } from "./commands/hashes.ts";
import { keyCommands } from "./commands/keys.ts";
import { scriptCommands } from "./commands/scripts.ts";
import { setCommands } from "./commands/sets.ts";
import { sortedSetCommands } from "./commands/sorted-sets.ts";
import { stringCommands } from "./commands/strings.ts";
import { transactionCommands } from "./commands/transactions.ts";
import { waitCommand } from "./commands/wait.ts";

/** What `redis-cli` asks when a person begins to type. */
const commandCommand: Command = {
  name: "command",
  arity: -1,
  run: ({ args, reply }) => {
    const word = args.count > 1 ? args.word(1) : "";
    if (word === "COUNT") reply.integer(all.length);
    else if (word === "DOCS") reply.map(0);
    else if (word !== "") reply.refuse("unknownSubcommand");
    else {
      reply.array(all.length);
      for (const { name, arity, keys = [0, 0, 0] } of all) {
        reply.array(6);
        reply.bulk(name);
        reply.integer(arity);
        reply.array(0);
        for (const place of keys) reply.integer(place);
      }
    }
  },
};

const all: readonly Command[] = [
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
  ...channelCommands,
  waitCommand,
  commandCommand,
];

/** The commands by the lowest five bits of their first letter, which both cases share. */
const byInitial = Array.from({ length: 32 }, (_, bits) =>
  all.filter(({ name }) => (name.charCodeAt(0) & 31) === bits),
);

/** The command that the first argument names, in whatever case. */
export function findCommand(args: Arguments): Command | undefined {
  for (const command of byInitial[args.initial & 31] as Command[]) {
    if (args.isNamed(command.name)) return command;
  }
  return undefined;
}
