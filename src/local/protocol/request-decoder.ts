import { notePrefix } from "../../base/stored-names.ts";
import type { Lifetime, NamedValue } from "../../core/commands/commands.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "./limits.ts";
import { endReasons, needsByNumber, type RefusalReason, requestIdMax, Verb } from "./messages.ts";
import type { MsgpackReader } from "./msgpack-reader.ts";
import {
  areVersions,
  atEnd,
  isDuration,
  isName,
  isOwner,
  isStamp,
  isWithin,
} from "./request-rules.ts";
import {
  type BadRequest,
  type PlainVerb,
  plainVerbs,
  type Replaces,
  type Request,
} from "./requests.ts";
import { withAckAll, withOptions } from "./write-options.ts";

type Decoded = Request | RefusalReason;

/** Decodes a client's bytes. It never throws: if anything is wrong with them it returns a `BadRequest`. */
export function decodeRequest(reader: MsgpackReader): Request | BadRequest {
  const count = reader.arrayHeader();
  const requestId = reader.number();
  if (reader.failed || count < 2 || !isWithin(requestId, requestIdMax))
    return { requestId: 0, verb: 0, reason: "malformedFrame" };
  const verb = reader.number();
  const decoded = decodeArguments(reader, requestId, verb, count - 2);
  if (typeof decoded !== "string" && reader.finished) return decoded;
  // A malformed frame is reported first: if it was misread, a message about an argument would
  // mislead. Behind a refused argument the rest stays unread, since the frame's end is known.
  const isMisread = reader.failed || typeof decoded !== "string";
  return { requestId, verb: 0, reason: isMisread ? "malformedFrame" : decoded };
}

/** The numbers of arguments that each verb takes. The larger one of a write includes its options. */
const argumentCounts: { readonly [verb: number]: readonly number[] } = {
  [Verb.hello]: [1, 2],
  [Verb.get]: [1, 3],
  [Verb.create]: [4, 5],
  [Verb.set]: [4, 5],
  [Verb.patch]: [3, 4],
  [Verb.touch]: [2, 3],
  [Verb.destroy]: [1, 2],
  [Verb.list]: [3, 4],
  [Verb.rotate]: [2, 3],
  [Verb.destroyAll]: [2, 3],
  [Verb.watch]: [1],
  [Verb.unwatch]: [1],
  [Verb.track]: [1],
  [Verb.exportState]: [1],
  [Verb.importState]: [3],
  [Verb.increment]: [5],
  [Verb.take]: [1],
  [Verb.lock]: [3],
  [Verb.extendLock]: [3],
  [Verb.listWithOwners]: [3, 4],
  [Verb.listWithKinds]: [3, 4],
  [Verb.call]: [2],
  [Verb.listLogins]: [4],
  [Verb.load]: [2, 4],
  [Verb.replace]: [5, 6],
  [Verb.end]: [2, 3],
};

function decodeArguments(
  reader: MsgpackReader,
  requestId: number,
  verb: number,
  count: number,
): Decoded {
  const counts = argumentCounts[verb];
  if (counts === undefined) {
    if (isPlainVerb(verb)) return count === 0 ? { requestId, verb } : "malformedFrame";
    return "verbUnknown";
  }
  const hasMore = count !== counts[0];
  if (hasMore && count !== counts[1]) return "malformedFrame";
  switch (verb) {
    case Verb.hello: {
      const lowest = reader.number();
      const versions = { lowest, highest: hasMore ? reader.number() : lowest };
      return areVersions(versions) ? { requestId, verb, versions } : "malformedFrame";
    }
    case Verb.list:
    case Verb.listWithOwners:
    case Verb.listWithKinds:
    case Verb.listLogins:
      return decodeList(reader, requestId, count === 4, verb);
    case Verb.destroyAll:
      return decodeDestroyAll(reader, requestId, hasMore);
    case Verb.call:
      return { requestId, verb, name: reader.text(), json: reader.text() };
    case Verb.exportState:
      return { requestId, verb, job: reader.number() };
    case Verb.importState:
      return {
        requestId,
        verb,
        job: reader.number(),
        evenOld: reader.boolean(),
        bytes: reader.value(),
      };
    case Verb.watch: {
      const prefix = reader.text();
      return reader.textBytes <= protocolLimits.sessionIdBytesMax
        ? { requestId, verb, prefix }
        : "watchInvalid";
    }
    case Verb.unwatch:
      return { requestId, verb, watch: reader.number() };
    case Verb.track: {
      const countMax = reader.number();
      const isValid = countMax === 0 || isWithin(countMax, limits.trackedPerClientMax);
      return isValid ? { requestId, verb, countMax } : "trackInvalid";
    }
    default:
      return decodeAddressed(reader, requestId, verb, hasMore);
  }
}

