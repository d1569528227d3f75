/**
 * The sidecar process of `sessioncast/testing`. It reads its settings from the environment, reports
 * when it is ready, and stops when its parent disconnects.
 */
import { once } from "node:events";
import { loadConfiguration } from "../../configuration/configuration.ts";
import { reportError } from "../output/report-error.ts";
import { isolated } from "./isolation.ts";
import { serveUntil } from "./run-sidecar.ts";
import { waitUntilReady } from "./wait-ready.ts";

const stopped = once(process, "disconnect").then(() => "disconnect");
try {
  const loaded = await isolated(loadConfiguration({ environment: process.env, flags: {} }));
  await serveUntil(stopped, loaded, async ({ socketPath: socket }) => {
    await waitUntilReady({ socket, timeoutMs: Number.POSITIVE_INFINITY, pid: process.pid });
    if (process.connected) process.send?.("ready");
  });
} catch (error) {
  process.exit(reportError(error));
}
