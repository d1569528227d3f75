/** Limits that depend on each other. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { packedBytesMax } from "../../src/core/store/stored-record.ts";
import { fragmentBytesOf, fragmentedBytesMax } from "../../src/protocol/datagram-room.ts";
import { Tag } from "../../src/protocol/frames.ts";
import { fragmentBytesMax } from "../../src/protocol/limits.ts";
import { ByteWriter } from "../../src/wire/byte-writer.ts";
import { writeFrame } from "../../src/wire/frame-codec.ts";
import { limits } from "../support/limits.ts";
import { heartbeatOf } from "../support/replica/neighbours.ts";

test("sizes and counts fit each other", () => {
  // Linux charges a small datagram with up to this many bytes, and doubles the buffer's size.
  const chargedBytes = 1_280;
  const { greetingsHeldMax, greetingsAtStartMax, greetingsReservedMax, sendBufferBytes } = limits;
  assert(
    (greetingsHeldMax + greetingsReservedMax) * chargedBytes < sendBufferBytes &&
      (greetingsAtStartMax + greetingsReservedMax) * chargedBytes < 2 * sendBufferBytes,
    "greetings take less than half of the send buffer, and at a start do not fill it",
  );
  assert(
    limits.fragmentsPerMessageMax * fragmentBytesOf(limits.datagramBytesNarrow) >
      fragmentedBytesMax,
    "the fragments of the largest block fit a narrow path",
  );
  assert(
    limits.blockSizeFragments * fragmentBytesMax > limits.smallRecordBytesMax,
    "only a large session makes a large block",
  );
  const attributes = Array(limits.attributesPerSessionMax).fill({ name: "", value: "" });
  assert(
    fragmentedBytesMax > limits.sessionBytesMax + packedBytesMax({ id: "", attributes }),
    "a session of the largest size fits one train of fragments",
  );
  assert(
    limits.repairRingDatagramsMax >= 4 * limits.fragmentsPerMessageMax,
    "the repair ring holds several of the largest sessions",
  );
  const least = limits.datagramBytesMin - limits.headerBytes - limits.preambleBytes;
  const room = least - limits.sealBytes - limits.frameHeaderBytes;
  assert(
    room >= 13 + 8 * limits.nakRangesSent &&
      room >= 12 + 2 * limits.transferWindowChunks &&
      room >= 4 + 10 * limits.leafRecordsMax &&
      room >= 76 + 3 * limits.nodeNameBytesMax,
    "what cannot be cut fits the smallest datagram",
  );
  assert(
    limits.rateBurstBytesMin >= limits.datagramBytesMax && limits.sendSliceDatagramsMax > 0,
    "a datagram fits the bucket and the slice",
  );
  assert(
    limits.repairRingBytesMax >= 4 * limits.datagramBytesMax,
    "the repair ring holds several of the largest datagrams",
  );
  assert(
    limits.sendQueuePauseBytes < limits.sendQueueBytesMax,
    "deltas wait before any is dropped",
  );
  assert(limits.partitionsMax > limits.peersMax, "no peer in the table loses its partition");
  assert(limits.refillRangesMax <= limits.rangesWaitingMax, "all that a refill asks for may wait");
  assert(
    limits.reassemblyBytesMax >= 2 * fragmentedBytesMax,
    "two of the largest blocks reassemble",
  );
  assert(limits.largePartWaitMsMax < limits.reassemblyMs, "peers keep a block while it pauses");
  assert(limits.gapAheadMax <= limits.repairRingDatagramsMax, "no NAK for what no ring can hold");
  assert(
    limits.localFrameBytesMax > limits.sessionBytesMax + 65_536 &&
      limits.redisQueueBytesMax > limits.sessionBytesMax + 65_536,
    "a session of the largest size fits one frame of the local socket, and one transaction",
  );
  assert(
    limits.localLargeTransferBytes >= limits.localFrameBytesMax,
    "the client whose turn it is has room for the longest frame",
  );
  assert(
    limits.eventsPerFrameMax * (limits.sessionIdBytesMax + 8) < limits.smallFrameBytesMax,
    "events of the longest ids fit a frame",
  );
});

test("a heartbeat with the longest name and a full report fit the smallest datagram", () => {
  const boots = Array(limits.reportedWithHeartbeatMax).fill("0".repeat(24));
  const heartbeat = heartbeatOf("n".repeat(limits.nodeNameBytesMax));
  const writer = new ByteWriter(limits.datagramBytesMax);
  writeFrame(writer, { ...heartbeat, keys: Array(limits.keysMax).fill(1) });
  writeFrame(writer, { tag: Tag.report, slow: boots, cutOff: boots });
  const around = limits.headerBytes + limits.preambleBytes + limits.sealBytes;
  assert(around + writer.position <= limits.datagramBytesMin, `${around + writer.position}`);
});

test("renewals lose against later writes, and reach peers in time", () => {
  assert.equal(limits.renewalBackdatedMs - limits.conditionalBackdatedMs, limits.clockDriftMsMax);
  assert(limits.renewalBackdatedMs > limits.clockDriftMsMax, "no peer's clock is further behind");
  assert(
    limits.renewalBackdatedMs < limits.returnToldAfterMs - limits.oneVisitMs,
    "a renewal wins against the note of a second visit",
  );
  assert(
    limits.replicationStepsMax * limits.replicationStepMs > limits.cautionMs,
    "old steps are over",
  );
  const { heartbeatStepMs, heartbeatEarlyMs } = limits;
  assert(2 * heartbeatStepMs + heartbeatEarlyMs < 1_000, "a batch leaves within a second");
  assert(heartbeatStepMs + heartbeatEarlyMs <= limits.heartbeatMs, "peers expect no longer pause");
  assert(
    3 * heartbeatStepMs < limits.mismatchMs,
    "one lost heartbeat between batches starts no round",
  );
  assert(
    limits.barrierRetryLosslessMs >= limits.pauseLookMs,
    "the retry needs no timer of its own",
  );
});

test("timeouts are in the order that the protocol needs", () => {
  assert(
    limits.unreachedGapMs > limits.greetMsMax && limits.stalledPullGapMs > limits.roundEveryMsMax,
    "what lasts is seen again before it counts as over",
  );
  assert(
    limits.nakRetryMs >= limits.repairLingerMs + 2,
    "a second ask finds the first one's linger over",
  );
  assert(
    2 * limits.ownerFetchesPerSecondMax <= limits.fetchAsksPerSecondMax,
    "calls by owner leave fetches for other commands",
  );
  assert(
    limits.fetchMsMax < limits.clientTimeoutMsDefault,
    "clients hear why what was fetched for them is not to be had",
  );
  assert(
    limits.downAfterMs > limits.pingAfterMs + 3 * limits.pingEveryMs,
    "a silent peer is pinged several times before it counts as down",
  );
  assert(
    limits.suspectAfterMs > limits.pingAfterMs + limits.pingEveryMs &&
      limits.downAfterMs > limits.suspectAfterMs + 2 * limits.suspectEveryMs,
    "a peer is pinged before it is suspected, and others are asked several times",
  );
  assert(limits.pingAfterMs > 1.1 * limits.heartbeatMs, "one late heartbeat is no silence");
  assert(
    limits.downAfterMs > 2_000 + 1.1 * limits.heartbeatMs && limits.downAfterMs < 3_000,
    "a node stopped for 2 s is not down, a dead one is after 3 s",
  );
  assert(
    limits.ownPauseMsMin > 1.1 * limits.heartbeatMs,
    "a node that runs does something meanwhile",
  );
  assert(
    limits.deafAfterMs > limits.downAfterMs + limits.heartbeatMs,
    "a peer that fell silent altogether is down before its multicast is missed",
  );
  assert(
    Math.min(limits.peerForgetMs, limits.peerForgetLeftMs, limits.peerForgetUnprovenMs) >=
      limits.freshMs,
    "what was taken of a peer is stale by the time its window is forgotten",
  );
  assert(
    limits.subKeysMax >
      limits.bootTrialsBurst + limits.bootTrialsPerMs * (limits.downAfterMs + limits.subKeyMoveMs),
    "the sub-key of a peer that is up is not pushed out, however many are tried meanwhile",
  );
  assert(
    limits.failedHostsMax * limits.failedHostTrialsPerMs < limits.bootTrialsPerMs,
    "hosts whose seals fail leave trials to others, however many they are",
  );
  assert(
    limits.unprovenHeardMs > 4 * limits.heartbeatMs,
    "who is heard for the first time says its name, and is pinged, several times in its term",
  );
  assert(
    limits.leaveMsMax > limits.leaveMismatchMs + 3 * limits.leaveHelloMs,
    "a node that leaves has time for a round with who lacks something",
  );
  assert(
    limits.aloneNoteEveryMs + limits.warningsEveryMs <= limits.aloneNoteMsMax,
    "a node that serves alone renews its note on the disk in time",
  );
  assert(
    limits.copiesLeaseMs > 2 * limits.copiesEveryMs,
    "a lease outlives one request for the next that is lost",
  );
});
