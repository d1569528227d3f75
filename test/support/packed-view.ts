import type { PackedView, SessionView } from "../../src/core/commands/commands.ts";
import { deltaCodec } from "../../src/wire/delta-codec.ts";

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
