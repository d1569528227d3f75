import { randomBytes } from "node:crypto";
import type { BootId } from "../protocol/frames.ts";

const timeBytes = 6;
const randomPartBytes = 6;

/**
 * Returns the start time followed by random bytes. Later boots of a node sort after earlier ones,
 * and ids are unique even if clocks are wrong. Two boots with one id would reuse nonces.
 */
export function newBootId(startedMs: number): BootId {
  const id = Buffer.alloc(timeBytes + randomPartBytes);
  id.writeUIntBE(startedMs, 0, timeBytes);
  randomBytes(randomPartBytes).copy(id, timeBytes);
  return id.toString("hex");
}
