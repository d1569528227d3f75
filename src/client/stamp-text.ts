import type { Stamp } from "../session/stamp.ts";
import { invalid } from "./errors.ts";

const two32 = 4_294_967_296;

/**
 * Formats a stamp as the opaque text that apps compare and hand back. The time is written in two
 * halves, since small integers convert to text many times faster than large ones.
 */
export function stampText({ time, tag }: Stamp): string {
  const high = Math.floor(time / two32);
  return `${high}-${(time - high * two32) | 0}-${tag}`;
}

/** Throws SESSIONCAST_INVALID, with the option's `name`, if the text is not a stamp. */
export function parseStamp(name: string, text: unknown): Stamp {
  const parts = typeof text === "string" ? /^(\d{1,7})-(-?\d{1,10})-(\d{1,10})$/.exec(text) : null;
  const [high, low, tag] = [Number(parts?.[1]), Number(parts?.[2]), Number(parts?.[3])];
  const time = high * two32 + (low >>> 0);
  const isStamp = low === (low | 0) && Number.isSafeInteger(time) && tag < two32;
  if (!isStamp) throw invalid(`${name} is not a stamp that an earlier write returned`);
  return { time, tag };
}
