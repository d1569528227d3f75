import { isUtf8 } from "node:buffer";
import type {
  DestroyedAll,
  ListedSession,
  ListPage,
  ListQuery,
  PackedView,
  WriteOutcome,
} from "../../core/commands/commands.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Value } from "../../session/record.ts";
import type { Stamp } from "../../session/stamp.ts";
import { frameHeaderBytes } from "./framing.ts";
import { limits } from "./limits.ts";
import { type RefusalReason, refusals, Status } from "./messages.ts";
import type { MsgpackReader } from "./msgpack-reader.ts";
import type { MsgpackWriter } from "./msgpack-writer.ts";

/** The start of a reply. The rest depends on the request that it answers. */
export interface ReplyHead {
  readonly requestId: number;
  /** Whether this is no reply, but an event of a watch. */
  readonly isEvent: boolean;
  /** Undefined: the request was done, and its result follows. */
  readonly error: { readonly code: string; readonly message: string } | undefined;
}

export interface WriteReply {
  readonly applied: boolean;
  /** The stamp of the write; zero: nothing was written. */
  readonly stamp: Stamp;
  /** How many peers have applied the write; undefined: the request did not ask for that. */
  readonly confirmations: number | undefined;
}

export interface SessionReply {
  readonly stamp: Stamp;
  /** Milliseconds since 1970; 0: never. */
  readonly expiresAtMs: number;
  readonly owner: string | undefined;
}

/** What `load` tells of an id that has no session. */
export interface Miss {
  /** How long ago a login has replaced the id, if one has. */
  readonly replacedAgoMs: number | undefined;
  /** False if the cluster has no imported sessions, so that a store need not look for one. */
  readonly mayBeImported: boolean;
}

/** The first byte of an array of two values. A session has five. */
const missHeader = 0x92;

type Result = string | number | boolean | Uint8Array | undefined | readonly Result[];

export type AllDestroyed = Omit<DestroyedAll, "more">;

/**
 * Encodes the reply that matters most for speed: it makes no object and no string, but copies the
 * attributes from the store to where the kernel will read them. The caller checks that the reply
 * fits a frame of its client.
 */
export function encodeGetReply(
  writer: MsgpackWriter,
  requestId: number,
  view: PackedView | undefined,
): void {
  const body = begin(writer, requestId);
  if (view === undefined) {
    writer.nil();
    writer.endFrame(body);
    return;
  }
  const { record, expiresAtMs } = view;
  const { bytes, count } = record;
  let shown = 0;
  let ownerAt = 0;
  let ownerBytes = -1;
  for (let left = count; left > 0; left--) {
    record.next();
    if (bytes[record.nameAt] === 0) {
      ownerAt = record.valueAt;
      ownerBytes = record.valueBytes;
    } else if (record.valueBytes >= 0) shown += 1;
  }
  writer.arrayHeader(5);
  writer.number(record.newestTime);
  writer.number(record.newestTag);
  writer.number(expiresAtMs);
  // A peer may have written an owner that no client could read.
  if (isText(bytes, ownerAt, ownerBytes)) writer.copyText(bytes, ownerAt, ownerBytes);
  else writer.nil();
  writer.mapHeader(shown);
  record.rewind();
  for (let left = count; left > 0; left--) {
    record.next();
    const nameBytes = bytes[record.nameAt] as number;
    if (nameBytes === 0 || record.valueBytes < 0) continue;
    writer.copyText(bytes, record.nameAt + 1, nameBytes);
    writer.copyValue(bytes, record.valueAt, record.valueBytes);
  }
  writer.endFrame(body);
}

/** Whether there is a value that is a text, and can be an owner. */
function isText(bytes: Uint8Array, at: number, length: number): boolean {
  if (length < 0 || length > protocolLimits.ownerBytesMax) return false;
  return isUtf8(bytes.subarray(at, at + length));
}

export function encodeWriteReply(
  writer: MsgpackWriter,
  requestId: number,
  outcome: WriteOutcome,
  confirmations?: number,
): void {
  const body = begin(writer, requestId);
  writer.arrayHeader(confirmations === undefined ? 3 : 4);
  writer.boolean(outcome.applied);
  writer.number(outcome.stamp?.time ?? 0);
  writer.number(outcome.stamp?.tag ?? 0);
  if (confirmations !== undefined) writer.number(confirmations);
  writer.endFrame(body);
}

export function encodeMissReply(writer: MsgpackWriter, requestId: number, miss: Miss): void {
  encodeReply(writer, requestId, [miss.replacedAgoMs, miss.mayBeImported]);
}

export function encodeEndReply(
  writer: MsgpackWriter,
  requestId: number,
  { applied, stamp }: WriteOutcome,
  mayBeImported: boolean,
): void {
  encodeReply(writer, requestId, [applied, stamp?.time ?? 0, stamp?.tag ?? 0, mayBeImported]);
}

export function encodeDestroyAllReply(
  writer: MsgpackWriter,
  requestId: number,
  { count, stamp, complete }: AllDestroyed,
): void {
  encodeReply(writer, requestId, [count, stamp?.time ?? 0, stamp?.tag ?? 0, complete]);
}

