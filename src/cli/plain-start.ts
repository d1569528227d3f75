/**
 * `sessioncast start` without options, as supervisors run it. Apps wait while a sidecar starts, and
 * most of that time goes into loading modules. So this path leaves out yargs and the other commands,
 * and names the daemon's modules here, so that bin/sessioncast.js loads them all in one step.
 */
import "../daemon/sidecar.ts";
import "./process/run-sidecar.ts";
import { start } from "./commands/start.ts";
import { handleOutputErrors } from "./output/output.ts";
import { reportCrashes, reportError } from "./output/report-error.ts";

export async function startPlainly(): Promise<void> {
  handleOutputErrors();
  reportCrashes();
  try {
    await start();
  } catch (error) {
    process.exitCode = reportError(error, "start");
  }
}
