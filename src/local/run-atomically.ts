import type { LeaseScope } from "../core/leases/lease-scope.ts";
import type { Doubt, Need } from "../core/reads/doubts.ts";
import { limits } from "./limits.ts";
import type { Lease, SessionService } from "./service.ts";
import type { Connection } from "./socket/connection.ts";

/**
 * Takes a lease on the sessions, resolves the doubts about them, and calls `run` where a reply may
 * be written. `run` executes its command at once and releases the lease, or gets why it cannot.
 * `leased`: what the command needs of these ids, and the same for the commands that are to share the lease.
 */
export function runAtomically(
  service: Pick<SessionService, "lease" | "resolve">,
  connection: Connection,
  ids: readonly string[],
  run: (lease: Lease | Doubt | "no_lease") => void,
  leased: readonly LeaseScope[] = ids,
  need: Need = "read",
  triesLeft: number = limits.leaseTriesMax,
): void {
  connection.defer();
  service.lease(leased, (lease) => {
    if (lease === undefined) return connection.reply(() => run("no_lease"));
    service.resolve(ids, need, (failure) => {
      // A client that does not read, or is gone, must not keep the lease from others.
      const isUsable = failure === undefined && connection.canReply && lease.isValid();
      if (!isUsable) lease.release(() => {});
      connection.reply(() => {
        if (failure !== undefined || isUsable) run(failure ?? lease);
        else if (triesLeft <= 1) run("no_lease");
        else runAtomically(service, connection, ids, run, leased, need, triesLeft - 1);
      });
    });
  });
}
