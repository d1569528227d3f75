import type { PackedView, SessionView } from "../../../src/core/commands/commands.ts";
import type { Content } from "../../../src/protocol/delta-codec.ts";
import { type SessionState, wholeDelta } from "../../../src/session/record.ts";
import { deltaCodec } from "../../../src/wire/delta-codec.ts";

/** The view as the store has it, where each attribute is as new as the session. */
export function packedView(view: SessionView): PackedView {
  const { stamp, expiresAtMs } = view;
  const packer = deltaCodec.packer();
  const life = { stamp, alive: true, absoluteDeadlineMs: 0 };
  const attributes = view.attributes.map((attribute) => ({ ...attribute, stamp }));
  packer.add({ id: "s", life, floor: undefined, attributes, expiry: undefined }, Infinity);
  const record = deltaCodec.reader();
  record.open(Buffer.from(packer.take()), 0);
  return { record, expiresAtMs };
}

export function asContent(bytes: Uint8Array): Content {
  return { length: bytes.length, writeTo: (target, at) => target.set(bytes, at) };
}

/** A whole state as the store keeps it, made without the merger. */
export function packedBytes(state: SessionState): Uint8Array {
  const packer = deltaCodec.packer();
  packer.add(wholeDelta(state), Infinity);
  return packer.take();
}
