import assert from "node:assert/strict";
import { test } from "node:test";
import { RequestStream } from "../../../../src/local/native/request-stream.ts";
import type { BadRequest, Request } from "../../../../src/local/protocol/requests.ts";
import { frameOf } from "../../../support/client/raw-client.ts";
import { limits } from "../../../support/limits.ts";

const { localRequestsAheadMax: aheadMax } = limits;
const get = (requestId: number) => frameOf([requestId, 2, `s-${requestId}`]);
const gets = (count: number) => Array.from({ length: count }, (_, index) => get(index + 1));
const idsOf = (requests: readonly (Request | BadRequest)[]) =>
  requests.map(({ requestId }) => requestId);

/** A stream, and what it has told of requests to come, batch by batch. */
function recorded(): { stream: RequestStream; told: number[][] } {
  const told: number[][] = [];
  return { stream: new RequestStream((requests) => told.push(idsOf(requests))), told };
}

function take(stream: RequestStream, countMax = Number.POSITIVE_INFINITY): number[] {
  const taken: (Request | BadRequest)[] = [];
  while (taken.length < countMax) {
    const request = stream.next(countMax - taken.length);
    if (request === undefined) break;
    taken.push(request);
  }
  return idsOf(taken);
}

test("requests keep their order and are announced in batches, wherever the stream is split", () => {
  const all = Buffer.concat(gets(5));
  for (let cut = 0; cut <= all.length; cut++) {
    const { stream, told } = recorded();
    stream.feed(all.subarray(0, cut));
    const early = take(stream);
    stream.feed(all.subarray(cut));
    const late = take(stream);
    assert.deepEqual([...early, ...late], [1, 2, 3, 4, 5], `cut at ${cut}`);
    const severals = [early, late].filter((some) => some.length > 1);
    assert.deepEqual(told, severals, `cut at ${cut}`);
  }
});

test("a batch is announced only when needed, and is limited to the decode-ahead size", () => {
  const { stream, told } = recorded();
  stream.feed(Buffer.concat(gets(aheadMax + 2)));
  assert.equal(told.length, 0);
  assert.equal(stream.next(aheadMax + 2)?.requestId, 1);
  assert.deepEqual(
    told.map((some) => some.length),
    [aheadMax],
  );
  take(stream, aheadMax - 1);
  assert.equal(told.length, 1);
  assert.deepEqual(take(stream), [aheadMax + 1, aheadMax + 2]);
  assert.deepEqual(told[1], [aheadMax + 1, aheadMax + 2]);
});

test("no more requests are decoded than the caller takes", () => {
  const { stream, told } = recorded();
  stream.feed(Buffer.concat(gets(5)));
  assert.deepEqual(take(stream, 2), [1, 2]);
  assert.deepEqual(told, [[1, 2]]);
  assert.equal(stream.unread, 3 * get(1).length);
});

test("a caller that stops within a batch resumes there, even after more input", () => {
  const { stream } = recorded();
  stream.feed(Buffer.concat([get(1), get(2), get(3)]));
  assert.equal(stream.next(3)?.requestId, 1);
  stream.feed(get(4));
  assert.equal(stream.unread, get(4).length);
  assert.deepEqual(take(stream), [2, 3, 4]);
  assert.equal(stream.unread, 0);
});

test("an oversized frame ends the stream after all earlier frames are taken", () => {
  const { stream } = recorded();
  const header = Buffer.alloc(4);
  header.writeUInt32BE(limits.localFrameBytesMax + 1);
  stream.feed(Buffer.concat([get(1), get(2), header, get(3)]));
  assert.equal(stream.next(3)?.requestId, 1);
  assert.equal(stream.oversize, false);
  assert.equal(stream.next(2)?.requestId, 2);
  assert.equal(stream.oversize, true);
  assert.deepEqual(take(stream), []);
});

test("a malformed request is reported in order", () => {
  const { stream } = recorded();
  stream.feed(Buffer.concat([get(1), frameOf("no request"), get(2)]));
  assert.deepEqual(take(stream), [1, 0, 2]);
});
