import type { Ack, Lifetime, ListQuery, PatchTerms, Update } from "../../core/commands/commands.ts";
import type { Stamp } from "../../session/stamp.ts";
import { Option, Verb } from "./messages.ts";
import type { MsgpackWriter } from "./msgpack-writer.ts";
import type {
  CallRequest,
  ImportRequest,
  IncrementRequest,
  LockRequest,
  PlainVerb,
} from "./requests.ts";
import { clientVersions, type Versions } from "./versions.ts";

/** An attribute as a client sends it. Only clients interpret its bytes. */
export interface PackedAttribute {
  readonly name: string;
  readonly bytes: Uint8Array;
}

/** The options of a write, as clients give them; null: the session is to have no owner. */
export interface WriteExtras extends PatchTerms {
  readonly ack?: Ack | undefined;
  readonly atomic?: true | undefined;
  readonly owner?: string | null | undefined;
  readonly update?: Update | undefined;
}

export function encodeHello(
  writer: MsgpackWriter,
  requestId: number,
  versions: Versions = clientVersions,
): void {
  encodeFlat(writer, requestId, Verb.hello, versions.lowest, versions.highest);
}

export function encodeGet(
  writer: MsgpackWriter,
  requestId: number,
  request: { readonly id: string; readonly atLeast: Stamp | undefined },
): void {
  const { id, atLeast } = request;
  const body = begin(writer, requestId, Verb.get, atLeast === undefined ? 1 : 3);
  writer.text(id);
  if (atLeast !== undefined) {
    writer.number(atLeast.time);
    writer.number(atLeast.tag);
  }
  writer.endFrame(body);
}

export function encodeDestroy(
  writer: MsgpackWriter,
  requestId: number,
  request: WriteExtras & { readonly id: string },
): void {
  const body = beginWrite(writer, requestId, { verb: Verb.destroy, count: 1 }, request);
  writer.text(request.id);
  endWrite(writer, body, request);
}

export function encodeRotate(
  writer: MsgpackWriter,
  requestId: number,
  request: WriteExtras & { readonly id: string; readonly newId: string },
): void {
  const body = beginWrite(writer, requestId, { verb: Verb.rotate, count: 2 }, request);
  writer.text(request.id);
  writer.text(request.newId);
  endWrite(writer, body, request);
}

export function encodeStore(
  writer: MsgpackWriter,
  requestId: number,
  request: WriteExtras & {
    readonly verb: typeof Verb.create | typeof Verb.set;
    readonly id: string;
    readonly attributes: readonly PackedAttribute[];
    readonly lifetime: Lifetime;
  },
): void {
  const body = beginWrite(writer, requestId, { verb: request.verb, count: 4 }, request);
  writer.text(request.id);
  writeAttributes(writer, request.attributes);
  writeOptional(writer, request.lifetime.idleMs);
  writeOptional(writer, request.lifetime.absoluteMs);
  endWrite(writer, body, request);
}

export function encodePatch(
  writer: MsgpackWriter,
  requestId: number,
  request: WriteExtras & {
    readonly id: string;
    readonly set: readonly PackedAttribute[];
    readonly unset: readonly string[];
  },
): void {
  const body = beginWrite(writer, requestId, { verb: Verb.patch, count: 3 }, request);
  writer.text(request.id);
  writeAttributes(writer, request.set);
  writer.arrayHeader(request.unset.length);
  for (const name of request.unset) writer.text(name);
  endWrite(writer, body, request);
}

export function encodeTouch(
  writer: MsgpackWriter,
  requestId: number,
  request: WriteExtras & { readonly id: string; readonly idleMs: number | undefined },
): void {
  const body = beginWrite(writer, requestId, { verb: Verb.touch, count: 2 }, request);
  writer.text(request.id);
  writeOptional(writer, request.idleMs);
  endWrite(writer, body, request);
}

export function encodeList(
  writer: MsgpackWriter,
  requestId: number,
  query: Omit<ListQuery, "owner"> & { readonly owner: string | undefined },
): void {
  const { prefix, limit, cursor, owner } = query;
  let verb: Verb = query.withKinds ? Verb.listWithKinds : Verb.list;
  if (query.withOwners) verb = Verb.listWithOwners;
  if (query.ofLogins) verb = Verb.listLogins;
  encodeFlat(
    writer,
    requestId,
    verb,
    prefix,
    limit,
    cursor,
    ...(owner === undefined ? [] : [owner]),
  );
}

export function encodeDestroyAll(
  writer: MsgpackWriter,
  requestId: number,
  request: Pick<WriteExtras, "ack"> & {
    readonly owner: string;
    readonly except: string | undefined;
  },
): void {
  const extras = { ack: request.ack };
  const body = beginWrite(writer, requestId, { verb: Verb.destroyAll, count: 2 }, extras);
  writer.text(request.owner);
  if (request.except === undefined) writer.nil();
  else writer.text(request.except);
  endWrite(writer, body, extras);
}

export function encodeIncrement(
  writer: MsgpackWriter,
  requestId: number,
  { id, name, by, lifetime }: Omit<IncrementRequest, "requestId" | "verb">,
): void {
  encodeFlat(writer, requestId, Verb.increment, id, name, by, lifetime.idleMs, lifetime.absoluteMs);
}

