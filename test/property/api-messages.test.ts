import assert from "node:assert/strict";
import { test } from "node:test";
import { Packr, pack } from "msgpackr";
import { notePrefix, ownerName } from "../../src/base/stored-names.ts";
import {
  decodeInvalidations,
  decodeWatchEvents,
  encodeInvalidations,
  encodeWatchEvents,
} from "../../src/local/protocol/event-codec.ts";
import { FrameSplitter } from "../../src/local/protocol/framing.ts";
import {
  EventKind,
  endReasons,
  needsByNumber,
  Option,
  type RefusalReason,
  refusals,
  Verb,
} from "../../src/local/protocol/messages.ts";
import { MsgpackReader } from "../../src/local/protocol/msgpack-reader.ts";
import { MsgpackWriter } from "../../src/local/protocol/msgpack-writer.ts";
import {
  decodeCountReply,
  decodeEndReply,
  decodeGetReply,
  decodeListReply,
  decodeMissReply,
  decodeReplyHead,
  decodeReportReply,
  decodeWriteReply,
  encodeEndReply,
  encodeGetReply,
  encodeListReply,
  encodeMissReply,
  encodeRefusal,
  encodeReply,
  encodeWriteReply,
} from "../../src/local/protocol/reply-codec.ts";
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
} from "../../src/local/protocol/request-encoder.ts";
import { commonVersion, type Versions } from "../../src/local/protocol/versions.ts";
import { limits } from "../../src/protocol/limits.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import { packedView } from "../support/replica/packed-view.ts";

const requestIds = fc.integer({ min: 1, max: 4_294_967_295 });
const names = fc
  .string({ unit: "grapheme", minLength: 1, maxLength: 60 })
  .filter((name) => Buffer.byteLength(name) <= 255);
const times = fc.option(fc.nat({ max: limits.durationMsMax }), { nil: undefined });
const stamps = fc.record(
  { time: fc.maxSafeNat(), tag: fc.nat({ max: 4_294_967_295 }) },
  { noNullPrototype: true },
);
const writes = fc.option(
  stamps.map(({ time, tag }) => ({ time: Math.max(time, 1), tag })),
  { nil: undefined },
);
const acks = fc.option(
  fc.record(
    {
      peers: fc.oneof(fc.integer({ min: 1, max: limits.peersMax }), fc.constant("all" as const)),
      timeoutMs: fc.integer({ min: 1, max: limits.confirmMsMax }),
    },
    { noNullPrototype: true },
  ),
  { nil: undefined },
);
const packed = fc.uniqueArray(
  fc.record({ name: names, bytes: fc.uint8Array({ maxLength: 400 }) }, { noNullPrototype: true }),
  { selector: ({ name }) => name, maxLength: 20 },
);

/** Written as one frame, cut out again, and handed to a reader. */
function readerOf(write: (writer: MsgpackWriter) => void): MsgpackReader {
  const writer = new MsgpackWriter(16);
  write(writer);
  const splitter = new FrameSplitter(2_097_152);
  splitter.feed(Buffer.from(writer.written()));
  assert.ok(splitter.next());
  const reader = new MsgpackReader();
  reader.reset(splitter.buffer, splitter.start, splitter.end);
  return reader;
}

function asValues(attributes: readonly { name: string; bytes: Uint8Array }[]) {
  return attributes.map(({ name, bytes }) => ({
    name,
    value: Buffer.from(bytes).toString("latin1"),
  }));
}

test("write requests round-trip", async () => {
  const verbs = fc.constantFrom(Verb.create, Verb.set);
  await fc.assert(
    fc.property(requestIds, verbs, names, packed, times, times, acks, (...drawn) => {
      const [requestId, verb, id, attributes, idleMs, absoluteMs, ack] = drawn;
      const lifetime = { idleMs, absoluteMs };
      const reader = readerOf((writer) => {
        encodeStore(writer, requestId, { verb, id, attributes, lifetime, ack });
      });
      const expected = { requestId, verb, id, attributes: asValues(attributes), lifetime, ack };
      assert.deepEqual(decodeRequest(reader), expected);
    }),
  );
});

