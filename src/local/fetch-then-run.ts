import type { Stamp } from "../session/stamp.ts";
import type { SessionService } from "./service.ts";
import type { Connection } from "./socket/connection.ts";

/**
 * Fetches those of the sessions that this node cannot answer for, of which there is at least one,
 * and then runs a command on them. `write` is a write that they have to include. `run` gets false
 * if peers could not tell.
 */
export function fetchThenRun(
  service: SessionService,
  connection: Connection,
  ids: readonly string[],
  write: Stamp | undefined,
  run: (isKnown: boolean) => void,
): void {
  const isUnknown = (id: string) => !service.knows(id, write);
  const unknown = ids.length === 1 ? ids : ids.filter(isUnknown);
  connection.defer();
  fetchAll(service, unknown, write, (areKnown) => {
    connection.reply((wasHeld) => {
      // While the reply was held, this node may have evicted the sessions again.
      if (wasHeld && ids.some(isUnknown)) fetchThenRun(service, connection, ids, write, run);
      else run(wasHeld || (areKnown && !ids.some((id) => service.backing?.lacks(id))));
    });
  });
}

/** Fetches at least one session, and calls back once. */
export function fetchAll(
  service: SessionService,
  ids: readonly string[],
  write: Stamp | undefined,
  done: (areKnown: boolean) => void,
): void {
  let open = ids.length;
  let areKnown = true;
  for (const id of ids) {
    service.fetch(id, write, (isKnown) => {
      areKnown &&= isKnown;
      open -= 1;
      if (open === 0) done(areKnown);
    });
  }
}
