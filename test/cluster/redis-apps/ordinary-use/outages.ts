/** What happens to the sidecar of a user who is logged in. */
import { strict as assert } from "node:assert";
import { setTimeout as pause } from "node:timers/promises";
import type { SidecarProcess } from "../../../support/processes/sidecar-process.ts";
import { eventually } from "../../../support/until.ts";

export interface Outage {
  /** Its sockets are held, as by systemd. */
  readonly sidecar: SidecarProcess;
  /** Asks the sidecar's app with the user's browser, and throws for an error page. */
  isLoggedIn(): Promise<boolean>;
  /** Checks what the site does while the sidecar cannot answer. */
  whileDown(): Promise<void>;
}

/** A restart holds commands for this long if another request has to finish. */
const drainMs = 3_000;

/** The last one gives up the held sockets. */
export const outages: Record<string, (outage: Outage) => Promise<void>> = {
  async "a restarted sidecar"({ sidecar, isLoggedIn }) {
    await sidecar.kill();
    await sidecar.start();
    // The app finds its connections closed, and then silence. A start itself has no fixed length.
    sidecar.signal("SIGSTOP");
    const resumed = pause(drainMs).then(() => sidecar.signal("SIGCONT"));
    assert(await isLoggedIn().finally(() => resumed));
  },
  "a frozen sidecar"(outage) {
    outage.sidecar.signal("SIGSTOP");
    return endure(outage, () => outage.sidecar.signal("SIGCONT"));
  },
  async "an absent sidecar"(outage) {
    const { sidecar } = outage;
    await sidecar.kill();
    sidecar.held?.close();
    sidecar.held = undefined;
    await endure(outage, () => sidecar.start());
  },
};

async function endure({ isLoggedIn, whileDown }: Outage, end: () => unknown): Promise<void> {
  // After this time, the shipped nginx file no longer tries another server.
  const hang = pause(50_000, undefined, { ref: false }).then(() => assert.fail("the app hangs"));
  await Promise.race([whileDown(), hang]).finally(end);
  const answers = () =>
    isLoggedIn().then(
      () => true,
      () => false,
    );
  await eventually(answers, "the app has reconnected");
  assert(await isLoggedIn(), "the user is still logged in");
}
