import { limits } from "../../../protocol/limits.ts";
import type { Call, Command, Run } from "../command.ts";

type Kind = "subscribe" | "unsubscribe" | "psubscribe" | "punsubscribe";

/** Each channel gets a reply of its own, with the number of subscriptions that the client has. */
function reply({ client, reply }: Call, kind: Kind, channel: string | undefined): void {
  reply.push(3);
  reply.bulk(kind);
  if (channel === undefined) reply.null();
  else reply.bulk(channel);
  reply.integer(client.channels.size + client.patterns.size);
}

function change(kind: Kind): Run {
  return (call) => {
    const { args, channels, client, events } = call;
    if (!kind.includes("unsub")) events.begin();
    const isPattern = kind.startsWith("p");
    const own = isPattern ? client.patterns : client.channels;
    const named = Array.from({ length: args.count - 1 }, (_, at) => args.raw(at + 1));
    const all = named.length > 0 ? named : [...own];
    for (const channel of all) {
      if (kind === "subscribe") channels.subscribe(channel, client);
      else if (kind === "psubscribe") channels.subscribePattern(channel, client);
      else if (isPattern) channels.unsubscribePattern(channel, client);
      else channels.unsubscribe(channel, client);
      if (kind.includes("unsub")) own.delete(channel);
      else own.add(channel);
      reply(call, kind, channel);
    }
    if (all.length === 0) reply(call, kind, undefined);
  };
}

/** As in Redis Cluster, the reply counts the subscribers of this node. */
function publish({ args, channels, client, reply }: Call): void {
  if (args.bytesOf(1) + args.bytesOf(2) > limits.messageBytesMax) reply.refuse("messageTooLarge");
  else reply.integer(channels.broadcast(args.raw(1), args.raw(2), client.connection));
}

export const channelCommands: readonly Command[] = [
  { name: "subscribe", arity: -2, isForSubscribers: true, run: change("subscribe") },
  { name: "psubscribe", arity: -2, isForSubscribers: true, run: change("psubscribe") },
  { name: "unsubscribe", arity: -1, isForSubscribers: true, run: change("unsubscribe") },
  { name: "punsubscribe", arity: -1, isForSubscribers: true, run: change("punsubscribe") },
  { name: "publish", arity: 3, run: publish },
];
