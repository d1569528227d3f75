import { limits as protocolLimits } from "../../../protocol/limits.ts";
import type { Command, Finish } from "../call/command.ts";
import { limits } from "../limits.ts";

/** WAIT blocks until enough peers hold the client's writes. A timeout of 0 means no limit. */
export const waitCommand: Command = {
  name: "wait",
  arity: 3,
  access: "none",
  run: (call) => {
    const { activity, args, client, reply, service, isQueued } = call;
    const [wanted, timeoutMs] = [args.integer(1), args.integer(2)];
    if (wanted === undefined || timeoutMs === undefined) return reply.refuse("notInteger");
    if (timeoutMs < 0) return reply.refuse("notTimeout", "ERR timeout is negative");
    // A transaction cannot block, and no peer has its writes yet.
    if (isQueued) return reply.integer(0);
    const { connection, writes } = client;
    const endMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : performance.now() + timeoutMs;
    const ack = { peers: "all", timeoutMs: protocolLimits.confirmMsDefault } as const;
    const ask = (finish: Finish): void => {
      const counted = (holders: number) => {
        const leftMs = endMs - performance.now();
        if (holders < wanted && leftMs > 0 && !connection.isInputOver) {
          setTimeout(ask, Math.min(leftMs, limits.redisWaitRetryMs), finish).unref();
          return;
        }
        activity.blocked -= 1;
        finish(() => reply.integer(holders));
      };
      service.replicate(ack, counted, writes?.since);
    };
    if (writes !== undefined) writes.wasAwaited = true;
    service.flushRenewals();
    activity.blocked += 1;
    call.runner.suspend(call, ask);
  },
};
