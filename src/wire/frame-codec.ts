import {
  type Digest,
  type Frame,
  type Heartbeat,
  type Member,
  type Phase,
  Tag,
} from "../protocol/frames.ts";
import { limits } from "../protocol/limits.ts";
import type { ByteReader } from "./byte-reader.ts";
import type { ByteWriter } from "./byte-writer.ts";
import { history } from "./history-codec.ts";
import {
  bootId,
  checked,
  flag,
  i32,
  type Layout,
  list,
  mapped,
  rest,
  struct,
  text,
  u8,
  u16,
  u32,
  u48,
  u64,
} from "./layout.ts";

/** Writes a frame: a u8 tag, a u16 body length, and the body. */
export function writeFrame(writer: ByteWriter, frame: Frame): void {
  writer.u8(frame.tag);
  const lengthAt = writer.position;
  writer.u16(0);
  (bodies[frame.tag] as Layout<object>).write(writer, frame);
  writer.patchU16(lengthAt, writer.position - lengthAt - 2);
}

/**
 * Reads all frames, or returns undefined if any is malformed. Two frames of one kind are refused
 * too: no node sends them, and this bounds the work that a datagram can cause.
 */
export function readFrames(reader: ByteReader): Frame[] | undefined {
  const frames: Frame[] = [];
  while (reader.remaining > 0) {
    const tag = reader.u8() as Frame["tag"];
    for (const earlier of frames) if (earlier.tag === tag) return undefined;
    const length = reader.u16();
    const behind = reader.remaining - length;
    const body = bodies[tag]?.read(reader, behind) as { tag?: number } | undefined;
    if (body === undefined || reader.failed || reader.remaining !== behind) return undefined;
    body.tag = tag;
    frames.push(body as Frame);
  }
  return reader.failed || frames.length === 0 ? undefined : frames;
}

const phases: readonly Phase[] = ["joining", "ready", "leaving"];
const nodeName = checked(text, ({ length }) => length > 0 && length <= limits.nodeNameBytesMax);

const heartbeat = struct<Omit<Heartbeat, "tag">>({
  name: nodeName,
  phase: mapped(
    checked(u8, (index) => index < phases.length),
    (index) => phases[index] as Phase,
    (phase) => phases.indexOf(phase),
  ),
  hello: flag,
  sequence: u48,
  digest: struct({ high: i32, low: i32 }),
  count: u32,
  wallMs: u48,
  stubs: u32,
  keys: list(0, limits.keysMax, u32),
  // Only configurable values are accepted, since all nodes adopt the longest retention.
  tombstoneRetentionMs: checked(
    u48,
    (ms) => ms >= limits.tombstoneRetentionMsMin && ms <= limits.durationMsMax,
  ),
  machineMs: u48,
});

/** Any host may pass here: the UDP socket refuses and counts names, and never resolves them. */
function isAddress(address: string): boolean {
  return address.length <= limits.addressBytesMax && /^[!-~]+:\d{1,5}$/.test(address);
}

const member = struct<Member>({
  boot: bootId,
  isReachable: flag,
  name: nodeName,
  address: checked(text, isAddress),
});

/** The lowest level of nodes that have children, just above the leaves. */
const digestLevelMax = 3;

/** The number of children is fixed, and so takes no bytes. */
const children = list(32, 32, i32, { write() {}, read: () => 32 });

function isDigest({ level, nodes }: Omit<Digest, "tag">): boolean {
  return level <= digestLevelMax && nodes.every(({ prefix }) => prefix < 16 ** level);
}

/** A range is any node of the trie, or a record named by the upper half of its hashed id. */
const range = checked(
  struct({ level: u8, prefix: u32 }),
  ({ level, prefix }) => (level <= digestLevelMax + 1 || level === 8) && prefix < 16 ** level,
);
const ranges = list(1, limits.rangesPerFrameMax, range, u16);

const sequences = checked(
  list(1, limits.nakRangesMax, struct({ first: u48, count: checked(u16, (count) => count > 0) })),
  (all) => all.reduce((sum, { count }) => sum + count, 0) <= limits.nakSequencesMax,
);

const records = list(1, limits.leafRecordsMax, struct({ key: u16, high: i32, low: i32 }));
const wantedLease = struct({ ticket: u32, slots: list(0, limits.leaseSlotsMax, u16) });
const reported = list(0, limits.reportedMax, bootId);
const payload = checked(rest, ({ length }) => length > 0);

