import { fetchAll } from "./fetch-then-run.ts";
import type { Lease, SessionService } from "./service.ts";
import type { Connection } from "./socket/connection.ts";

/**
 * Takes a lease on the sessions, fetches those that this node cannot answer for, and calls `run`
 * where a reply may be written. `run` executes its command at once, and releases the lease. It gets
 * undefined if there is no lease, or if peers could not tell.
 */
export function runAtomically(
  service: SessionService,
  connection: Connection,
  ids: readonly string[],
  run: (lease: Lease | undefined) => void,
): void {
  const finish = (lease: Lease | undefined, isKnown: boolean) => {
    // A client that does not read, or is gone, must not keep the lease from others.
    const isUsable = isKnown && connection.canReply && lease?.isValid() === true;
    if (!isUsable) lease?.release(() => {});
    connection.reply(() => {
      if (isUsable) run(lease);
      else if (isKnown) runAtomically(service, connection, ids, run);
      else run(undefined);
    });
  };
  connection.defer();
  service.lease(ids, (lease) => {
    const unknown = lease === undefined ? [] : ids.filter((id) => !service.knows(id));
    if (unknown.length === 0) finish(lease, lease !== undefined);
    else fetchAll(service, unknown, undefined, (isKnown) => finish(lease, isKnown));
  });
}
