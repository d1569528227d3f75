/** What `sessioncast --help` prints. yargs can list commands only in one group. */
import { wrap } from "../output/table.ts";
import type { GroupedCommand } from "./command.ts";

/** With less room for a description, it goes under its command. */
const descriptionColumnsMin = 40;

export function formatCommandOverview(
  commands: readonly GroupedCommand[],
  columns: number,
): string {
  const paragraph = (text: string, indent = "") =>
    wrap(text, columns, indent).map((line) => indent + line.trimStart());
  const left = Math.max(...commands.map(({ command }) => `  ${command}  `.length));
  const entry = ({ command, describe }: GroupedCommand): string[] => {
    if (columns - left < descriptionColumnsMin) {
      return [`  ${command}`, ...paragraph(describe, "    ")];
    }
    const [first = "", ...others] = paragraph(describe, " ".repeat(left));
    return [`  ${command}`.padEnd(left) + first.trimStart(), ...others];
  };
  const groups = [...new Set(commands.map(({ group }) => group))].flatMap((title) => [
    `${title}:`,
    ...commands.filter(({ group }) => group === title).flatMap(entry),
    "",
  ]);
  return [
    "sessioncast <command>",
    "",
    ...paragraph("Replicates sessions between app servers, with no central store."),
    "",
    ...groups,
    ...paragraph("sessioncast <command> --help shows the options and examples of a command."),
    ...paragraph("sessioncast --version shows the version."),
  ].join("\n");
}
