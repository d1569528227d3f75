import assert from "node:assert/strict";
import { Prng } from "../../src/base/prng.ts";
import { notePrefix, ownerName } from "../../src/base/stored-names.ts";
import type { NamedValue } from "../../src/core/commands/commands.ts";
import { FrameSplitter } from "../../src/local/protocol/framing.ts";
import { Verb } from "../../src/local/protocol/messages.ts";
import { MsgpackReader } from "../../src/local/protocol/msgpack-reader.ts";
import { MsgpackWriter } from "../../src/local/protocol/msgpack-writer.ts";
import { decodeRequest } from "../../src/local/protocol/request-decoder.ts";
import {
  encodeCall,
  encodeDestroy,
  encodeDestroyAll,
  encodeFlat,
  encodeGet,
  encodeHello,
  encodeList,
  encodePatch,
  encodeRotate,
  encodeStore,
  encodeTouch,
  type Single,
} from "../../src/local/protocol/request-encoder.ts";
import type { BadRequest, Replaces, Request } from "../../src/local/protocol/requests.ts";
import { limits } from "../support/limits.ts";
import { type FuzzTarget, sized } from "./target.ts";

type Write = (writer: MsgpackWriter) => void;

/** One frame after the other, each with its length. */
export function written(...writes: readonly Write[]): Buffer {
  const writer = new MsgpackWriter(64);
  for (const write of writes) write(writer);
  return Buffer.from(writer.written());
}

/** Bodies of the frames that are whole; undefined in place of one that is too large. */
export function plainFrames(stream: Uint8Array, bodyBytesMax: number): (Buffer | undefined)[] {
  const bytes = Buffer.from(stream);
  const bodies: (Buffer | undefined)[] = [];
  for (let at = 0; at + 4 <= bytes.length;) {
    const length = bytes.readUInt32BE(at);
    if (length > bodyBytesMax) return [...bodies, undefined];
    if (at + 4 + length > bytes.length) break;
    bodies.push(bytes.subarray(at + 4, at + 4 + length));
    at += 4 + length;
  }
  return bodies;
}

/** Cut at places that the first byte decides. */
export function* piecesOf(input: Buffer): Generator<Buffer> {
  const [cut = 0] = input;
  const prng = new Prng(cut);
  for (let at = 1; at < input.length;) {
    const end = cut === 0 ? input.length : at + 1 + prng.below(cut);
    yield input.subarray(at, end);
    at = end;
  }
}

export function frameOf(body: Uint8Array): Buffer {
  const head = Buffer.alloc(4);
  head.writeUInt32BE(body.length);
  return Buffer.concat([head, body]);
}

const splitterBytesMax = 512;

const splitter: FuzzTarget = {
  name: "splitter",
  about: "frames of the local socket, cut anywhere: the same bodies, whatever the cuts",
  bytesMax: 2_048,
  executions: 5_000,
  corpus: () =>
    [0, 1, 3, 200].map((cut) =>
      Buffer.concat([
        Buffer.from([cut]),
        ...[0, 1, 40, 512].map((size) => frameOf(Buffer.alloc(size, 7))),
      ]),
    ),
  run(input) {
    const frames = new FrameSplitter(splitterBytesMax);
    const bodies: (Buffer | undefined)[] = [];
    for (const piece of piecesOf(input)) {
      frames.feed(piece);
      while (frames.next())
        bodies.push(Buffer.from(frames.buffer.subarray(frames.start, frames.end)));
    }
    if (frames.oversize) bodies.push(undefined);
    assert.deepEqual(bodies, plainFrames(input.subarray(1), splitterBytesMax));
    return [sized("frames", bodies.length), `oversize ${frames.oversize}`];
  },
};

const attributes = [
  { name: "cart", bytes: Buffer.from("930102a161", "hex") },
  { name: "__proto__", bytes: Buffer.alloc(40, 1) },
];
const lifetime = { idleMs: 60_000, absoluteMs: undefined };
const ack = { peers: 1, timeoutMs: 100 };
const ackAll = { peers: "all", timeoutMs: 100 } as const;
const stamp = { time: 911_812_147_200_000, tag: 305_441_741 };
const login = { verb: Verb.create, attributes, lifetime };
const replaces: Replaces = {
  oldId: "s-1",
  loadedTime: stamp.time,
  needs: "nothing",
  ifMark: undefined,
  ifStamp: undefined,
  alias: { id: `${notePrefix}a`, idleMs: 9_000 },
};
const carefully: Replaces = {
  ...replaces,
  needs: "user",
  ifMark: "m",
  ifStamp: stamp,
  alias: undefined,
};