export function encodeTake(writer: MsgpackWriter, requestId: number, id: string): void {
  encodeFlat(writer, requestId, Verb.take, id);
}

export function encodeLock(
  writer: MsgpackWriter,
  requestId: number,
  { verb, id, holder, ttlMs }: Omit<LockRequest, "requestId">,
): void {
  encodeFlat(writer, requestId, verb, id, Buffer.from(holder, "latin1"), ttlMs);
}

export function encodeCall(
  writer: MsgpackWriter,
  requestId: number,
  { name, json }: Pick<CallRequest, "name" | "json">,
): void {
  encodeFlat(writer, requestId, Verb.call, name, json);
}

/** Asks for the next piece of a file with all sessions; 0: the first. */
export function encodeExport(writer: MsgpackWriter, requestId: number, job: number): void {
  encodeFlat(writer, requestId, Verb.exportState, job);
}

/** Gives the next piece of such a file; no bytes: that was all. */
export function encodeImport(
  writer: MsgpackWriter,
  requestId: number,
  { job, evenOld, bytes }: Pick<ImportRequest, "job" | "evenOld"> & { readonly bytes: Uint8Array },
): void {
  encodeFlat(writer, requestId, Verb.importState, job, evenOld, bytes);
}

export function encodeWatch(writer: MsgpackWriter, requestId: number, prefix: string): void {
  encodeFlat(writer, requestId, Verb.watch, prefix);
}

export function encodeUnwatch(writer: MsgpackWriter, requestId: number, watch: number): void {
  encodeFlat(writer, requestId, Verb.unwatch, watch);
}

/** Asks to be told of changes of up to `count` sessions that this connection reads. */
export function encodeTrack(writer: MsgpackWriter, requestId: number, countMax: number): void {
  encodeFlat(writer, requestId, Verb.track, countMax);
}

/** Encodes a request of a verb without arguments. */
export function encodePlain(writer: MsgpackWriter, requestId: number, verb: PlainVerb): void {
  encodeFlat(writer, requestId, verb);
}

/** Encodes a request whose arguments are single values. Undefined is nil. */
export function encodeFlat(
  writer: MsgpackWriter,
  requestId: number,
  verb: number,
  ...values: readonly (string | number | boolean | Uint8Array | undefined)[]
): void {
  const body = begin(writer, requestId, verb, values.length);
  for (const value of values) {
    if (typeof value === "string") writer.text(value);
    else if (typeof value === "boolean") writer.boolean(value);
    else if (typeof value === "object") writer.bytes(value);
    else writeOptional(writer, value);
  }
  writer.endFrame(body);
}

function beginWrite(
  writer: MsgpackWriter,
  requestId: number,
  { verb, count }: { readonly verb: number; readonly count: number },
  extras: WriteExtras,
): number {
  return begin(writer, requestId, verb, optionCount(extras) === 0 ? count : count + 1);
}

function endWrite(writer: MsgpackWriter, body: number, extras: WriteExtras): void {
  const count = optionCount(extras);
  if (count > 0) {
    const { ack, atomic, ifStamp, owner, update, touch } = extras;
    writer.mapHeader(count);
    if (ack?.peers === "all") {
      writer.number(Option.ackAll);
      writer.number(ack.timeoutMs);
    } else if (ack !== undefined) writePair(writer, Option.ack, ack.peers, ack.timeoutMs);
    if (ifStamp !== undefined) writePair(writer, Option.ifStamp, ifStamp.time, ifStamp.tag);
    if (owner !== undefined) {
      writer.number(Option.owner);
      if (owner === null) writer.nil();
      else writer.text(owner);
    }
    if (atomic) {
      writer.number(Option.atomic);
      writer.boolean(true);
    }
    if (touch === false) {
      writer.number(Option.touch);
      writer.boolean(false);
    }
    if (update !== undefined) {
      writer.number(Option.update);
      if (update.ifMark === undefined) writer.nil();
      else writer.text(update.ifMark);
    }
  }
  writer.endFrame(body);
}

function optionCount({ ack, atomic, ifStamp, owner, update, touch }: WriteExtras): number {
  const conditions =
    Number(atomic === true) + Number(ifStamp !== undefined) + Number(update !== undefined);
  return (
    conditions + Number(ack !== undefined) + Number(owner !== undefined) + Number(touch === false)
  );
}

function writePair(writer: MsgpackWriter, option: number, first: number, second: number): void {
  writer.number(option);
  writer.arrayHeader(2);
  writer.number(first);
  writer.number(second);
}

function begin(writer: MsgpackWriter, requestId: number, verb: number, count: number): number {
  const body = writer.beginFrame();
  writer.arrayHeader(2 + count);
  writer.number(requestId);
  writer.number(verb);
  return body;
}

function writeAttributes(writer: MsgpackWriter, attributes: readonly PackedAttribute[]): void {
  writer.mapHeader(attributes.length);
  for (const attribute of attributes) {
    writer.text(attribute.name);
    writer.bytes(attribute.bytes);
  }
}

function writeOptional(writer: MsgpackWriter, value: number | undefined): void {
  if (value === undefined) writer.nil();
  else writer.number(value);
}
