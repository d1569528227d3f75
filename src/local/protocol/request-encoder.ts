import type { Ack, Lifetime, ListQuery, PatchTerms, Update } from "../../core/commands/commands.ts";
import type { Stamp } from "../../session/stamp.ts";
import { type EndReason, endReasons, needsByNumber, Option, Verb } from "./messages.ts";
import type { MsgpackWriter } from "./msgpack-writer.ts";
import type { CallRequest, Load, Replaces } from "./requests.ts";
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

/** Undefined and null are sent as nil. */
export type Single = string | number | boolean | Uint8Array | null | undefined;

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
  request: {
    readonly id: string;
    readonly atLeast: Stamp | undefined;
    readonly load?: Load | undefined;
  },
): void {
  const { id, atLeast, load } = request;
  const count = (load ? 2 : 1) + (atLeast ? 2 : 0);
  const body = begin(writer, requestId, load ? Verb.load : Verb.get, count);
  writer.text(id);
  if (load !== undefined) writer.boolean(load.renews);
  if (atLeast !== undefined) {
    writer.number(atLeast.time);
    writer.number(atLeast.tag);
  }
  writer.endFrame(body);
}

export function encodeDestroy(
  writer: MsgpackWriter,
  requestId: number,
  request: WriteExtras & { readonly id: string; readonly reason?: EndReason | undefined },
): void {
  const { id, reason } = request;
  const body = beginWrite(
    writer,
    requestId,
    reason ? Verb.end : Verb.destroy,
    reason ? 2 : 1,
    request,
  );
  writer.text(id);
  if (reason !== undefined) writer.number(endReasons.indexOf(reason));
  endWrite(writer, body, request);
}

export function encodeRotate(
  writer: MsgpackWriter,
  requestId: number,
  request: WriteExtras & { readonly id: string; readonly newId: string },
): void {
  const body = beginWrite(writer, requestId, Verb.rotate, 2, request);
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
    readonly replaces?: Replaces | undefined;
  },
): void {
  const { verb, replaces } = request;
  const body = beginWrite(
    writer,
    requestId,
    replaces ? Verb.replace : verb,
    replaces ? 5 : 4,
    request,
  );
  writer.text(request.id);
  writeAttributes(writer, request.attributes);
  writeSingle(writer, request.lifetime.idleMs);
  writeSingle(writer, request.lifetime.absoluteMs);
  if (replaces !== undefined) writeReplaces(writer, replaces);
  endWrite(writer, body, request);
}

function writeReplaces(writer: MsgpackWriter, replaces: Replaces): void {
  writer.arrayHeader(8);
  writer.text(replaces.oldId);
  writer.number(replaces.loadedTime);
  writer.number(needsByNumber.indexOf(replaces.needs));
  writeSingle(writer, replaces.ifMark);
  writer.number(replaces.ifStamp?.time ?? 0);
  writer.number(replaces.ifStamp?.tag ?? 0);
  writeSingle(writer, replaces.alias?.id);
  writer.number(replaces.alias?.idleMs ?? 0);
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
  const body = beginWrite(writer, requestId, Verb.patch, 3, request);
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
  const body = beginWrite(writer, requestId, Verb.touch, 2, request);
  writer.text(request.id);
  writeSingle(writer, request.idleMs);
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
  const owners = owner === undefined ? [] : [owner];
  encodeFlat(writer, requestId, verb, prefix, limit, cursor, ...owners);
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
  const body = beginWrite(writer, requestId, Verb.destroyAll, 2, extras);
  writer.text(request.owner);
  writeSingle(writer, request.except);
  endWrite(writer, body, extras);
}

export function encodeCall(
  writer: MsgpackWriter,
  requestId: number,
  { name, json }: Pick<CallRequest, "name" | "json">,
): void {
  encodeFlat(writer, requestId, Verb.call, name, json);
}

/** Encodes a request whose arguments are single values. PROTOCOL.md lists them for each verb. */
export function encodeFlat(
  writer: MsgpackWriter,
  requestId: number,
  verb: number,
  ...values: readonly Single[]
): void {
  const body = begin(writer, requestId, verb, values.length);
  for (const value of values) writeSingle(writer, value);
  writer.endFrame(body);
}

function beginWrite(
  writer: MsgpackWriter,
  requestId: number,
  verb: number,
  count: number,
  extras: WriteExtras,
): number {
  return begin(writer, requestId, verb, optionCount(extras) === 0 ? count : count + 1);
}

function endWrite(writer: MsgpackWriter, body: number, extras: WriteExtras): void {
  const count = optionCount(extras);
  if (count > 0) {
    const { ack, atomic, ifStamp, owner, update, touch } = extras;
    writer.mapHeader(count);
    if (ack?.peers === "all") writeOption(writer, Option.ackAll, ack.timeoutMs);
    else if (ack !== undefined) writePair(writer, Option.ack, ack.peers, ack.timeoutMs);
    if (ifStamp !== undefined) writePair(writer, Option.ifStamp, ifStamp.time, ifStamp.tag);
    if (owner !== undefined) writeOption(writer, Option.owner, owner);
    if (atomic) writeOption(writer, Option.atomic, true);
    if (touch === false) writeOption(writer, Option.touch, false);
    if (update !== undefined) writeOption(writer, Option.update, update.ifMark);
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

function writeOption(writer: MsgpackWriter, option: number, value: Single): void {
  writer.number(option);
  writeSingle(writer, value);
}

function writeSingle(writer: MsgpackWriter, value: Single): void {
  if (typeof value === "number") writer.number(value);
  else if (typeof value === "string") writer.text(value);
  else if (typeof value === "boolean") writer.boolean(value);
  else if (value === undefined || value === null) writer.nil();
  else writer.bytes(value);
}