function isPlainVerb(verb: number): verb is PlainVerb {
  return plainVerbs.some((each) => each === verb);
}

/** Decodes the requests about one session, whose id comes first. */
function decodeAddressed(
  reader: MsgpackReader,
  requestId: number,
  verb: number,
  hasMore: boolean,
): Decoded {
  const id = reader.text();
  if (!isName(reader)) return verb === Verb.take ? atEnd(reader, "idInvalid") : "idInvalid";
  switch (verb) {
    case Verb.get:
    case Verb.load: {
      const load = verb === Verb.load ? { renews: reader.boolean() } : undefined;
      const atLeast = hasMore ? { time: reader.number(), tag: reader.number() } : undefined;
      if (atLeast && !isStamp(atLeast)) return atEnd(reader, "stampInvalid");
      if (load === undefined) return { requestId, verb: Verb.get, id, atLeast };
      return { requestId, verb: Verb.get, id, atLeast, load };
    }
    case Verb.replace:
      return decodeReplace(reader, requestId, id, hasMore);
    case Verb.end: {
      const reason = endReasons[reader.number()];
      if (reason === undefined) return "malformedFrame";
      const end = { requestId, verb: Verb.destroy, id, reason, ack: undefined };
      return withOptions(reader, hasMore, end);
    }
    case Verb.create:
    case Verb.set: {
      const attributes = decodeAttributes(reader);
      if (typeof attributes === "string") return attributes;
      const lifetime = readLifetime(reader);
      if (lifetime === undefined) return "numberInvalid";
      return withOptions(reader, hasMore, {
        requestId,
        verb,
        id,
        attributes,
        lifetime,
        ack: undefined,
      });
    }
    case Verb.patch:
      return decodePatch(reader, requestId, id, hasMore);
    case Verb.touch: {
      const idleMs = readOptional(reader);
      if (!isDuration(idleMs)) return "numberInvalid";
      return withOptions(reader, hasMore, { requestId, verb, id, idleMs, ack: undefined });
    }
    case Verb.destroy:
      return withOptions(reader, hasMore, { requestId, verb, id, ack: undefined });
    case Verb.rotate: {
      const newId = reader.text();
      if (!isName(reader)) return "idInvalid";
      return withOptions(reader, hasMore, { requestId, verb, id, newId, ack: undefined });
    }
    case Verb.increment:
      return decodeIncrement(reader, requestId, id);
    case Verb.take:
      return { requestId, verb, id };
    case Verb.lock:
    case Verb.extendLock: {
      const [holder, ttlMs] = [reader.value(), reader.number()];
      const isTtl = isDuration(ttlMs) && (ttlMs > 0 || verb === Verb.extendLock);
      const isValid = isTtl && isWithin(holder.length, protocolLimits.ownerBytesMax);
      return isValid ? { requestId, verb, id, holder, ttlMs } : atEnd(reader, "lockInvalid");
    }
    default:
      return "verbUnknown";
  }
}

function decodeReplace(
  reader: MsgpackReader,
  requestId: number,
  id: string,
  hasOptions: boolean,
): Decoded {
  const attributes = decodeAttributes(reader);
  if (typeof attributes === "string") return attributes;
  const lifetime = readLifetime(reader);
  if (lifetime === undefined) return "numberInvalid";
  const replaces = decodeReplaces(reader);
  if (typeof replaces === "string") return replaces;
  const verb = Verb.create;
  const create = { requestId, verb, id, attributes, lifetime, replaces, ack: undefined };
  return withOptions(reader, hasOptions, create);
}