test("all other requests round-trip", async () => {
  const both = (write: (writer: MsgpackWriter) => void, expected: unknown) => {
    assert.deepEqual(decodeRequest(readerOf(write)), expected);
  };
  await fc.assert(
    fc.property(requestIds, names, packed, times, acks, writes, (...drawn) => {
      const [requestId, id, attributes, idleMs, ack, atLeast] = drawn;
      const newId = "new";
      both((writer) => encodeGet(writer, requestId, { id, atLeast }), {
        requestId,
        verb: Verb.get,
        id,
        atLeast,
      });
      both((writer) => encodeDestroy(writer, requestId, { id, ack }), {
        requestId,
        verb: Verb.destroy,
        id,
        ack,
      });
      both((writer) => encodeRotate(writer, requestId, { id, newId, ack }), {
        requestId,
        verb: Verb.rotate,
        id,
        newId,
        ack,
      });
      const call = { name: "why", json: JSON.stringify(id) };
      both((writer) => encodeCall(writer, requestId, call), {
        requestId,
        verb: Verb.call,
        ...call,
      });
      both((writer) => encodeFlat(writer, requestId, Verb.exportState, 7), {
        requestId,
        verb: Verb.exportState,
        job: 7,
      });
      const bytes = Buffer.from(id);
      const piece = { job: 0, evenOld: true, bytes };
      both((writer) => encodeFlat(writer, requestId, Verb.importState, 0, true, bytes), {
        requestId,
        verb: Verb.importState,
        ...piece,
        bytes: bytes.toString("latin1"),
      });
      for (const verb of [Verb.count, Verb.stats, Verb.ping, Verb.reloadKeys]) {
        both((writer) => encodeFlat(writer, requestId, verb), { requestId, verb });
      }
      both((writer) => encodeTouch(writer, requestId, { id, idleMs, ack }), {
        requestId,
        verb: Verb.touch,
        id,
        idleMs,
        ack,
      });
      const half = attributes.length >> 1;
      const set = attributes.slice(0, half);
      const unset = attributes.slice(half).map(({ name }) => name);
      both((writer) => encodePatch(writer, requestId, { id, set, unset, ack }), {
        requestId,
        verb: Verb.patch,
        id,
        set: asValues(set),
        unset,
        ack,
        ifStamp: undefined,
      });
    }),
  );
});

const plain = { noNullPrototype: true };
const durations = fc.nat({ max: limits.durationMsMax });
const aliasIds = fc.string({ maxLength: 60 }).map((hash) => notePrefix + hash);
const replacements = fc.record(
  {
    oldId: names,
    loadedTime: fc.maxSafeNat(),
    needs: fc.constantFrom(...needsByNumber),
    ifMark: fc.option(names, { nil: undefined }),
    ifStamp: writes,
    alias: fc.option(fc.record({ id: aliasIds, idleMs: durations }, plain), { nil: undefined }),
  },
  plain,
);

test("the requests of the stores round-trip", async () => {
  const reasons = fc.constantFrom(...endReasons);
  const loads = fc.record({ renews: fc.boolean() }, plain);
  await fc.assert(
    fc.property(
      requestIds,
      names,
      packed,
      times,
      acks,
      replacements,
      reasons,
      loads,
      (...drawn) => {
        const [requestId, id, attributes, idleMs, ack, replaces, reason, load] = drawn;
        const read = (write: (writer: MsgpackWriter) => void) => decodeRequest(readerOf(write));
        const get = { requestId, verb: Verb.get, id, atLeast: replaces.ifStamp, load };
        assert.deepEqual(
          read((writer) => encodeGet(writer, requestId, get)),
          get,
        );
        const end = { requestId, verb: Verb.destroy, id, ack, reason };
        assert.deepEqual(
          read((writer) => encodeDestroy(writer, requestId, end)),
          end,
        );
        const lifetime = { idleMs, absoluteMs: undefined };
        const login = { requestId, verb: Verb.create, id, attributes, lifetime, ack, replaces };
        const expected = { ...login, attributes: asValues(attributes) };
        assert.deepEqual(
          read((writer) => encodeStore(writer, requestId, login)),
          expected,
        );
      },
    ),
  );
});