/** The body of each frame; see PROTOCOL.md. Those that every write causes avoid the loop of `struct`. */
const bodies: { readonly [Each in Frame as Each["tag"]]: Layout<Omit<Each, "tag">> } = {
  [Tag.heartbeat]: heartbeat,
  [Tag.leave]: struct({}),
  [Tag.ping]: struct({ nonce: u64 }),
  [Tag.ack]: struct({ nonce: u64 }),
  [Tag.delta]: {
    write(writer, frame) {
      writer.u48(frame.sequence);
      writer.bytes(frame.block);
    },
    read: (reader, behind) => ({
      tag: Tag.delta,
      sequence: reader.u48(),
      block: rest.read(reader, behind),
    }),
  },
  [Tag.fragment]: checked(
    struct({ sequence: u48, index: u16, count: u16, bytes: payload }),
    ({ sequence, index, count }) =>
      count >= 2 && count <= limits.fragmentsPerMessageMax && index < count && index < sequence,
  ),
  [Tag.nak]: struct({ boot: bootId, ranges: sequences }),
  [Tag.nakMiss]: struct({ oldest: u48 }),
  [Tag.digest]: checked(
    struct({
      level: u8,
      nodes: list(1, limits.digestNodesPerFrame, struct({ prefix: u16, children })),
    }),
    isDigest,
  ),
  [Tag.want]: struct({ transfer: u32, ranges }),
  [Tag.offer]: struct({ ranges }),
  [Tag.chunk]: struct({ transfer: u32, index: u32, last: flag, bytes: rest }),
  [Tag.credit]: mapped(
    struct({
      transfer: u32,
      next: u32,
      window: checked(u16, (window) => window <= limits.transferWindowChunks),
      missing: list(0, limits.creditMissingMax, u16, u16),
    }),
    // Missing chunks lie between `next` and the end of the window, so the distance fits 16 bits.
    (body) => ({ ...body, missing: body.missing.map((distance) => body.next + distance) }),
    (frame) => ({ ...frame, missing: frame.missing.map((index) => index - frame.next) }),
  ),
  [Tag.fetch]: struct({ nonce: u32, id: checked(text, (id) => id !== "") }),
  [Tag.found]: struct({ nonce: u32, kept: flag, block: rest }),
  [Tag.absent]: struct({ nonce: u32 }),
  [Tag.confirm]: checked(
    {
      write(writer, frame) {
        writer.u48(frame.first);
        writer.u48(frame.last);
      },
      read: (reader) => ({ tag: Tag.confirm, first: reader.u48(), last: reader.u48() }),
    },
    ({ first, last }) => first > 0 && first <= last,
  ),
  [Tag.copies]: struct({ leaseMs: u32 }),
  [Tag.evicted]: struct({ nonce: u32 }),
  [Tag.leaves]: struct({
    leaves: list(1, limits.leavesPerFrameMax, struct({ leaf: u16, records })),
  }),
  [Tag.suspect]: struct({ boot: bootId }),
  [Tag.pingRequest]: struct({ nonce: u32, boot: bootId }),
  [Tag.vouch]: struct({ nonce: u32, boot: bootId }),
  [Tag.askMembers]: struct({ nonce: u32, after: bootId }),
  [Tag.members]: mapped(
    struct({
      nonce: u32,
      flags: checked(u8, (flags) => flags <= 3),
      members: list(0, limits.membersPerFrameMax, member),
    }),
    ({ flags, ...body }) => ({ ...body, more: (flags & 1) !== 0, isSearching: (flags & 2) !== 0 }),
    (frame) => ({ ...frame, flags: (frame.more ? 1 : 0) | (frame.isSearching ? 2 : 0) }),
  ),
  [Tag.receipt]: {
    write(writer, frame) {
      writer.hex(frame.boot);
      writer.u48(frame.first);
      writer.u48(frame.last);
      writer.u32(frame.nonce);
      writer.u48(frame.echoMs);
    },
    read(reader) {
      const [boot, first, last] = [reader.hex(12), reader.u48(), reader.u48()];
      return { tag: Tag.receipt, boot, first, last, nonce: reader.u32(), echoMs: reader.u48() };
    },
  },
  [Tag.commit]: struct({ nonce: u32, isAwaited: flag, committed: u48, settled: u48, sentMs: u48 }),
  [Tag.claim]: struct({ term: u32 }),
  [Tag.consent]: struct({ term: u32, isGiven: flag }),
  [Tag.acquire]: struct({
    term: u32,
    sentMs: u48,
    isPartial: flag,
    wanted: list(0, limits.leasesPerFrameMax, wantedLease),
    released: list(0, limits.leasesPerFrameMax, u32),
  }),
  [Tag.grant]: struct({
    boot: bootId,
    term: u32,
    isCautious: flag,
    leases: list(0, limits.leasesPerFrameMax, struct({ ticket: u32, askedMs: u48 })),
  }),
  [Tag.publish]: checked(
    struct({ boot: bootId, first: u48, offset: u48, bytes: payload }),
    // The end offset must fit the u48 of the PUBLISHED reply.
    ({ first, offset, bytes }) => first <= offset && offset + bytes.length < 2 ** 48,
  ),
  [Tag.published]: struct({ boot: bootId, next: u48 }),
  [Tag.echoRequest]: struct({ sentMs: u48 }),
  [Tag.echoReply]: struct({ sentMs: u48 }),
  [Tag.report]: struct({ slow: reported, cutOff: reported }),
  [Tag.missed]: struct({ boots: list(0, limits.missedMax, bootId) }),
  [Tag.history]: history,
};
