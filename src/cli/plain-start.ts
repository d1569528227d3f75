/**
 * `sessioncast start` without options, as supervisors run it. Apps wait while a sidecar starts, and
 * most of that time goes into loading code. So this program leaves out yargs and the other commands.
 */
import { loadConfiguration } from "../configuration/configuration.ts";
import { handleOutputErrors } from "./output/output.ts";
import { reportCrashes, reportError } from "./output/report-error.ts";
import { runSidecar } from "./process/run-sidecar.ts";

handleOutputErrors();
reportCrashes();
runSidecar(() => loadConfiguration({ environment: process.env, flags: {} })).catch((error) => {
  process.exitCode = reportError(error, "start");
});