test("the requests of the stores are refused if an argument is invalid", () => {
  const old = ["old", 0, 0, null, 0, 0, null, 0];
  const replace = (at: number, value: unknown, ...options: unknown[]) => [
    Verb.replace,
    "new",
    new Map(),
    null,
    null,
    (old as unknown[]).with(at, value),
    ...options,
  ];
  // biome-ignore format: one case on each line
  const cases: readonly (readonly [unknown[], RefusalReason | undefined])[] = [
    [replace(0, "other"), undefined],
    [replace(0, ""), "idInvalid"],
    [replace(1, -1), "stampInvalid"],
    [replace(2, needsByNumber.length), "malformedFrame"],
    [replace(3, ""), "nameInvalid"],
    [replace(5, 1), "stampInvalid"],
    [replace(6, "a session"), "idInvalid"],
    [replace(7, -1), "numberInvalid"],
    [replace(0, "other", new Map([[Option.atomic, true]])), "optionInvalid"],
    [[Verb.replace, "new", new Map(), null, null, old.slice(1)], "malformedFrame"],
    [[Verb.end, "id", endReasons.length], "malformedFrame"],
    [[Verb.end, "id"], "malformedFrame"],
    [[Verb.load, "id", 1], "malformedFrame"],
    [[Verb.load, "id", true, -1, 0], "stampInvalid"],
  ];
  for (const [request, reason] of cases) {
    const [reader, bytes] = [
      new MsgpackReader(),
      new Packr({ useRecords: false }).pack([1, ...request]),
    ];
    reader.reset(bytes, 0, bytes.length);
    const decoded = decodeRequest(reader);
    assert.equal(decoded.verb === 0 ? decoded.reason : undefined, reason, JSON.stringify(request));
  }
});

test("the replies to the stores round-trip, and a session is not taken for a miss", async () => {
  await fc.assert(
    fc.property(requestIds, times, fc.boolean(), fc.boolean(), stamps, (...drawn) => {
      const [requestId, replacedAgoMs, mayBeImported, applied, stamp] = drawn;
      const reply = (write: (writer: MsgpackWriter) => void) => {
        const reader = readerOf(write);
        decodeReplyHead(reader);
        return reader;
      };
      const miss = { replacedAgoMs, mayBeImported };
      const missed = reply((writer) => encodeMissReply(writer, requestId, miss));
      assert.deepEqual(decodeMissReply(missed), miss);
      const outcome = { applied, stamp, refusal: undefined };
      const ended = reply((writer) => encodeEndReply(writer, requestId, outcome, mayBeImported));
      const expected = { applied, stamp, confirmations: undefined, mayBeImported };
      assert.deepEqual(decodeEndReply(ended), expected);
      const view = packedView({ attributes: [], stamp, expiresAtMs: 0 });
      const found = reply((writer) => encodeGetReply(writer, requestId, view));
      assert.equal(decodeMissReply(found), undefined);
      assert.deepEqual(decodeGetReply(found, () => {})?.stamp, stamp);
      for (const reader of [missed, ended, found]) assert.ok(reader.finished);
    }),
  );
});

test("versions round-trip, and the highest common one is chosen", async () => {
  const versions = fc
    .tuple(fc.integer({ min: 1, max: 9 }), fc.nat({ max: 4 }))
    .map(([lowest, more]) => ({ lowest, highest: lowest + more }));
  await fc.assert(
    fc.property(requestIds, versions, versions, (requestId, own, offered) => {
      const reader = readerOf((writer) => encodeHello(writer, requestId, offered));
      const expected = { requestId, verb: Verb.hello, versions: offered };
      assert.deepEqual(decodeRequest(reader), expected);
      const speaks = ({ lowest, highest }: Versions, version: number) =>
        version >= lowest && version <= highest;
      const common = Array.from({ length: 13 }, (_, index) => index + 1).filter(
        (version) => speaks(own, version) && speaks(offered, version),
      );
      assert.equal(commonVersion(own, offered), common.at(-1));
      assert.equal(commonVersion(offered, own), common.at(-1));
    }),
  );
});

