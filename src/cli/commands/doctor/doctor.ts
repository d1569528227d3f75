import type { Command } from "../../arguments/command.ts";
import {
  checkMeantService,
  configurationOptions,
  loadFromArguments,
} from "../../arguments/configuration-options.ts";
import { jsonOption } from "../../arguments/shared-options.ts";
import { print, printJson } from "../../output/output.ts";

const options = { ...configurationOptions, ...jsonOption };

export const doctorCommand: Command<typeof options> = {
  command: "doctor",
  options,
  describe: "List the local node's problems and their fixes, worst first",
  builder: (yargs) =>
    yargs
      .example("$0 doctor", "exit code 0 only if there are no problems")
      .example(
        "$0 doctor --config sessioncast.json",
        "if no sidecar runs, check that one could start",
      )
      .example("$0 doctor --json", "print JSON for scripts"),
  handler: async (argv) => {
    const { examine, examineService, formatExamination } = await import("./examination.ts");
    const examined =
      (await examineService(() => checkMeantService(argv))) ??
      (await examine(() => loadFromArguments(argv), argv.socket));
    const ofOptions = examined.node === undefined ? [] : await remarksOnOptions(argv);
    const found = { ...examined, remarks: [...examined.remarks, ...ofOptions] };
    if (argv.json) printJson(found);
    else print(formatExamination(found));
    if (found.problems.length > 0) process.exitCode = 1;
  },
};

/** A running node is examined as it is, so the operator is told of the options that it does not have. */
async function remarksOnOptions(
  argv: Parameters<typeof loadFromArguments>[0],
): Promise<readonly string[]> {
  const loaded = await loadFromArguments(argv).catch(() => undefined);
  const entries = loaded?.entries.filter(
    ({ key, origin }) => origin === "flag" && key !== "local.socket",
  );
  if (loaded === undefined || !entries?.length) return [];
  const { compareWithRunning } = await import("../config/running-settings.ts");
  return (await compareWithRunning({ ...loaded, entries }, false)).remarks;
}
