import { limits } from "../limits.ts";

/**
 * Whether a renewal that moves a session's end from `endMs` to `nextEndMs` gains too little to be
 * sent. That spares the later requests of one page one of their two calls to the sidecar.
 */
export function isNeedlessRenewal(endMs: number | undefined, nextEndMs: number): boolean {
  if (endMs === undefined) return false;
  const shareMs = (nextEndMs - Date.now()) / limits.touchNeedlessShare;
  return Math.abs(nextEndMs - endMs) <= Math.min(shareMs, limits.touchNeedlessMsMax);
}
