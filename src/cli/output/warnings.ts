import { type Fields, textsOf } from "../../monitor/report-fields.ts";
import { printable } from "./format.ts";

/** Each with the name that the log has for it, which is missing from older sidecars. */
export function warningTexts({ warnings, warningCodes }: Fields): readonly string[] {
  const codes = textsOf(warningCodes);
  return textsOf(warnings).map((text, at) => {
    return printable(codes[at] === undefined ? text : `${text} (${codes[at]})`);
  });
}

export function formatWarnings(stats: Fields): string {
  const texts = warningTexts(stats);
  if (texts.length === 0) return "warnings  none";
  return ["warnings:", ...texts.map((text) => `  ${text}`)].join("\n");
}
