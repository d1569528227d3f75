/** The state of a key on one side, or on both sides after the last run. */
export interface Version {
  /** A hash of the key's type and value. */
  readonly digest: string;
  /** The expiry time in milliseconds since 1970, or Infinity. */
  readonly endMs: number;
}

export type Side = "redis" | "sidecar";

/** A write that a run was about to make. The version is undefined for a deletion. */
export interface AnnouncedWrite {
  readonly side: Side;
  readonly version: Version | undefined;
}

/** What the earlier runs have noted of a key. */
export interface History {
  readonly version: Version | undefined;
  readonly announced: AnnouncedWrite | undefined;
}

/** Returns the last version that both sides had. An announced write counts if its side shows it. */
export function baseOf(
  history: History | undefined,
  present: Record<Side, Version | undefined>,
): Version | undefined {
  if (history?.announced === undefined) return history?.version;
  const { side, version } = history.announced;
  return present[side]?.digest === version?.digest ? version : history.version;
}

/** `kept` means that the target has changed or deleted the key itself, and its version wins. */
export type Outcome = "copied" | "removed" | "prolonged" | "shortened" | "unchanged" | "kept";

/** Expiry times that were read at different moments differ by the latency of a reply. */
const slackMs = 1_000;
/** A shortening wins over the other side's renewal only from this size, which no latency explains. */
const clearCutMs = 60_000;

/** Whether the source is as after the last run. Then `merge` changes nothing, whatever the target has. */
export function isAsNoted(source: Version, base: Version, nowMs: number): boolean {
  const isSameEnd = source.endMs === base.endMs || Math.abs(source.endMs - base.endMs) <= slackMs;
  return source.digest === base.digest && isSameEnd && base.endMs > nowMs + slackMs;
}

/**
 * Decides by a three-way merge what happens to a key in the target. Redis does not record when a key
 * was written, so only the version from the last run shows which side has changed it.
 */
export function merge(
  { source, target, base }: Record<"source" | "target" | "base", Version | undefined>,
  nowMs: number,
): Outcome {
  // A key that is missing before its expiry time was deleted. After that time, it has simply expired.
  const isDeleted = base !== undefined && base.endMs > nowMs + slackMs;
  if (source === undefined) {
    if (target === undefined || !isDeleted) return "unchanged";
    return target.digest === base.digest ? "removed" : "kept";
  }
  if (target === undefined) return isDeleted ? "kept" : "copied";
  if (target.digest !== source.digest) return target.digest === base?.digest ? "copied" : "kept";
  return mergeEnds(source.endMs, target.endMs, base?.endMs);
}

/** Apps shorten a TTL to end a session soon. So a shortening wins over a renewal, as a deletion does. */
function mergeEnds(sourceMs: number, targetMs: number, baseMs: number | undefined): Outcome {
  const isLater = sourceMs > targetMs + slackMs;
  if (baseMs === undefined) return isLater ? "prolonged" : "unchanged";
  if (isLater && sourceMs > baseMs + slackMs)
    return targetMs < baseMs - clearCutMs ? "kept" : "prolonged";
  const cutMs = targetMs > baseMs + clearCutMs ? clearCutMs : slackMs;
  return sourceMs < baseMs - cutMs && sourceMs < targetMs - slackMs ? "shortened" : "unchanged";
}