export function encodeListReply(
  writer: MsgpackWriter,
  requestId: number,
  page: ListPage,
  { withOwners, withKinds, ofLogins }: Partial<ListQuery> = {},
): void {
  const body = begin(writer, requestId);
  writer.arrayHeader(ofLogins ? 3 : 2);
  writer.arrayHeader(page.sessions.length);
  for (const session of page.sessions) {
    writer.arrayHeader(withOwners || withKinds || ofLogins ? 3 : 2);
    writer.text(session.id);
    writer.number(session.expiresAtMs);
    if (withOwners) writeOwner(writer, session.owner);
    if (withKinds) writer.boolean(session.isKey === true);
    if (ofLogins) writer.number(session.startedAtMs ?? 0);
  }
  writer.text(page.cursor);
  if (ofLogins) writer.boolean(page.complete === true);
  writer.endFrame(body);
}

function writeOwner(writer: MsgpackWriter, owner: Value | undefined): void {
  const bytes = Buffer.from(owner ?? "", "latin1");
  if (bytes.length > 0 && isText(bytes, 0, bytes.length)) writer.copyText(bytes, 0, bytes.length);
  else writer.nil();
}

/** Encodes a reply or an event that needs no fast path. Without a result it has nil. */
export function encodeReply(
  writer: MsgpackWriter,
  requestId: number,
  result?: Result,
  status: number = Status.done,
): void {
  const body = begin(writer, requestId, status);
  writeValue(writer, result, 0);
  writer.endFrame(body);
}

export function encodeExportReply(
  writer: MsgpackWriter,
  requestId: number,
  { job, records, recordsInAll, bytes }: StatePiece,
): void {
  encodeReply(writer, requestId, [job, records, recordsInAll, bytes]);
}

/**
 * Encodes a report, such as `stats`, as a map in a `bin`, so that a release can add keys. A report
 * that is too long is replaced with a refusal.
 */
export function encodeReportReply(writer: MsgpackWriter, requestId: number, report: object): void {
  const body = begin(writer, requestId);
  writer.nested(() => writeValue(writer, report, 0));
  writer.endFrame(body);
  if (writer.position - body <= limits.smallFrameBytesMax) return;
  writer.truncate(body - frameHeaderBytes);
  encodeRefusal(writer, requestId, "replyTooLarge");
}

export function encodeRefusal(
  writer: MsgpackWriter,
  requestId: number,
  reason: RefusalReason,
  detail?: string,
): void {
  const [code, sentence] = refusals[reason];
  const body = writer.beginFrame();
  writer.arrayHeader(4);
  writer.number(requestId);
  writer.number(Status.refused);
  writer.text(code);
  writer.text(detail ?? sentence);
  writer.endFrame(body);
}

/**
 * Decodes the start of a reply; undefined: these bytes are no reply. If it has no error, read the
 * result next.
 */
export function decodeReplyHead(reader: MsgpackReader): ReplyHead | undefined {
  const count = reader.arrayHeader();
  const requestId = reader.number();
  const status = reader.number();
  if (reader.failed) return undefined;
  const isEvent = status === Status.event;
  if ((status === Status.done || isEvent) && count === 3) {
    return { requestId, isEvent, error: undefined };
  }
  if (status !== Status.refused || count !== 4) return undefined;
  const error = { code: reader.text(), message: reader.text() };
  return reader.finished ? { requestId, isEvent, error } : undefined;
}

/**
 * Decodes a session; undefined: there is none. The bytes of each attribute lie in the buffer from
 * start to end, during the call. A view of each would cost as much as unpacking it.
 */
export function decodeGetReply(
  reader: MsgpackReader,
  attribute: (name: string, buffer: Buffer, start: number, end: number) => void,
): SessionReply | undefined {
  if (reader.nil()) return undefined;
  if (reader.arrayHeader() !== 5) return void reader.fail();
  const stamp = { time: reader.number(), tag: reader.number() };
  const expiresAtMs = reader.number();
  const owner = reader.nil() ? undefined : reader.text();
  const count = reader.mapHeader();
  for (let index = 0; index < count && !reader.failed; index++) {
    const name = reader.name();
    const start = reader.skipBytes();
    if (!reader.failed) attribute(name, reader.buffer, start, reader.position);
  }
  return { stamp, expiresAtMs, owner };
}

/** Decodes the reply to `load` if that is a miss. Otherwise it reads nothing, and a session follows. */
export function decodeMissReply(reader: MsgpackReader): Miss | undefined {
  if (reader.finished || reader.buffer[reader.position] !== missHeader) return undefined;
  reader.arrayHeader();
  const replacedAgoMs = reader.nil() ? undefined : reader.number();
  return { replacedAgoMs, mayBeImported: reader.boolean() };
}

export function decodeEndReply(reader: MsgpackReader): WriteReply & Pick<Miss, "mayBeImported"> {
  if (reader.arrayHeader() !== 4) reader.fail();
  const applied = reader.boolean();
  const stamp = { time: reader.number(), tag: reader.number() };
  return { applied, stamp, confirmations: undefined, mayBeImported: reader.boolean() };
}

