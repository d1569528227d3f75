import type { CoreEvent } from "../../core/outbox.ts";
import type { Replica } from "../../core/replica.ts";
import { logCoreEvent } from "../log/core-log.ts";
import type { Log } from "../log/log.ts";
import type { SessionDisk } from "./session-disk.ts";

/**
 * Says what becomes of the sessions that only a stopping node has, if its disk is behind. The handover
 * gives them up before the disk's last try, so its events wait for the outcome of that try.
 */
export class LastCopy {
  readonly #disk: SessionDisk;
  readonly #replica: Replica;
  readonly #held: CoreEvent[] = [];

  constructor(disk: SessionDisk, replica: Replica) {
    this.#disk = disk;
    this.#replica = replica;
  }

  /** Returns whether it has taken the event, which must then not be logged yet. */
  holds(event: CoreEvent): boolean {
    const isLoss = event.event === "sessions_left_behind" || event.event === "writes_left_behind";
    if (!isLoss || this.#disk.isKeeping) return false;
    this.#held.push(event);
    return true;
  }

  /** Call it after the disk was closed. Throws an OperatorError if changes are lost. */
  report(log: Log): void {
    const { loss, isKeeping } = this.#disk;
    if (loss !== undefined && this.#isOnlyCopy()) throw loss;
    for (const event of this.#held) {
      if (!isKeeping || event.event === "sessions_left_behind") logCoreEvent(log, event, isKeeping);
    }
  }

  /** The handover reports nothing if no session is left, although the logouts may be only here. */
  #isOnlyCopy(): boolean {
    const { peers, store } = this.#replica;
    return this.#held.length > 0 || (!store.isCache && [...peers.up()].length === 0);
  }
}
