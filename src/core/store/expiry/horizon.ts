import { type EndTimes, endKinds } from "../../../protocol/frames.ts";
import { limits } from "../../../protocol/limits.ts";

/**
 * The times of the latest ends that the cluster forgets while older copies could be alive. Files
 * from before such an end could undo it. Files that are newer than all of them are safe.
 */
export class Horizon {
  times: EndTimes = noEnds;

  note(kind: keyof EndTimes, endedMs: number): void {
    if (endedMs >= this.times[kind] + 1)
      this.times = { ...this.times, [kind]: Math.floor(endedMs) };
  }

  merge(times: EndTimes, wallMs: number): void {
    for (const kind of endKinds) this.note(kind, Math.min(times[kind], wallMs));
  }

  shift(shifted: (ms: number) => number): void {
    for (const kind of endKinds) this.times = { ...this.times, [kind]: shifted(this.times[kind]) };
  }
}

export const noEnds: EndTimes = { dropped: 0, unaged: 0, endless: 0 };

/** Whether files from `writtenMs`, which are `ageMs` old, may lack an end that is forgotten by now. */
export function outdates(
  ends: EndTimes,
  writtenMs: number,
  ageMs: number,
  retentionMs: number,
): boolean {
  const endless = Math.max(retentionMs, limits.endlessKeptMs);
  const keptMs = { dropped: 0, unaged: retentionMs, endless };
  return endKinds.some((kind) => ends[kind] > writtenMs && ageMs >= keptMs[kind]);
}
