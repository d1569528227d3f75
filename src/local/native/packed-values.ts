/** The few values that the sidecar itself reads or writes, in MessagePack as the Node client stores them. */
import type { Value } from "../../session/record.ts";
import { MsgpackReader } from "../protocol/msgpack-reader.ts";
import { MsgpackWriter } from "../protocol/msgpack-writer.ts";

const reader = new MsgpackReader();
const writer = new MsgpackWriter(64);

/** Returns NaN if the value is no number of MessagePack. */
export function unpackNumber(value: Value): number {
  reader.reset(Buffer.from(value, "latin1"), 0, value.length);
  const number = reader.number();
  return reader.finished ? number : Number.NaN;
}

export function packNumber(number: number): Value {
  writer.clear();
  // The client would unpack an integer of 64 bits as a BigInt.
  if (number >= 2 ** 32) writer.float(number);
  else writer.number(number);
  return writer.written().toString("latin1");
}

export function packText(text: string): Value {
  writer.clear();
  writer.text(text);
  return writer.written().toString("latin1");
}
