/**
 * The process in which `sessioncast run` has its sidecar. It is sent the configuration, answers
 * with the path of the socket, and stops when the channel to its parent closes, on purpose or since
 * that has died. Signals to a whole group of processes are for the app: it has sessions to save.
 * So the parent says in a message if it was SIGTERM that ended the app.
 */
import { once } from "node:events";
import type { LoadedConfiguration } from "../../configuration/configuration.ts";
import { handleOutputErrors } from "../output/output.ts";
import { reportCrashes, reportError } from "../output/report-error.ts";
import { serveUntil } from "./run-sidecar.ts";

handleOutputErrors();
reportCrashes();
for (const name of ["SIGTERM", "SIGINT"]) process.on(name, () => {});
let reason = "disconnect";
process.on("message", (message) => {
  if (message === "SIGTERM") reason = message;
});
const stopped = once(process, "disconnect").then(() => reason);
const [loaded] = (await once(process, "message")) as [LoadedConfiguration];
try {
  await serveUntil(stopped, loaded, ({ socketPath }) => {
    if (process.connected) process.send?.(socketPath);
  });
} catch (error) {
  process.exit(reportError(error));
}
