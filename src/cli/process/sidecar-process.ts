/**
 * The sidecar process of `sessioncast run`. It receives the configuration, replies with the socket's
 * path, and stops when its parent disconnects or dies. It ignores signals sent to the process group,
 * because the app must save its sessions first. So the parent sends a message if the app got SIGTERM.
 */
import { once } from "node:events";
import { groupSignals } from "../../base/group-signals.ts";
import type { LoadedConfiguration } from "../../configuration/configuration.ts";
import { handleOutputErrors } from "../output/output.ts";
import { reportCrashes, reportError } from "../output/report-error.ts";
import { serveUntil } from "./run-sidecar.ts";

handleOutputErrors();
reportCrashes();
for (const name of groupSignals) process.on(name, () => {});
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
