import { Status } from "./messages.ts";
import type { MsgpackReader } from "./msgpack-reader.ts";
import type { MsgpackWriter } from "./msgpack-writer.ts";
import { encodeReply } from "./reply-codec.ts";

export interface WatchEvent {
  /** An `EventKind`, or a kind of a later version. */
  readonly kind: number;
  readonly id: string;
}

export function encodeWatchEvents(
  writer: MsgpackWriter,
  requestId: number,
  events: readonly WatchEvent[],
): void {
  const pairs = events.map(({ kind, id }) => [kind, id]);
  encodeReply(writer, requestId, pairs, Status.event);
}

/** Encodes the ids whose copies are no longer valid; undefined: all copies. */
export function encodeInvalidations(
  writer: MsgpackWriter,
  requestId: number,
  ids: readonly string[] | undefined,
): void {
  encodeReply(writer, requestId, ids, Status.event);
}

export function decodeWatchEvents(reader: MsgpackReader): WatchEvent[] {
  const events: WatchEvent[] = [];
  const count = reader.arrayHeader();
  for (let index = 0; index < count && !reader.failed; index++) {
    if (reader.arrayHeader() !== 2) reader.fail();
    events.push({ kind: reader.number(), id: reader.text() });
  }
  return events;
}

/** Decodes them; undefined: all copies. */
export function decodeInvalidations(reader: MsgpackReader): string[] | undefined {
  if (reader.nil()) return undefined;
  const ids: string[] = [];
  const count = reader.arrayHeader();
  for (let index = 0; index < count && !reader.failed; index++) ids.push(reader.text());
  return ids;
}
