import type { Survey } from "../../operator-requests.ts";
import { count } from "../../output/format.ts";

/** Remarks on the last flush that has ended sessions. Redis does the same, so that is no problem. */
export function flushRemarks(flush: Survey["flush"]): string[] {
  if (!flush) return [];
  const { atMs, by, sessions } = flush;
  const time = new Date(atMs).toISOString().replace(/\.\d+/, "");
  return [
    `At ${time}, a Redis client on ${by ?? "an unknown node"} sent FLUSHDB or FLUSHALL, which ended ` +
      `${count(sessions, "session")}. If the app does that to clear its cache, give the ` +
      "cache and the sessions different databases.",
  ];
}
