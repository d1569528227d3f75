import type { Doubt, Need, Resolved } from "../core/reads/doubts.ts";
import type { SessionService } from "./service.ts";
import type { Connection } from "./socket/connection.ts";

/** Resolves the doubts about the sessions, and then calls `run` where a reply may be written. */
export function resolveThenRun(
  service: Pick<SessionService, "resolve">,
  connection: Connection,
  ids: readonly string[],
  need: Need,
  run: Resolved,
): void {
  connection.defer();
  service.resolve(ids, need, (failure) => {
    connection.reply((wasHeld) => {
      // While the reply was held, this node may have evicted the sessions again.
      if (wasHeld) resolveThenRun(service, connection, ids, need, run);
      else run(failure);
    });
  });
}

/** The name under which both sockets count a command that fails for this doubt. */
export function refusalOf(doubt: Doubt): "backingUnavailable" | "stillJoining" | "peersSilent" {
  if (doubt === "cache_stale") return "backingUnavailable";
  const isNotReady = doubt === "below_minimum" || doubt === "joining" || doubt === "restored";
  return isNotReady ? "stillJoining" : "peersSilent";
}