function decodeReplaces(reader: MsgpackReader): Replaces | RefusalReason {
  if (reader.arrayHeader() !== 8) return "malformedFrame";
  const oldId = reader.text();
  if (!isName(reader)) return "idInvalid";
  const loadedTime = reader.number();
  if (loadedTime !== 0 && !isStamp({ time: loadedTime, tag: 0 })) return "stampInvalid";
  const needs = needsByNumber[reader.number()];
  if (needs === undefined) return "malformedFrame";
  const ifMark = reader.nil() ? undefined : reader.text();
  if (ifMark !== undefined && !isName(reader)) return "nameInvalid";
  const stamp = { time: reader.number(), tag: reader.number() };
  const ifStamp = stamp.time === 0 && stamp.tag === 0 ? undefined : stamp;
  if (ifStamp !== undefined && !isStamp(ifStamp)) return "stampInvalid";
  const aliasId = reader.nil() ? undefined : reader.text();
  if (aliasId !== undefined && !(isName(reader) && aliasId.startsWith(notePrefix)))
    return "idInvalid";
  const idleMs = reader.number();
  if (!isDuration(idleMs)) return "numberInvalid";
  const alias = aliasId === undefined ? undefined : { id: aliasId, idleMs };
  return { oldId, loadedTime, needs, ifMark, ifStamp, alias };
}

function decodeIncrement(reader: MsgpackReader, requestId: number, id: string): Decoded {
  const name = reader.name();
  if (!isName(reader)) return "nameInvalid";
  const by = reader.number();
  if (!Number.isSafeInteger(by)) return "counterInvalid";
  const lifetime = readLifetime(reader);
  return lifetime
    ? { requestId, verb: Verb.increment, id, name, by, lifetime }
    : atEnd(reader, "numberInvalid");
}

function decodePatch(
  reader: MsgpackReader,
  requestId: number,
  id: string,
  hasOptions: boolean,
): Decoded {
  const set = decodeAttributes(reader);
  if (typeof set === "string") return set;
  const count = reader.arrayHeader();
  if (count > protocolLimits.attributesPerSessionMax) return "attributesTooMany";
  const unset: string[] = [];
  for (let index = 0; index < count && !reader.failed; index++) {
    unset.push(reader.text());
    if (!isName(reader)) return "nameInvalid";
  }
  if (set.length + unset.length > 1) {
    const names = [...set.map((attribute) => attribute.name), ...unset];
    if (hasRepetition(names)) return "nameRepeated";
  }
  const patch = { requestId, verb: Verb.patch, id, set, unset, ack: undefined, ifStamp: undefined };
  return withOptions(reader, hasOptions, patch);
}

function decodeList(
  reader: MsgpackReader,
  requestId: number,
  hasOwner: boolean,
  verb: Verb,
): Decoded {
  const prefix = reader.text();
  const prefixFits = reader.textBytes <= protocolLimits.sessionIdBytesMax;
  const limit = reader.number();
  const limitFits = isWithin(limit, limits.listPageMax);
  const cursor = reader.text();
  const cursorFits = reader.textBytes <= limits.localCursorBytesMax;
  if (!prefixFits || !limitFits || !cursorFits) return "listInvalid";
  const owner = hasOwner ? reader.textAsBytes() : undefined;
  if (hasOwner && !isOwner(reader)) return "ownerInvalid";
  const query = {
    prefix,
    owner,
    limit,
    cursor,
    ...(verb === Verb.listWithOwners && { withOwners: true }),
    ...(verb === Verb.listWithKinds && { withKinds: true }),
    ...(verb === Verb.listLogins && { ofLogins: true }),
  };
  return { requestId, verb: Verb.list, query };
}

function decodeDestroyAll(reader: MsgpackReader, requestId: number, hasOptions: boolean): Decoded {
  const owner = reader.textAsBytes();
  if (!isOwner(reader)) return "ownerInvalid";
  const except = reader.nil() ? undefined : reader.text();
  if (except !== undefined && !isName(reader)) return "idInvalid";
  const request = { requestId, verb: Verb.destroyAll, owner, except };
  return hasOptions ? withAckAll(reader, request) : request;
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

/** Returns undefined if a duration is invalid. */
function readLifetime(reader: MsgpackReader): Lifetime | undefined {
  const idleMs = readOptional(reader);
  const absoluteMs = readOptional(reader);
  return isDuration(idleMs) && isDuration(absoluteMs) ? { idleMs, absoluteMs } : undefined;
}
