import { limits as protocolLimits } from "../../../protocol/limits.ts";
import type { Command } from "../execution/command.ts";
import { limits } from "../limits.ts";

/** Blocks until so many peers hold the writes of the client, or until the timeout, where 0 is none. */
export const waitCommand: Command = {
  name: "wait",
  arity: 3,
  run: ({ activity, args, client, reply, service, isQueued }) => {
    const [wanted, timeoutMs] = [args.integer(1), args.integer(2)];
    if (wanted === undefined || timeoutMs === undefined) return reply.refuse("notInteger");
    if (timeoutMs < 0) return reply.refuse("notTimeout", "ERR timeout is negative");
    // A transaction cannot block, and no peer has its writes yet.
    if (isQueued) return reply.integer(0);
    const { connection, writes } = client;
    const endMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : performance.now() + timeoutMs;
    const ack = { peers: "all", timeoutMs: protocolLimits.confirmMsDefault } as const;
    const ask = () => service.replicate(ack, counted, writes?.since);
    const counted = (holders: number) => {
      const leftMs = endMs - performance.now();
      if (holders < wanted && leftMs > 0 && !connection.isInputOver) {
        setTimeout(ask, Math.min(leftMs, limits.redisWaitRetryMs)).unref();
        return;
      }
      activity.blocked -= 1;
      connection.reply(() => {
        client.isBlocked = false;
        reply.integer(holders);
      });
    };
    if (writes !== undefined) writes.wasAwaited = true;
    service.flushRenewals();
    activity.blocked += 1;
    client.isBlocked = true;
    connection.defer();
    ask();
  },
};
