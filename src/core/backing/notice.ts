export interface Notice {
  readonly kind: "notice";
  /** The random number of the sender's backing store, or 0 until it has reached it. */
  readonly storeId: number;
  /** All that the sender's stream has carried up to this number is in that store. */
  readonly stored: number;
  /** While some saves fail, it has let go of the others up to this number. */
  readonly released: number | undefined;
  /** All that it held at this stamp time is there as well, whoever had written it. */
  readonly savedTime: number;
  /** By this stamp time it has given up the last write that its stream will never carry, or 0. */
  readonly unsentTime: number;
  /** Whether it holds no stale record, and lacks no write that it knows of. */
  readonly isSound: boolean;
}

/** Records that were complete at this stamp time. */
export interface Copies {
  readonly kind: "copies";
  readonly time: number;
  readonly block: Uint8Array;
}

const Kind = { notice: 1, copies: 2 } as const;
const noticeBytes = 38;
const copiesHeadBytes = 9;

export function encodeNotice(message: Notice | Copies): Uint8Array {
  const isNotice = message.kind === "notice";
  const bytes = new Uint8Array(isNotice ? noticeBytes : copiesHeadBytes + message.block.length);
  const view = new DataView(bytes.buffer);
  view.setUint8(0, Kind[message.kind]);
  view.setFloat64(1, isNotice ? message.stored : message.time);
  if (isNotice) {
    view.setUint32(9, message.storeId);
    view.setUint8(13, Number(message.isSound));
    view.setFloat64(14, message.savedTime);
    view.setFloat64(22, message.unsentTime);
    view.setFloat64(30, message.released ?? 0);
  } else bytes.set(message.block, copiesHeadBytes);
  return bytes;
}

/** Returns the decoded message, or undefined if the bytes are not one. It never throws. */
export function decodeNotice(bytes: Uint8Array): Notice | Copies | undefined {
  if (bytes.length <= copiesHeadBytes) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const number = view.getFloat64(1);
  if (!isWhole(number)) return undefined;
  if (bytes[0] === Kind.copies) {
    return { kind: "copies", time: number, block: bytes.subarray(copiesHeadBytes) };
  }
  if (bytes[0] !== Kind.notice || bytes.length < noticeBytes) return undefined;
  const [storeId, isSound] = [view.getUint32(9), bytes[13] === 1];
  const [savedTime, unsentTime] = [view.getFloat64(14), view.getFloat64(22)];
  const released = view.getFloat64(30);
  if (![savedTime, unsentTime, released].every(isWhole)) return undefined;
  return { kind: "notice", storeId, stored: number, released, savedTime, unsentTime, isSound };
}

function isWhole(number: number): boolean {
  return Number.isSafeInteger(number) && number >= 0;
}
