import type { Baseline } from "../engine/baseline.ts";
import { endOf } from "../engine/fixed-end.ts";
import type { SessionEngine } from "../engine/session-engine.ts";
import { limits } from "../limits.ts";

/** The parts of a response that are used. Apps and adapters make up responses that lack some. */
interface OpenResponse {
  readonly headersSent: boolean;
  readonly req?: {
    readonly upgrade?: boolean;
    readonly complete?: boolean;
    readonly method?: string | undefined;
  };
  readonly socket?: object | null;
  readonly destroyed?: boolean;
  /** Only HTTP/2 has this. */
  readonly stream?: {
    readonly aborted?: boolean;
    readonly state?: { readonly remoteClose?: number };
  };
  once?(event: "finish" | "close", listener: () => void): unknown;
}

/**
 * Lets an unanswered request save its session after the idle timeout, although no save brings an
 * expired record back. `willRenew` says whether the answer would renew the session, as of now.
 *
 * With `renewsUploads`, an upload renews the session while its body arrives. Any other request may be a slow page, or a
 * poll or silent stream that will renew nothing. So its session is suspended: it ends on time for
 * all readers, but its record stays, and this request's save resumes it, as a save to Redis would.
 */
export function keepAlive(
  engine: SessionEngine,
  baseline: Baseline,
  open: OpenResponse | undefined,
  willRenew: () => boolean = () => true,
  renewsUploads = true,
): void {
  const [{ client, sessions }, { id, snapshot }] = [engine, baseline];
  const { expiresAt, idleMs } = snapshot;
  if (expiresAt === undefined || idleMs === undefined) return;
  // Such a response may never end.
  if (!open?.once || !open.socket || open.destroyed || open.req?.upgrade) return;
  const storedId = sessions.idOf(id);
  let isOpen = true;
  const isWanted = () => isOpen && !open.headersSent && willRenew();
  const schedule = (ms: number) =>
    setTimeout(renew, Math.min(Math.max(0, ms), limits.keepAliveMsMax)).unref();
  /** Renews or suspends the session if that is due. Returns the time until the next check. */
  const check = async (): Promise<number | undefined> => {
    if (!renewsUploads || !isUploading(open)) {
      const stored = await client.get(storedId);
      if (stored?.expiresAt === undefined || !isWanted()) return undefined;
      // A sidecar keeps a record a little beyond its idle timeout, but not beyond a deadline.
      const earlyMs = snapshot.isMergeable ? 0 : limits.suspendBeforeDeadlineMs;
      const endMs = endOf(stored) ?? stored.expiresAt;
      // A session that is served after its deadline may have been used on another node.
      if (endMs <= snapshot.loadedAtMs) return undefined;
      if (endMs - earlyMs > Date.now()) return endMs - earlyMs - Date.now();
      await engine.suspend(baseline, stored, endMs);
    }
    await client.touch(storedId, snapshot.isMergeable ? {} : { idleMs });
    return idleMs / 2;
  };
  const renew = async () => {
    if (!isWanted()) return;
    // The request's own save reports an outage.
    const nextMs = await check().catch(() => idleMs / 2);
    if (isOpen && nextMs !== undefined) timer = schedule(nextMs);
  };
  // Node keeps a list for each distinct delay until that has passed, even if its timers are cleared.
  const [halfMs, stepMs] = [(expiresAt - Date.now()) / 2, limits.keepAliveStepMs];
  let timer = schedule(halfMs > 10 * stepMs ? Math.ceil(halfMs / stepMs) * stepMs : halfMs);
  const end = () => {
    isOpen = false;
    clearTimeout(timer);
  };
  // Serverless adapters do not close a response.
  for (const event of ["finish", "close"] as const) open.once(event, end);
}

/** With HTTP/2, `complete` stays false until the app has read the body. */
function isUploading({ req, stream }: OpenResponse): boolean {
  return req?.complete === false && req.method !== "GET" && !stream?.state?.remoteClose;
}
