import type { Stamp } from "../session/stamp.ts";
import type { SessionService } from "./service.ts";
import type { Connection } from "./socket/connection.ts";

/**
 * Fetches those of the sessions that this node cannot answer for, and then runs a command on them.
 * `write` is a write that they have to include. `run` gets false if peers could not tell.
 */
export function fetchThenRun(
  service: SessionService,
  connection: Connection,
  ids: readonly string[],
  write: Stamp | undefined,
  run: (isKnown: boolean) => void,
): void {
  const unknown = ids.filter((id) => !service.knows(id, write));
  let open = unknown.length;
  let areKnown = true;
  if (open === 0) run(true);
  else connection.defer();
  for (const id of unknown) {
    service.fetch(id, write, (isKnown) => {
      areKnown &&= isKnown;
      open -= 1;
      if (open > 0) return;
      connection.reply((wasHeld) => {
        // While the reply was held, this node may have evicted the sessions again.
        if (wasHeld) fetchThenRun(service, connection, ids, write, run);
        else run(areKnown);
      });
    });
  }
}
