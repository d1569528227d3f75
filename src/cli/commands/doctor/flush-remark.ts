import { type Fields, numberOf, recordOf } from "../../../monitor/report-fields.ts";
import { count } from "../../output/format.ts";

/** Remarks on the last flush that has ended sessions. Redis does the same, so that is no problem. */
export function flushRemarks({ flush }: Fields): string[] {
  if (flush === undefined) return [];
  const { atMs, by, sessions } = recordOf(flush);
  const time = new Date(numberOf(atMs)).toISOString().replace(/\.\d+/, "");
  return [
    `At ${time}, a Redis client on ${by ?? "an unknown node"} sent FLUSHDB or FLUSHALL, which ended ` +
      `${count(numberOf(sessions), "session")}. If the app does that to clear its cache, give the ` +
      "cache and the sessions different databases.",
  ];
}
