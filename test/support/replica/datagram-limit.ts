import { type Frame, Tag } from "../../../src/protocol/frames.ts";
import { limits } from "../../../src/protocol/limits.ts";

/** Only a block that has run out of fragments may exceed the host's MTU, so that IP fragments it. */
export function datagramBytesMaxOf(frames: readonly Frame[], hostBytesMax: number): number {
  const most = limits.fragmentsPerMessageMax;
  const isOutOfFragments = (frame: Frame) =>
    frame.tag === Tag.fragment && [most - 1, most].includes(frame.count);
  return frames.some(isOutOfFragments) ? limits.datagramBytesMax : hostBytesMax;
}
