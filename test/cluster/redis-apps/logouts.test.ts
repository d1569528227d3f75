/** A logout holds in each stack that the manual has a guide for, with the settings of that guide. */
import { test } from "node:test";
import { unlessWanted, withSite } from "./app-site.ts";
import { nodeStacks } from "./logouts/node-stacks.ts";
import { redisStacks } from "./logouts/redis-stacks.ts";
import { tryLogouts } from "./logouts/scenario.ts";

for (const stack of [...redisStacks, ...nodeStacks]) {
  test(`a logout holds in ${stack.name}`, { skip: unlessWanted }, async (t) => {
    const missing = stack.prepare?.();
    if (missing !== undefined) return t.skip(missing);
    await withSite(
      t,
      "sidecars with disks",
      "socket",
      (site) => tryLogouts(t, site, stack),
      stack.settings,
    );
  });
}
