import { limits } from "../limits.ts";
import type { Baseline } from "./baseline.ts";
import type { SessionEngine } from "./session-engine.ts";

interface OpenResponse {
  readonly headersSent: boolean;
  readonly req?: { readonly upgrade?: boolean };
  readonly socket?: object | null;
  readonly destroyed?: boolean;
  once?(event: "close", listener: () => void): unknown;
}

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
  // Apps make up a response for a WebSocket, which never closes.
  if (!response?.once || !response.socket || response.destroyed) return;
  const schedule = (leftMs: number) =>
    setTimeout(renew, Math.min(Math.max(0, leftMs) / 2, limits.keepAliveMsMax)).unref();
  const renew = () => {
    if (response.headersSent || response.req?.upgrade || !willRenew()) return;
    // The request's own save reports an outage.
    client.touch(sessions.idOf(id)).catch(() => {});
    timer = schedule(idleMs);
  };
  let timer = schedule(expiresAt - Date.now());
  response.once("close", () => clearTimeout(timer));
}
