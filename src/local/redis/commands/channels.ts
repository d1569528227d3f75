import { limits } from "../../../protocol/limits.ts";
import {
  argumentsFrom,
  type Call,
  type Command,
  checkPatterns,
  controlsClient,
  hasCapacityForNames,
  type Run,
} from "../call/command.ts";
import { limits as redisLimits } from "../limits.ts";
import { writeReply } from "../lua/replies.ts";

const kinds = ["subscribe", "psubscribe", "unsubscribe", "punsubscribe"] as const;
type Kind = (typeof kinds)[number];

/** Each channel gets a reply of its own, with the number of subscriptions that the client has. */
function reply({ client, reply }: Call, kind: Kind, channel: string | undefined): void {
  reply.push(3);
  reply.bulk(kind);
  if (channel === undefined) reply.null();
  else reply.bulk(channel);
  reply.integer(client.channels.size + client.patterns.size);
}

function subscriptionCommand(kind: Kind): Command {
  const isEnd = kind.includes("unsub");
  const by = kind.startsWith("p") ? "patterns" : "channels";
  const run: Run = (call) => {
    const { channels, client } = call;
    const own = client[by];
    const named = argumentsFrom(call, 1);
    if (kind === "psubscribe" && !checkPatterns(call, 1, call.args.count)) return;
    const added = isEnd ? [] : named.filter((name) => !own.has(name));
    if (added.length > 0 && !hasCapacityForNames(call, channels.bytes, added)) return;
    const all = named.length > 0 ? named : [...own];
    for (const channel of all) {
      if (isEnd) channels.unsubscribe(by, channel, client);
      else channels.subscribe(by, channel, client);
      reply(call, kind, channel);
    }
    if (all.length === 0) reply(call, kind, undefined);
  };
  return { name: kind, arity: isEnd ? -1 : -2, ...controlsClient, isForSubscribers: true, run };
}

/** As in Redis Cluster, the reply counts the subscribers of this node. */
function publish({ args, channels, client, reply }: Call): void {
  if (args.bytesOf(1) + args.bytesOf(2) > limits.messageBytesMax) reply.refuse("messageTooLarge");
  else reply.integer(channels.broadcast(args.raw(1), args.raw(2), client.connection));
}

/** The adapter of socket.io waits for as many answers as this counts, so all nodes are asked. */
const pubsub: Run = (call) => {
  const { args, channels, reply } = call;
  if (args.word(1) !== "NUMSUB") return reply.refuse("unknownSubcommand");
  if (call.isQueued)
    return reply.refuse("notSupported", "ERR NUMSUB is not allowed in MULTI or a script");
  if (args.bytes > redisLimits.redisCountedChannelsBytesMax) return reply.refuse("channelsTooMany");
  const named = argumentsFrom(call, 2);
  const paired = (counts: readonly number[]) =>
    named.flatMap((channel, at) => [channel, BigInt(counts[at] as number)]);
  call.runner.suspend(call, (finish) =>
    channels.count(named, (counts) => finish(() => writeReply(reply, paired(counts)))),
  );
};

export const channelCommands: readonly Command[] = [
  ...kinds.map(subscriptionCommand),
  { name: "publish", arity: 3, access: "publish", run: publish },
  {
    name: "pubsub",
    arity: -2,
    access: "none",
    subcommands: ["numsub"],
    run: pubsub,
  },
];
