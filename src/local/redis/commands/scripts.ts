import { createHash } from "node:crypto";
import { type Call, type Command, oneKey } from "../command.ts";
import { type KnownScript, knownScripts, release } from "../lua/known-scripts.ts";
import { writeReply } from "../lua/replies.ts";
import { commandsFor } from "../lua/script-commands.ts";

function shaOf(text: string): string {
  return createHash("sha1").update(text, "latin1").digest("hex");
}

function run(call: Call, script: KnownScript): void {
  const { args, keys, reply } = call;
  const values = Array.from({ length: args.count - 4 }, (_, index) => args.raw(4 + index));
  if (keys.length !== 1) reply.refuse("scriptUnknown");
  else writeReply(reply, script(commandsFor(call, false), args.raw(3), values));
}

function script({ args, reply }: Call): void {
  const word = args.word(1);
  if (word === "LOAD" && args.count === 3) {
    const sha = shaOf(args.raw(2));
    if (knownScripts.has(sha)) reply.bulk(sha);
    else reply.refuse("scriptUnknown");
  } else if (word === "EXISTS" && args.count > 2) {
    reply.array(args.count - 2);
    for (let index = 2; index < args.count; index++) {
      reply.integer(knownScripts.has(args.raw(index).toLowerCase()) ? 1 : 0);
    }
  } else if (word === "FLUSH") reply.ok();
  else reply.refuse("unknownSubcommand");
}

/** Deletes a key if it holds this value: DELEX of Redis, DELIFEQ of Valkey. */
function deleteIfEqual(valueIndex: number): Command["run"] {
  return (call) => {
    const { args, reply } = call;
    if (valueIndex === 3 && args.word(2) !== "IFEQ") return reply.refuse("syntax");
    writeReply(reply, release(commandsFor(call, false), args.raw(1), [args.raw(valueIndex)]));
  };
}

export const scriptCommands: readonly Command[] = [
  {
    name: "eval",
    arity: -3,
    keyCountAt: 2,
    run: (call) => {
      const found = knownScripts.get(shaOf(call.args.raw(1)));
      if (found === undefined) call.reply.refuse("scriptUnknown");
      else run(call, found);
    },
  },
  {
    name: "evalsha",
    arity: -3,
    keyCountAt: 2,
    run: (call) => {
      const found = knownScripts.get(call.args.raw(1).toLowerCase());
      if (found === undefined) call.reply.refuse("noScript");
      else run(call, found);
    },
  },
  { name: "script", arity: -2, run: script },
  { name: "delifeq", arity: 3, keys: oneKey, run: deleteIfEqual(2) },
  { name: "delex", arity: 4, keys: oneKey, run: deleteIfEqual(3) },
];