/** One of each, all about a few sessions. */
export const requests: readonly Write[] = [
  (writer) => encodeHello(writer, 1, { lowest: 1, highest: 3 }),
  (writer) => encodeFlat(writer, 2, Verb.track, 10),
  (writer) => encodeFlat(writer, 3, Verb.watch, "s"),
  (writer) =>
    encodeStore(writer, 4, { verb: Verb.create, id: "s-1", attributes, lifetime, owner: "ada" }),
  (writer) =>
    encodeStore(writer, 5, { verb: Verb.set, id: "__proto__", attributes, lifetime, ack }),
  (writer) => encodeGet(writer, 6, { id: "s-1", atLeast: undefined }),
  (writer) => encodeGet(writer, 7, { id: "s-1", atLeast: stamp }),
  (writer) => encodePatch(writer, 8, { id: "s-1", set: attributes, unset: ["a"], ifStamp: stamp }),
  (writer) => encodePatch(writer, 9, { id: "s-1", set: [], unset: ["cart"], owner: null, ack }),
  (writer) => encodeTouch(writer, 10, { id: "s-1", idleMs: 5_000 }),
  (writer) => encodeRotate(writer, 11, { id: "s-1", newId: "s-2", ack }),
  (writer) => encodeList(writer, 12, { prefix: "s", owner: "ada", limit: 9, cursor: "s-1" }),
  (writer) => encodeFlat(writer, 13, Verb.count),
  (writer) => encodeFlat(writer, 14, Verb.stats),
  (writer) => encodeFlat(writer, 15, Verb.ping),
  (writer) => encodeDestroyAll(writer, 16, { owner: "ada", except: "s-9" }),
  (writer) => encodeDestroy(writer, 17, { id: "s-2" }),
  (writer) => encodeFlat(writer, 18, Verb.unwatch, 3),
  (writer) => encodeFlat(writer, 19, Verb.reloadKeys),
  (writer) => encodeCall(writer, 41, { name: "survey", json: "" }),
  (writer) => encodeCall(writer, 20, { name: "preload", json: '{"job":7,"mayLoad":true}' }),
  (writer) => encodeFlat(writer, 21, Verb.exportState, 0),
  (writer) => encodeFlat(writer, 22, Verb.importState, 1, true, Buffer.alloc(9)),
  (writer) =>
    encodeFlat(writer, 23, Verb.increment, "s-1", "cart", -3, lifetime.idleMs, lifetime.absoluteMs),
  (writer) => encodeFlat(writer, 24, Verb.lock, "s-3", Buffer.from("me"), 900),
  (writer) => encodeFlat(writer, 25, Verb.extendLock, "s-3", Buffer.from("me"), 0),
  (writer) =>
    encodePatch(writer, 26, { id: "s-1", set: [], unset: [], ifStamp: stamp, atomic: true }),
  (writer) => {
    const update = { ifMark: "sessioncast.savedBy:" };
    encodeStore(writer, 47, { verb: Verb.set, id: "s-1", attributes: [], lifetime, update });
  },
  (writer) => encodeGet(writer, 48, { id: "s-1", atLeast: undefined, load: { renews: true } }),
  (writer) => encodeStore(writer, 49, { ...login, id: "s-4", replaces: carefully, owner: "ada" }),
  (writer) => encodeStore(writer, 50, { ...login, id: "s-5", replaces, ack: ackAll }),
  (writer) => encodeDestroy(writer, 51, { id: "s-5", reason: "replacement" }),
  (writer) => encodeGet(writer, 52, { id: "s-5", atLeast: stamp, load: { renews: false } }),
  (writer) => encodeDestroy(writer, 53, { id: "s-1", reason: "logout", ack: ackAll }),
  (writer) => encodeFlat(writer, 27, Verb.take, "s-1"),
  (writer) => encodeDestroy(writer, 28, { id: "__proto__", ack: ackAll }),
  (writer) => encodeDestroyAll(writer, 29, { owner: "ada", except: undefined, ack: ackAll }),
];

function asPacked(values: readonly NamedValue[]) {
  return values
    .filter(({ name }) => name !== ownerName)
    .map(({ name, value }) => ({ name, bytes: Buffer.from(value, "latin1") }));
}

function ownerOf(values: readonly NamedValue[]): string | undefined {
  const owner = values.find(({ name }) => name === ownerName)?.value;
  return owner === undefined ? undefined : Buffer.from(owner, "latin1").toString();
}

