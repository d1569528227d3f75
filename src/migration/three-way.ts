/** A key as one side has it, or as both had it after the last run. */
export interface Version {
  /** Of its type and value. */
  readonly digest: string;
  /** In milliseconds since 1970; Infinity: never. */
  readonly endMs: number;
}

/** `kept`: the target has changed or deleted the key itself, and that counts. */
export type Outcome = "copied" | "removed" | "prolonged" | "unchanged" | "kept";

/** Ends that were read at different moments differ by the time that a reply takes. */
const slackMs = 1_000;

/**
 * Decides what becomes of a key in the target, by a three-way merge: Redis does not say when a key
 * was written, so only the last run shows which side has changed it.
 */
export function merge(
  { source, target, base }: Record<"source" | "target" | "base", Version | undefined>,
  nowMs: number,
): Outcome {
  // A key that is gone after its end has expired, whereas one that is gone before was deleted.
  const isDeleted = base !== undefined && base.endMs > nowMs + slackMs;
  if (source === undefined) {
    if (target === undefined || !isDeleted) return "unchanged";
    return target.digest === base.digest ? "removed" : "kept";
  }
  if (target === undefined) return isDeleted ? "kept" : "copied";
  if (target.digest !== source.digest) return target.digest === base?.digest ? "copied" : "kept";
  const isUsed = base === undefined || source.endMs > base.endMs + slackMs;
  return isUsed && source.endMs > target.endMs + slackMs ? "prolonged" : "unchanged";
}
