/** The entry point of the bridge process. A sidecar starts it, and it exits with that sidecar. */
import { setTimeout as pause } from "node:timers/promises";
import { groupSignals } from "../base/group-signals.ts";
import { Bridge } from "./bridge.ts";
import type { FromBridge, ToBridge } from "./bridge-messages.ts";
import { limits } from "./limits.ts";

let bridge: Bridge | undefined;
/** Aborts the pause before the next check of the engine. */
let hurry = new AbortController();

function send(message: FromBridge): void {
  if (process.connected) process.send?.(message, undefined, undefined, () => {});
}

async function watch(started: Bridge): Promise<never> {
  // A check may take several timeouts, and the sidecar must know that this process is alive.
  setInterval(() => send(started.status), limits.bridgeSilentMsMax / 4);
  for (;;) {
    await started.look();
    send(started.status);
    hurry = new AbortController();
    await pause(limits.bridgeLookMs, undefined, { signal: hurry.signal }).catch(() => {});
  }
}

process.on("message", (message: ToBridge) => {
  if (message.kind === "verdict") {
    if (bridge !== undefined) bridge.verdict = message;
    hurry.abort();
  } else if (message.kind !== "settings") {
    void bridge?.run(message, () => send({ kind: "large", ticket: message.ticket })).then(send);
  } else if (bridge !== undefined) bridge.change(message);
  else {
    bridge = new Bridge(message);
    void watch(bridge);
  }
});
process.on("disconnect", () => process.exit(0));
for (const signal of groupSignals) process.on(signal, () => {});