export function decodeWriteReply(reader: MsgpackReader): WriteReply {
  const count = reader.arrayHeader();
  if (count !== 3 && count !== 4) reader.fail();
  const applied = reader.boolean();
  const stamp = { time: reader.number(), tag: reader.number() };
  return { applied, stamp, confirmations: count === 4 ? reader.number() : undefined };
}

export function decodeDestroyAllReply(reader: MsgpackReader): AllDestroyed {
  if (reader.arrayHeader() !== 4) reader.fail();
  const count = reader.number();
  const stamp = { time: reader.number(), tag: reader.number() };
  const complete = reader.boolean();
  return { count, stamp: stamp.time === 0 ? undefined : stamp, complete };
}

/** Here an owner is text, and not the bytes of it. */
export function decodeListReply(
  reader: MsgpackReader,
  { withOwners, withKinds, ofLogins }: Partial<ListQuery> = {},
): ListPage {
  if (reader.arrayHeader() !== (ofLogins ? 3 : 2)) reader.fail();
  const sessions: ListedSession[] = [];
  const count = reader.arrayHeader();
  for (let index = 0; index < count && !reader.failed; index++) {
    if (reader.arrayHeader() !== (withOwners || withKinds || ofLogins ? 3 : 2)) reader.fail();
    const listed = { id: reader.text(), expiresAtMs: reader.number() };
    if (withKinds) sessions.push({ ...listed, isKey: reader.boolean() });
    else if (ofLogins) sessions.push({ ...listed, startedAtMs: reader.number() });
    else sessions.push(withOwners && !reader.nil() ? { ...listed, owner: reader.text() } : listed);
  }
  return { sessions, cursor: reader.text(), ...(ofLogins && { complete: reader.boolean() }) };
}

/** The bytes are a view that is valid during the call. */
export function decodeExportReply(reader: MsgpackReader): StatePiece {
  if (reader.arrayHeader() !== 4) reader.fail();
  const [job, records, recordsInAll] = [reader.number(), reader.number(), reader.number()];
  return { job, records, recordsInAll, bytes: reader.bytes() };
}

export function decodeCountReply(reader: MsgpackReader): number {
  return reader.number();
}

export function decodeBooleanReply(reader: MsgpackReader): boolean {
  return reader.boolean();
}

export function decodeNilReply(reader: MsgpackReader): void {
  if (!reader.nil()) reader.fail();
}

/** The packed map, as a view that is valid during the call. */
export function decodeReportReply(reader: MsgpackReader): Buffer {
  return reader.bytes();
}

const { reportDepthMax } = limits;

function writeValue(writer: MsgpackWriter, value: unknown, depth: number): void {
  if (typeof value === "string") writer.text(value);
  else if (typeof value === "number") writer.number(value);
  else if (typeof value === "bigint") writer.number(Number(value));
  else if (typeof value === "boolean") writer.boolean(value);
  else if (value instanceof Uint8Array) writer.bytes(value);
  else if (typeof value !== "object" || value === null || depth > reportDepthMax) writer.nil();
  else if (Array.isArray(value)) {
    writer.arrayHeader(value.length);
    for (const item of value) writeValue(writer, item, depth + 1);
  } else {
    const entries = Object.entries(value);
    writer.mapHeader(entries.length);
    for (const [key, item] of entries) {
      writer.text(key);
      writeValue(writer, item, depth + 1);
    }
  }
}

/** Begins a reply that is no refusal. Returns where the body starts, for `endFrame`. */
function begin(writer: MsgpackWriter, requestId: number, status: number = Status.done): number {
  const body = writer.beginFrame();
  writer.arrayHeader(3);
  writer.number(requestId);
  writer.number(status);
  return body;
}

export interface StatePiece {
  readonly job: number;
  /** The records in it, and those that this node has in all. */
  readonly records: number;
  readonly recordsInAll: number;
  /** None: that was all. */
  readonly bytes: Uint8Array;
}

/** How many sessions of an imported file have had each outcome. Each counts once. */
export interface ImportOutcomes {
  /** It was missing, or the file had later changes. */
  restored: number;
  unchanged: number;
  /** These three stay ended. */
  destroyed: number;
  flushed: number;
  expired: number;
  /** It was alive, and the file has its logout. */
  endedByFile: number;
}

/** What has become of an imported file so far. */
export interface StateReport extends Readonly<ImportOutcomes> {
  readonly job: number;
  readonly records: number;
  /** How many records were left out or evicted for lack of room. */
  readonly withoutRoom: number;
  readonly damagedBytes: number;
  /** Whether the file was written to its end, and all of it was read. */
  readonly isWhole: boolean;
  /** Who may still lack the sessions. Only the end of the file has these two, from 0.12.0 on. */
  readonly lacking?: readonly string[];
  readonly leavesLeft?: number;
}

/** The keys that a node holds, by their fingerprints of eight hex digits. */
export interface KeyNames {
  /** The key that seals. */
  readonly uses: string;
  /** The other keys, which only open. */
  readonly opens: readonly string[];
}
