import { askSurvey } from "../../../client/operator-reports.ts";
import { textsOf } from "../../../monitor/report-fields.ts";

/** Proposes logout rules. That is a remark and no problem, since only the operator knows the keys. */
export async function proposeRules(socket: string | undefined): Promise<string[]> {
  // The stats socket refuses the request.
  const survey = await askSurvey(socket).catch(() => undefined);
  const unruled = textsOf(survey?.unruled);
  if (unruled.length === 0) return [];
  const names = unruled.map((each) => each.replace(/(?<=[^?])\*?\?+\*?$/, "*")).join(", ");
  // The variable replaces the whole setting, and the first match wins.
  const rules = [...textsOf(survey?.logoutRules), ...unruled.map((each) => `never=${each}`)];
  return [
    `Keys like ${names} behave like sessions but have no logout rule, so a slow request can undo a ` +
      "logout. If each login gets a new key, set this on every node, and restart them one by one:",
    `SESSIONCAST_LOCAL_REDIS_LOGOUT_RULES='${rules.join(",").replaceAll("'", `'"'"'`)}'`,
    "If the app keeps the id after a logout, write connection (PHP) or pool instead of never. If the " +
      "keys are named after users, or are no sessions, write off.",
  ];
}