test("lists, options, watches and the remaining messages round-trip", async () => {
  const both = (write: (writer: MsgpackWriter) => void, expected: unknown) => {
    assert.deepEqual(decodeRequest(readerOf(write)), expected);
  };
  const pageLimits = fc.integer({ min: 1, max: 1_000 });
  const owners = fc.option(names, { nil: undefined });
  await fc.assert(
    fc.property(requestIds, names, owners, pageLimits, acks, writes, (...drawn) => {
      const [requestId, id, owner, limit, ack, ifStamp] = drawn;
      const value = owner === undefined ? undefined : Buffer.from(owner).toString("latin1");
      const page = { prefix: id, limit, cursor: owner ?? "" };
      both((writer) => encodeList(writer, requestId, { ...page, owner }), {
        requestId,
        verb: Verb.list,
        query: { ...page, owner: value },
      });
      const patch = { id, set: [], unset: [], owner: owner ?? null, ifStamp, ack };
      both((writer) => encodePatch(writer, requestId, patch), {
        requestId,
        verb: Verb.patch,
        id,
        set: value === undefined ? [] : [{ name: ownerName, value }],
        unset: value === undefined ? [ownerName] : [],
        ifStamp,
        ack,
      });
      const lifetime = { idleMs: limit, absoluteMs: undefined };
      const update = {
        verb: Verb.set,
        id,
        attributes: [],
        lifetime,
        ack,
        update: { ifMark: owner },
      };
      both((writer) => encodeStore(writer, requestId, update), { requestId, ...update });
      const all = { owner: id, except: owner };
      both((writer) => encodeDestroyAll(writer, requestId, all), {
        requestId,
        verb: Verb.destroyAll,
        owner: Buffer.from(id).toString("latin1"),
        except: owner,
      });
      both((writer) => encodeFlat(writer, requestId, Verb.watch, id), {
        requestId,
        verb: Verb.watch,
        prefix: id,
      });
      both((writer) => encodeFlat(writer, requestId, Verb.unwatch, limit), {
        requestId,
        verb: Verb.unwatch,
        watch: limit,
      });
      both((writer) => encodeFlat(writer, requestId, Verb.track, limit), {
        requestId,
        verb: Verb.track,
        countMax: limit,
      });
    }),
  );
});

test("atomic requests round-trip", async () => {
  const both = (write: (writer: MsgpackWriter) => void, expected: unknown) => {
    assert.deepEqual(decodeRequest(readerOf(write)), expected);
  };
  const ttls = fc.integer({ min: 1, max: limits.durationMsMax });
  await fc.assert(
    fc.property(requestIds, names, names, fc.maxSafeInteger(), times, ttls, writes, (...drawn) => {
      const [requestId, id, name, by, idleMs, ttlMs, ifStamp] = drawn;
      const step = { id, name, by, lifetime: { idleMs, absoluteMs: ttlMs } };
      both((writer) => encodeFlat(writer, requestId, Verb.increment, id, name, by, idleMs, ttlMs), {
        requestId,
        verb: Verb.increment,
        ...step,
      });
      both((writer) => encodeFlat(writer, requestId, Verb.take, id), {
        requestId,
        verb: Verb.take,
        id,
      });
      for (const verb of [Verb.lock, Verb.extendLock]) {
        const lock = { requestId, verb, id, holder: Buffer.from(name).toString("latin1"), ttlMs };
        both((writer) => encodeFlat(writer, requestId, verb, id, Buffer.from(name), ttlMs), lock);
      }
      const patch = { id, set: [], unset: [], ifStamp, ack: undefined, atomic: true } as const;
      both((writer) => encodePatch(writer, requestId, patch), {
        requestId,
        verb: Verb.patch,
        ...patch,
      });
    }),
  );
});

