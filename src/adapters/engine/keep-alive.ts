import { limits } from "../limits.ts";
import type { Baseline } from "./baseline.ts";
import { type OpenResponse, whileOpen } from "./open-response.ts";
import type { SessionEngine } from "./session-engine.ts";

/**
 * Renews a session while its request is unanswered, such as an upload, since no save brings an expired
 * session back. `willRenew` says whether the answer would renew it anyway. A renewal at the load
 * would come before the app has said so, and let polls and event streams prolong the session.
 */
export function keepAlive(
  { client, sessions }: SessionEngine,
  { id, expiresAt, idleMs }: Baseline,
  response: OpenResponse | undefined,
  willRenew: () => boolean = () => true,
): void {
  if (expiresAt === undefined || idleMs === undefined) return;
  whileOpen(response, (open) => {
    const schedule = (leftMs: number) =>
      setTimeout(renew, Math.min(Math.max(0, leftMs) / 2, limits.keepAliveMsMax)).unref();
    const renew = () => {
      if (open.headersSent || !willRenew()) return;
      // The request's own save reports an outage.
      client.touch(sessions.idOf(id)).catch(() => {});
      timer = schedule(idleMs);
    };
    let timer = schedule(expiresAt - Date.now());
    return () => clearTimeout(timer);
  });
}
