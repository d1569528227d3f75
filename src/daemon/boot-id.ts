import { randomBytes } from "node:crypto";
import type { BootId } from "../protocol/frames.ts";

const timeBytes = 6;
const randomPartBytes = 6;
/** The last four bytes make the tag of the boot's stamps. */
const tagOffset = 8;

/**
 * Returns the start time followed by random bytes. Later boots of a node sort after earlier ones,
 * and ids are unique even if clocks are wrong. Two boots with one id would reuse nonces.
 */
export function newBootId(startedMs: number): BootId {
  return bootIdOf(startedMs, randomBytes(randomPartBytes));
}

/** The boot id for these six random bytes. */
export function bootIdOf(startedMs: number, random: Buffer): BootId {
  const id = Buffer.alloc(timeBytes + randomPartBytes);
  id.writeUIntBE(startedMs, 0, timeBytes);
  random.copy(id, timeBytes);
  // Backdated writes raise the tag of the stamp that they replace. If a high tag left them no room,
  // they would take the next time, and could win against a plain write that they have not seen.
  id.writeUInt8(id.readUInt8(tagOffset) & 0x7f, tagOffset);
  return id.toString("hex");
}