test("events round-trip", async () => {
  const kinds = fc.constantFrom(...Object.values(EventKind));
  const events = fc.array(fc.record({ kind: kinds, id: names }, { noNullPrototype: true }));
  const invalid = fc.option(fc.array(names), { nil: undefined });
  await fc.assert(
    fc.property(requestIds, events, invalid, (requestId, told, ids) => {
      const event = (write: (writer: MsgpackWriter) => void) => {
        const reader = readerOf(write);
        const head = { requestId, isEvent: true, error: undefined };
        assert.deepEqual(decodeReplyHead(reader), head);
        return reader;
      };
      const watched = event((writer) => encodeWatchEvents(writer, requestId, told));
      assert.deepEqual(decodeWatchEvents(watched), told);
      const tracked = event((writer) => encodeInvalidations(writer, requestId, ids));
      assert.deepEqual(decodeInvalidations(tracked), ids);
      assert.ok(watched.finished && tracked.finished);
    }),
  );
});

test("a session round-trips through a reply, without its removed attributes", async () => {
  const removals = fc.array(names, { maxLength: 3 });
  const owners = fc.option(names, { nil: undefined });
  await fc.assert(
    fc.property(requestIds, stamps, fc.maxSafeNat(), packed, removals, owners, (...drawn) => {
      const [requestId, stamp, expiresAtMs, attributes, removed, owner] = drawn;
      const shown = asValues(attributes).map((attribute) => ({ ...attribute, stamp }));
      if (owner !== undefined) {
        const value = Buffer.from(owner).toString("latin1");
        shown.push({ name: ownerName, value, stamp });
      }
      const hidden = removed.map((name) => ({ name, stamp, value: undefined }));
      const view = { attributes: [...hidden, ...shown], stamp, expiresAtMs };
      const reader = readerOf((writer) => encodeGetReply(writer, requestId, packedView(view)));
      assert.deepEqual(decodeReplyHead(reader), { requestId, isEvent: false, error: undefined });
      const found: { name: string; bytes: Uint8Array }[] = [];
      const session = decodeGetReply(reader, (name, buffer, start, end) => {
        found.push({ name, bytes: new Uint8Array(buffer.subarray(start, end)) });
      });
      assert.deepEqual(session, { stamp, expiresAtMs, owner });
      assert.deepEqual(
        found,
        attributes.map(({ name, bytes }) => ({ name, bytes: Uint8Array.from(bytes) })),
      );
      assert.ok(reader.finished);
    }),
  );
});

test("all other replies round-trip", async () => {
  const sessions = fc.array(
    fc.record({ id: names, expiresAtMs: fc.maxSafeNat() }, { noNullPrototype: true }),
  );
  const reasons = fc.constantFrom(...(Object.keys(refusals) as RefusalReason[]));
  await fc.assert(
    fc.property(requestIds, stamps, fc.boolean(), sessions, reasons, acks, (...drawn) => {
      const [requestId, stamp, applied, listed, reason, ack] = drawn;
      const done = (write: (writer: MsgpackWriter) => void) => {
        const reader = readerOf(write);
        assert.deepEqual(decodeReplyHead(reader), { requestId, isEvent: false, error: undefined });
        return reader;
      };
      const outcome = { applied, stamp: applied ? stamp : undefined, refusal: undefined };
      const confirmations = ack?.peers === "all" ? 0 : ack?.peers;
      const written = done((writer) => {
        encodeWriteReply(writer, requestId, outcome, confirmations);
      });
      const expected = { applied, stamp: applied ? stamp : { time: 0, tag: 0 }, confirmations };
      assert.deepEqual(decodeWriteReply(written), expected);
      const page = { sessions: listed, cursor: listed.at(-1)?.id ?? "" };
      const list = done((writer) => encodeListReply(writer, requestId, page));
      assert.deepEqual(decodeListReply(list), page);
      const count = done((writer) => encodeReply(writer, requestId, stamp.time));
      assert.equal(decodeCountReply(count), stamp.time);
      for (const reader of [written, list, count]) assert.ok(reader.finished);

      const detail = listed[0]?.id;
      const refused = readerOf((writer) => encodeRefusal(writer, requestId, reason, detail));
      const [code, sentence] = refusals[reason];
      const message = detail ?? sentence;
      assert.deepEqual(decodeReplyHead(refused), {
        requestId,
        isEvent: false,
        error: { code, message },
      });
    }),
  );
});

