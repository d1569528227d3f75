import type { NamedValue } from "../../core/commands/commands.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "./limits.ts";
import { type RefusalReason, Verb } from "./messages.ts";
import type { MsgpackReader } from "./msgpack-reader.ts";
import {
  areVersions,
  bad,
  isDuration,
  isName,
  isOwner,
  isRequestId,
  isStamp,
  isWithin,
} from "./request-rules.ts";
import type { BadRequest, FeedRequest, LockRequest, Request, WriteRequest } from "./requests.ts";
import { decodeSeparateCall } from "./separate-calls.ts";
import { isWrite, withAckAll, withOptions } from "./write-options.ts";

/**
 * Decodes a client's bytes. It never throws: if anything is wrong with them it returns a
 * `BadRequest`.
 */
export function decodeRequest(reader: MsgpackReader): Request | BadRequest {
  const count = reader.arrayHeader();
  const requestId = reader.number();
  if (reader.failed || count < 2 || !isRequestId(requestId)) return bad(0, "malformedFrame");
  const verb = reader.number();
  const request = decodeArguments(reader, requestId, verb, count - 2);
  // A malformed frame is reported first: if it was misread, a message about an argument would
  // mislead.
  return reader.finished ? request : bad(requestId, "malformedFrame");
}

function decodeArguments(
  reader: MsgpackReader,
  requestId: number,
  verb: number,
  count: number,
): Request | BadRequest {
  switch (verb) {
    case Verb.hello:
      if (count !== 1 && count !== 2) break;
      return decodeHello(reader, requestId, count === 2);
    case Verb.get:
      if (count !== 1 && count !== 3) break;
      return decodeGet(reader, requestId, count === 3);
    case Verb.destroy:
      if (!isWrite(count, 1)) break;
      return withOptions(reader, count > 1, decodeDestroy(reader, requestId));
    case Verb.create:
    case Verb.set:
      if (!isWrite(count, 4)) break;
      return withOptions(reader, count > 4, decodeStore(reader, requestId, verb));
    case Verb.patch:
      if (!isWrite(count, 3)) break;
      return withOptions(reader, count > 3, decodePatch(reader, requestId));
    case Verb.touch:
      if (!isWrite(count, 2)) break;
      return withOptions(reader, count > 2, decodeTouch(reader, requestId));
    case Verb.touchLate:
      return decodeTouchLate(reader, requestId, count);
    case Verb.rotate:
      if (!isWrite(count, 2)) break;
      return withOptions(reader, count > 2, decodeRotate(reader, requestId));
    case Verb.list:
    case Verb.listWithOwners:
    case Verb.listWithKinds:
      if (count !== 3 && count !== 4) break;
      return decodeList(reader, requestId, count === 4, verb);
    case Verb.destroyAll:
      if (!isWrite(count, 2)) break;
      return decodeDestroyAll(reader, requestId, count > 2);
    case Verb.call:
      if (count !== 2) break;
      return { requestId, verb, name: reader.text(), json: reader.text() };
    case Verb.exportState:
      if (count !== 1) break;
      return { requestId, verb, job: reader.number() };
    case Verb.importState:
      if (count !== 3) break;
      return decodeImport(reader, requestId);
    case Verb.watch:
    case Verb.unwatch:
    case Verb.track:
      if (count !== 1) break;
      return decodeFeed(reader, requestId, verb);
    case Verb.count:
    case Verb.countNative:
    case Verb.countUnprefixed:
    case Verb.stats:
    case Verb.ping:
    case Verb.reloadKeys:
    case Verb.operator:
      if (count !== 0) break;
      return { requestId, verb };
    default:
      return decodeAtomic(reader, requestId, verb, count);
  }
  return bad(requestId, "malformedFrame", reader);
}

function decodeAtomic(
  reader: MsgpackReader,
  requestId: number,
  verb: number,
  count: number,
): Request | BadRequest {
  switch (verb) {
    case Verb.increment:
      if (count !== 5) break;
      return decodeIncrement(reader, requestId);
    case Verb.take:
      if (count !== 1) break;
      return decodeTake(reader, requestId);
    case Verb.lock:
    case Verb.extendLock:
      if (count !== 3) break;
      return decodeLock(reader, requestId, verb);
    default:
      // The end of the frame is known, even if the verb is of a later release.
      return (
        decodeSeparateCall(reader, requestId, verb, count) ?? bad(requestId, "verbUnknown", reader)
      );
  }
  return bad(requestId, "malformedFrame", reader);
}

