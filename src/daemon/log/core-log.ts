import { unreachable } from "../../base/assert.ts";
import type { CoreEvent } from "../../core/outbox.ts";
import type { Log } from "./log.ts";

const leftBehindRemedy =
  "no other node has them: start another one and let it get ready before the last stops, " +
  "or set sessions.directory";

const writesRemedy =
  "saves and logouts made here since these members became unreachable are lost: repeat the " +
  "logouts, and next time repair the network first, or set sessions.directory";

/** A member that has been silent for an hour is no longer known by name. */
function membersOf(event: { readonly for: readonly string[] }): string {
  return event.for.join(" ") || "any member";
}

/** Logs an event of the core. `isOnDisk` says whether this node keeps its sessions on disk. */
export function logCoreEvent(log: Log, event: CoreEvent, isOnDisk = false): void {
  switch (event.event) {
    case "ready":
      log.info("ready", { reason: event.reason, sessions: event.sessions });
      return;
    case "peer_up":
    case "peer_left":
    case "peer_restarted":
      log.info(event.event, { ...event.peer });
      return;
    case "peer_moved":
      log.info(event.event, { ...event.peer, to: event.to });
      return;
    case "peer_suspected":
    case "peer_heard_again":
      log.debug(event.event, { ...event.peer });
      return;
    case "peer_down":
      log.warn(event.event, { ...event.peer });
      return;
    case "time_followed":
      log.info(event.event, { byMs: event.byMs, records: event.records });
      return;
    case "waiting_for_apps":
      log.info(event.event, { leftMs: Math.round(event.leftMs) });
      return;
    case "handing_over":
      if (event.to.length === 0) log.info("waiting_for_successor", { sessions: event.sessions });
      else log.info(event.event, { sessions: event.sessions, to: event.to.join(" ") });
      return;
    case "sessions_left_behind":
      if (isOnDisk) log.info("sessions_on_disk", { sessions: event.sessions });
      else log.warn(event.event, { sessions: event.sessions, remedy: leftBehindRemedy });
      return;
    case "holding_writes":
      log.warn(event.event, { for: membersOf(event), leftMs: Math.round(event.leftMs) });
      return;
    case "writes_left_behind":
      log.warn(event.event, { for: membersOf(event), remedy: writesRemedy });
      return;
    default:
      unreachable(event);
  }
}
