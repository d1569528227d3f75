import type { Survey } from "../../operator-requests.ts";
import { count, isoTime } from "../../output/format.ts";

/** Remarks on the last flush that has ended sessions. Redis does the same, so that is no problem. */
export function flushRemarks(flush: Survey["flush"]): string[] {
  if (!flush) return [];
  const { atMs, by, sessions } = flush;
  return [
    `At ${isoTime(atMs)}, a Redis client on ${by ?? "an unknown node"} sent FLUSHDB or FLUSHALL, which ended ` +
      `${count(sessions, "session")}. If the app does that to clear its cache, give the ` +
      "cache and the sessions different databases.",
  ];
}

/** Only the operator knows what the keys are, and no traffic shows whether a library reuses ids. */
export function unruledRemarks(forms: Survey["forms"] = []): string[] {
  if (forms.length === 0) return [];
  const patterns = forms.map(({ pattern }) => pattern).sort();
  return [
    `Keys like ${patterns.join(", ")} behave like sessions but have no logout rule, so a slow ` +
      "request can undo a logout. One question chooses the rule: when a browser sends the id of a " +
      "session that no longer exists, does your library take a new id, or reuse that one? " +
      '"Rules for your own prefixes" in the manual has the rule for each answer, and for keys that ' +
      "are no sessions.",
  ];
}