function decodeIncrement(reader: MsgpackReader, requestId: number): Request | BadRequest {
  const id = reader.text();
  if (!isName(reader)) return bad(requestId, "idInvalid", reader);
  const name = reader.name();
  if (!isName(reader)) return bad(requestId, "nameInvalid", reader);
  const by = reader.number();
  if (!Number.isSafeInteger(by)) return bad(requestId, "counterInvalid", reader);
  const idleMs = readOptional(reader);
  const absoluteMs = readOptional(reader);
  if (!isDuration(idleMs) || !isDuration(absoluteMs)) return bad(requestId, "numberInvalid");
  return { requestId, verb: Verb.increment, id, name, by, lifetime: { idleMs, absoluteMs } };
}

function decodeTake(reader: MsgpackReader, requestId: number): Request | BadRequest {
  const id = reader.text();
  return isName(reader) ? { requestId, verb: Verb.take, id } : bad(requestId, "idInvalid");
}

function decodeLock(
  reader: MsgpackReader,
  requestId: number,
  verb: LockRequest["verb"],
): Request | BadRequest {
  const id = reader.text();
  if (!isName(reader)) return bad(requestId, "idInvalid", reader);
  const holder = reader.value();
  const ttlMs = reader.number();
  const isValid =
    isWithin(holder.length, protocolLimits.ownerBytesMax) &&
    isDuration(ttlMs) &&
    (ttlMs > 0 || verb === Verb.extendLock);
  return isValid ? { requestId, verb, id, holder, ttlMs } : bad(requestId, "lockInvalid");
}

function decodeHello(
  reader: MsgpackReader,
  requestId: number,
  isRange: boolean,
): Request | BadRequest {
  const lowest = reader.number();
  const highest = isRange ? reader.number() : lowest;
  const versions = { lowest, highest };
  if (!areVersions(versions)) return bad(requestId, "malformedFrame", reader);
  return { requestId, verb: Verb.hello, versions };
}

function decodeGet(
  reader: MsgpackReader,
  requestId: number,
  hasStamp: boolean,
): Request | BadRequest {
  const id = reader.text();
  if (!isName(reader)) return bad(requestId, "idInvalid", reader);
  if (!hasStamp) return { requestId, verb: Verb.get, id, atLeast: undefined };
  const atLeast = { time: reader.number(), tag: reader.number() };
  if (!isStamp(atLeast)) return bad(requestId, "stampInvalid");
  return { requestId, verb: Verb.get, id, atLeast };
}

function decodeDestroy(reader: MsgpackReader, requestId: number): WriteRequest | BadRequest {
  const id = reader.text();
  if (!isName(reader)) return bad(requestId, "idInvalid", reader);
  return { requestId, verb: Verb.destroy, id, ack: undefined };
}

function decodeRotate(reader: MsgpackReader, requestId: number): WriteRequest | BadRequest {
  const id = reader.text();
  if (!isName(reader)) return bad(requestId, "idInvalid", reader);
  const newId = reader.text();
  if (!isName(reader)) return bad(requestId, "idInvalid", reader);
  return { requestId, verb: Verb.rotate, id, newId, ack: undefined };
}

function decodeStore(
  reader: MsgpackReader,
  requestId: number,
  verb: typeof Verb.create | typeof Verb.set,
): WriteRequest | BadRequest {
  const id = reader.text();
  if (!isName(reader)) return bad(requestId, "idInvalid", reader);
  const attributes = decodeAttributes(reader);
  if (typeof attributes === "string") return bad(requestId, attributes, reader);
  const idleMs = readOptional(reader);
  const absoluteMs = readOptional(reader);
  const areDurations = isDuration(idleMs) && isDuration(absoluteMs);
  if (!areDurations) return bad(requestId, "numberInvalid", reader);
  return { requestId, verb, id, attributes, lifetime: { idleMs, absoluteMs }, ack: undefined };
}

function decodePatch(reader: MsgpackReader, requestId: number): WriteRequest | BadRequest {
  const id = reader.text();
  if (!isName(reader)) return bad(requestId, "idInvalid", reader);
  const set = decodeAttributes(reader);
  if (typeof set === "string") return bad(requestId, set, reader);
  const count = reader.arrayHeader();
  if (count > protocolLimits.attributesPerSessionMax)
    return bad(requestId, "attributesTooMany", reader);
  const unset: string[] = [];
  for (let index = 0; index < count && !reader.failed; index++) {
    unset.push(reader.text());
    if (!isName(reader)) return bad(requestId, "nameInvalid", reader);
  }
  if (set.length + unset.length > 1) {
    const names = [...set.map((attribute) => attribute.name), ...unset];
    if (hasRepetition(names)) return bad(requestId, "nameRepeated", reader);
  }
  return { requestId, verb: Verb.patch, id, set, unset, ack: undefined, ifStamp: undefined };
}