/** The request as our own client would write it. */
function rewrite(request: Request): Write {
  const { requestId } = request;
  const flat =
    (verb: Verb, ...values: Single[]) =>
    (writer: MsgpackWriter) =>
      encodeFlat(writer, requestId, verb, ...values);
  switch (request.verb) {
    case Verb.hello:
      return (writer) => encodeHello(writer, requestId, request.versions);
    case Verb.get:
      return (writer) => encodeGet(writer, requestId, request);
    case Verb.create:
    case Verb.set: {
      const owner = ownerOf(request.attributes);
      const packed = { ...request, attributes: asPacked(request.attributes), owner };
      return (writer) => encodeStore(writer, requestId, packed);
    }
    case Verb.patch: {
      const owner = request.unset.includes(ownerName) ? null : ownerOf(request.set);
      const unset = request.unset.filter((name) => name !== ownerName);
      const packed = { ...request, set: asPacked(request.set), unset, owner };
      return (writer) => encodePatch(writer, requestId, packed);
    }
    case Verb.touch:
      return (writer) => encodeTouch(writer, requestId, request);
    case Verb.destroy:
      return (writer) => encodeDestroy(writer, requestId, request);
    case Verb.rotate:
      return (writer) => encodeRotate(writer, requestId, request);
    case Verb.list: {
      const { query } = request;
      const owner = query.owner && Buffer.from(query.owner, "latin1").toString();
      return (writer) => encodeList(writer, requestId, { ...query, owner });
    }
    case Verb.destroyAll: {
      const owner = Buffer.from(request.owner, "latin1").toString();
      return (writer) => encodeDestroyAll(writer, requestId, { ...request, owner });
    }
    case Verb.increment: {
      const { verb, id, name, by, lifetime } = request;
      return flat(verb, id, name, by, lifetime.idleMs, lifetime.absoluteMs);
    }
    case Verb.take:
      return flat(Verb.take, request.id);
    case Verb.lock:
    case Verb.extendLock:
      return flat(request.verb, request.id, Buffer.from(request.holder, "latin1"), request.ttlMs);
    case Verb.watch:
      return flat(Verb.watch, request.prefix);
    case Verb.unwatch:
      return flat(Verb.unwatch, request.watch);
    case Verb.track:
      return flat(Verb.track, request.countMax);
    case Verb.call:
      return (writer) => encodeCall(writer, requestId, request);
    case Verb.exportState:
      return flat(Verb.exportState, request.job);
    case Verb.importState:
      return flat(request.verb, request.job, request.evenOld, Buffer.from(request.bytes, "latin1"));
    default:
      return flat(request.verb);
  }
}

function decoded(body: Buffer): Request | BadRequest {
  const reader = new MsgpackReader();
  reader.reset(body, 0, body.length);
  return decodeRequest(reader);
}

/** Of all that a request may ask for. */
function checkLimits(read: Request): void {
  const { oldId, ifMark, alias } = ("replaces" in read && read.replaces) || {};
  assert(alias === undefined || alias.id.startsWith(notePrefix));
  const ids = [
    ...[oldId, ifMark, alias?.id].filter((name) => name !== undefined),
    ...("id" in read ? [read.id] : []),
    ...("newId" in read ? [read.newId] : []),
    ...("unset" in read ? read.unset.filter((name) => name !== ownerName) : []),
  ];
  for (const id of ids) assert(id !== "" && Buffer.byteLength(id) <= limits.sessionIdBytesMax);
  if ("unset" in read) assert(read.unset.length <= limits.attributesPerSessionMax + 1);
  const values = "attributes" in read ? read.attributes : "set" in read ? read.set : [];
  assert(values.length <= limits.attributesPerSessionMax + 1);
  const times = "lifetime" in read ? Object.values(read.lifetime) : [];
  times.push(alias?.idleMs);
  if ("idleMs" in read) times.push(read.idleMs);
  if ("ttlMs" in read) times.push(read.ttlMs);
  if ("by" in read) assert(Number.isSafeInteger(read.by));
  for (const time of times)
    assert(time === undefined || (time >= 0 && time <= limits.durationMsMax));
  if ("query" in read) assert(read.query.limit >= 1 && read.query.limit <= limits.listPageMax);
  if ("ack" in read && read.ack !== undefined) {
    const { peers, timeoutMs } = read.ack;
    assert((peers === "all" || peers <= limits.peersMax) && timeoutMs <= limits.confirmMsMax);
  }
}

const request: FuzzTarget = {
  name: "request",
  about: "requests of apps: read within their limits and written again alike, or refused",
  bytesMax: 2_048,
  executions: 10_000,
  corpus: () => requests.map((write) => written(write).subarray(4)),
  run(input) {
    const read = decoded(input);
    if (read.verb === 0) return [`${read.reason} ${read.requestId > 0}`];
    checkLimits(read);
    assert.deepEqual(decoded(written(rewrite(read)).subarray(4)), read);
    return [sized(`verb ${read.verb}`, JSON.stringify(read).length), ...Object.keys(read)];
  },
};

export const serverTargets: readonly FuzzTarget[] = [splitter, request];