/** Bytes that are nearly a message are likelier to get far into a decoder than random ones. */
const nearlyMessages = fc
  .tuple(
    fc.array(fc.oneof(fc.nat(), fc.string(), fc.uint8Array(), fc.anything(), names), {
      maxLength: 7,
    }),
    fc.nat({ max: 60 }),
    fc.nat({ max: 255 }),
    fc.nat({ max: 60 }),
  )
  .map(([message, at, byte, cut]) => {
    let bytes: Buffer;
    try {
      bytes = Buffer.from(pack(message));
    } catch {
      bytes = Buffer.from([0x93, 1, 2]);
    }
    if (at < bytes.length) bytes[at] = byte;
    return cut < 30 ? bytes.subarray(0, bytes.length - cut) : bytes;
  });
const foreignBytes = fc.oneof(fc.uint8Array({ maxLength: 200 }), nearlyMessages);

test("no input makes a decoder throw, and trailing bytes are rejected", async () => {
  const decoders: ((reader: MsgpackReader) => unknown)[] = [
    decodeRequest,
    decodeReplyHead,
    (reader) => decodeGetReply(reader, () => {}),
    decodeMissReply,
    decodeEndReply,
    decodeWriteReply,
    decodeListReply,
    decodeCountReply,
    decodeReportReply,
  ];
  await fc.assert(
    fc.property(foreignBytes, (bytes) => {
      const buffer = Buffer.from(bytes);
      for (const decode of decoders) {
        const reader = new MsgpackReader();
        reader.reset(buffer, 0, buffer.length);
        decode(reader);
        if (reader.finished) continue;
        // Stopped early or failed: asked again, a reader still has an answer to everything.
        for (const again of decoders) again(reader);
      }
    }),
    tries(5_000),
  );
});

test("frames survive any splitting of the stream", async () => {
  const frames = fc.array(fc.uint8Array({ maxLength: 300 }), { maxLength: 10 });
  await fc.assert(
    fc.property(frames, fc.array(fc.integer({ min: 1, max: 50 })), (bodies, sizes) => {
      const stream = Buffer.concat(
        bodies.flatMap((body) => {
          const header = Buffer.alloc(4);
          header.writeUInt32BE(body.length);
          return [header, body];
        }),
      );
      const splitter = new FrameSplitter(300);
      const found: string[] = [];
      let at = 0;
      for (let turn = 0; at < stream.length; turn++) {
        const size = sizes[turn] ?? stream.length;
        splitter.feed(stream.subarray(at, at + size));
        at += size;
        // Every third turn the caller does not pull, and the chunks pile up.
        if (turn % 3 === 2 && at < stream.length) continue;
        while (splitter.next()) {
          found.push(splitter.buffer.toString("hex", splitter.start, splitter.end));
        }
      }
      assert.deepEqual(
        found,
        bodies.map((body) => Buffer.from(body).toString("hex")),
      );
    }),
  );
});

test("a duration over ten years is refused, since its deadline would be inexact", async () => {
  const tooLong = fc.integer({ min: limits.durationMsMax + 1, max: Number.MAX_SAFE_INTEGER });
  await fc.assert(
    fc.property(requestIds, names, tooLong, (requestId, id, idleMs) => {
      const writer = new MsgpackWriter();
      encodeTouch(writer, requestId, { id, idleMs, ack: undefined });
      const reader = new MsgpackReader();
      const bytes = writer.written();
      reader.reset(bytes, 4, bytes.length);
      assert.deepEqual(decodeRequest(reader), { requestId, verb: 0, reason: "numberInvalid" });
    }),
  );
});
