import { type Call, type Command, keyOf, on, oneKey, type RunOn } from "../command.ts";
import { Members } from "../members.ts";

function membersOf(call: Call): Members {
  return new Members(call.keyspace, keyOf(call), "set");
}

/** The arguments behind the key. */
function given({ args }: Call): string[] {
  return Array.from({ length: args.count - 2 }, (_, at) => args.raw(at + 2));
}

const add: RunOn = (call) => {
  const members = membersOf(call);
  let added = 0;
  for (const member of given(call)) {
    const isNew = members.add(member);
    if (typeof isNew === "string") return call.reply.refuse(isNew);
    if (isNew) added += 1;
  }
  call.reply.integer(added);
};

const show: RunOn = (call) => {
  const members = membersOf(call).all();
  call.reply.set(members.size);
  for (const member of members.keys()) call.reply.bulk(member);
};

export const setCommands: readonly Command[] = [
  { name: "sadd", arity: -3, keys: oneKey, run: on("set", add) },
  {
    name: "srem",
    arity: -3,
    keys: oneKey,
    run: on("set", (call) => call.reply.integer(membersOf(call).remove(given(call)))),
  },
  { name: "smembers", arity: 2, keys: oneKey, run: on("set", show) },
  {
    name: "sismember",
    arity: 3,
    keys: oneKey,
    run: on("set", (call) => {
      call.reply.integer(membersOf(call).all().has(call.args.raw(2)) ? 1 : 0);
    }),
  },
  {
    name: "scard",
    arity: 2,
    keys: oneKey,
    run: on("set", (call) => call.reply.integer(membersOf(call).all().size)),
  },
];
