import type { Change } from "../../../core/store/change.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import type { Flushes } from "../keyspace/flushes.ts";
import { bytesOfKey, isPlain, parseId } from "../keyspace/key-ids.ts";
import { linksOf } from "../keyspace/pages.ts";
import {
  holdsItems,
  isCollection,
  isMarked,
  isNodeSession,
  keyOfRecord,
  typeOf,
} from "../keyspace/record-layout.ts";
import type { Channels } from "./channels.ts";

export const eventsKey = "notify-keyspace-events";
/** The setting always has this value: all events, on both kinds of channels. */
export const eventLetters = "AKE";

/**
 * Tells this node's clients of keys that were deleted or have expired on any node. An app need not
 * enable this first, since such a setting would be lost when the node restarts.
 */
export class KeyEvents {
  readonly #channels: Channels;
  readonly #flushes: Flushes;
  readonly #isShared: boolean;
  /** A record that shows in all databases is announced in those that clients have selected. */
  readonly #selected = new Set([0]);

  constructor(channels: Channels, flushes: Flushes, isShared: boolean) {
    this.#channels = channels;
    this.#flushes = flushes;
    this.#isShared = isShared;
  }

  selected(database: number): void {
    this.#selected.add(database);
  }

  changed(id: string, change: Change, state: StoredRecord | undefined): void {
    // Without a subscription, a change costs nothing more.
    if (this.#channels.bytes === 0 || state === undefined) return;
    const name = eventOf(change, state);
    if (name === undefined) return;
    const text = keyOfRecord(state);
    if (text === undefined) return;
    const isOfNode = isPlain(id) && isNodeSession(state, this.#isShared);
    const isOfFirstDatabase = isMarked(state) || (isOfNode && !this.#isShared);
    const own = parseId(id)?.database ?? (isOfFirstDatabase ? 0 : undefined);
    const key = bytesOfKey(text);
    const { time } = state.life.stamp;
    for (const database of own === undefined ? this.#selected : [own]) {
      if (!isOfNode && time > 0 && time < this.#flushes.timeOf(database)) continue;
      this.#channels.publish(`__keyevent@${database}__:${name}`, key);
      this.#channels.publish(`__keyspace@${database}__:${key}`, name);
    }
  }
}

/** A collection without pages ends with its last item, and any other with its record. */
function eventOf(change: Change, state: StoredRecord): "del" | "expired" | undefined {
  if (change !== "changed" && change !== "destroyed" && change !== "expired") return undefined;
  const kind = typeOf(state);
  const isEmptied = isCollection(kind) && !holdsItems(kind, state) && linksOf(state).length === 0;
  if (change === "changed") return isEmptied ? "del" : undefined;
  if (isEmptied) return undefined;
  return change === "expired" ? "expired" : "del";
}
