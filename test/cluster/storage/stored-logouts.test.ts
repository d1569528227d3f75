/** A real sidecar keeps the logout of a session that it has not received through a restart. */
import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { limits } from "../../support/limits.ts";
import { DiskSite } from "../../support/processes/disk-site.ts";
import { NetworkLab, withoutLab } from "../../support/processes/network-lab.ts";
import { eventually } from "../../support/until.ts";

const sizeOf = (path: string) => statSync(path, { throwIfNoEntry: false })?.size ?? 0;

for (const signal of ["SIGINT", "SIGKILL"] as const) {
  test(`a logout in a partition outlives ${signal}`, { skip: withoutLab() }, async (t) => {
    const lab = new NetworkLab(2);
    const site = await DiskSite.open();
    t.after(() => site.close().finally(() => lab.remove()));
    const [near, far] = lab.hosts;
    assert(near && far);
    const settings = { SESSIONCAST_GOSSIP_INTERFACE: "auto" };
    const [here, there] = await Promise.all([
      site.add("here", settings, near.prefix).start(),
      site.add("there", settings, far.prefix).start(),
    ]);
    await (await there.client()).create("earlier", {});
    await site.cluster.converged(1);
    lab.part([near], [far]);
    for (const id of ["leaver", "stayer"]) await (await there.client()).create(id, {});
    const oldMs = Date.now() + 4 * limits.clockDriftMsMax;
    await eventually(() => Date.now() > oldMs, "no clock could date the login after the logout");
    const isWritten = (name: string) => () => sizeOf(join(site.directoryOf("here"), name)) > 0;
    await (await here.client()).destroy("made-up");
    await eventually(isWritten("destroys"), "the first deletion is on disk");
    await (await here.client()).destroy("leaver");
    if (signal === "SIGKILL") await eventually(isWritten("destroys.recent"), "it is on disk");
    await here.kill(signal);
    lab.heal();
    await here.start();
    await site.cluster.converged(2);
    assert.equal(await (await there.client()).get("leaver"), undefined);
    assert.notEqual(await (await here.client()).get("stayer"), undefined);
  });
}