function decodeTouch(reader: MsgpackReader, requestId: number): WriteRequest | BadRequest {
  const id = reader.text();
  if (!isName(reader)) return bad(requestId, "idInvalid", reader);
  const idleMs = readOptional(reader);
  if (!isDuration(idleMs)) return bad(requestId, "numberInvalid", reader);
  return { requestId, verb: Verb.touch, id, idleMs, ack: undefined };
}

function decodeTouchLate(
  reader: MsgpackReader,
  requestId: number,
  count: number,
): Request | BadRequest {
  if (count !== 2) return bad(requestId, "malformedFrame", reader);
  const id = reader.text();
  if (!isName(reader)) return bad(requestId, "idInvalid", reader);
  const agoMs = reader.number();
  if (!isDuration(agoMs)) return bad(requestId, "numberInvalid", reader);
  return { requestId, verb: Verb.touch, id, idleMs: undefined, agoMs, ack: undefined };
}

function decodeList(
  reader: MsgpackReader,
  requestId: number,
  hasOwner: boolean,
  verb: Verb,
): Request | BadRequest {
  const prefix = reader.text();
  const prefixFits = reader.textBytes <= protocolLimits.sessionIdBytesMax;
  const limit = reader.number();
  const limitFits = Number.isInteger(limit) && limit >= 1 && limit <= limits.listPageMax;
  const cursor = reader.text();
  const cursorFits = reader.textBytes <= limits.localCursorBytesMax;
  if (!prefixFits || !limitFits || !cursorFits) return bad(requestId, "listInvalid", reader);
  const owner = hasOwner ? reader.textAsBytes() : undefined;
  if (hasOwner && !isOwner(reader)) return bad(requestId, "ownerInvalid", reader);
  const query = {
    prefix,
    owner,
    limit,
    cursor,
    ...(verb === Verb.listWithOwners && { withOwners: true }),
    ...(verb === Verb.listWithKinds && { withKinds: true }),
  };
  return { requestId, verb: Verb.list, query };
}

function decodeDestroyAll(
  reader: MsgpackReader,
  requestId: number,
  hasOptions: boolean,
): Request | BadRequest {
  const owner = reader.textAsBytes();
  if (!isOwner(reader)) return bad(requestId, "ownerInvalid", reader);
  const except = reader.nil() ? undefined : reader.text();
  if (except !== undefined && !isName(reader)) return bad(requestId, "idInvalid", reader);
  const request = { requestId, verb: Verb.destroyAll, owner, except };
  return hasOptions ? withAckAll(reader, request) : request;
}

function decodeImport(reader: MsgpackReader, requestId: number): Request {
  const [job, evenOld, bytes] = [reader.number(), reader.boolean(), reader.value()];
  return { requestId, verb: Verb.importState, job, evenOld, bytes };
}

function decodeFeed(
  reader: MsgpackReader,
  requestId: number,
  verb: FeedRequest["verb"],
): Request | BadRequest {
  if (verb === Verb.watch) {
    const prefix = reader.text();
    const isShort = reader.textBytes <= protocolLimits.sessionIdBytesMax;
    return isShort ? { requestId, verb, prefix } : bad(requestId, "watchInvalid", reader);
  }
  const number = reader.number();
  if (verb === Verb.unwatch) return { requestId, verb, watch: number };
  if (number !== 0 && !isWithin(number, limits.trackedPerClientMax)) {
    return bad(requestId, "trackInvalid", reader);
  }
  return { requestId, verb, countMax: number };
}

function decodeAttributes(reader: MsgpackReader): NamedValue[] | RefusalReason {
  const count = reader.mapHeader();
  if (count > protocolLimits.attributesPerSessionMax) return "attributesTooMany";
  const attributes: NamedValue[] = [];
  for (let index = 0; index < count && !reader.failed; index++) {
    const name = reader.name();
    if (!isName(reader)) return "nameInvalid";
    attributes.push({ name, value: reader.value() });
  }
  // This is a hot path, and most requests have one attribute.
  if (attributes.length < 2) return attributes;
  return hasRepetition(attributes.map((attribute) => attribute.name)) ? "nameRepeated" : attributes;
}

function hasRepetition(names: readonly string[]): boolean {
  return new Set(names).size !== names.length;
}

function readOptional(reader: MsgpackReader): number | undefined {
  return reader.nil() ? undefined : reader.number();
}
