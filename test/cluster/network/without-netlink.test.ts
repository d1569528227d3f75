/** A unit's `RestrictAddressFamilies` may forbid netlink, without which Node cannot list the interfaces. */
import { strict as assert } from "node:assert";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";

test("without netlink, nodes on loopback work, and any other names the cause", {
  skip: spawnSync("cc", ["--version"]).status !== 0 && "there is no C compiler",
}, async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const library = join(cluster.directory, "no-netlink.so");
  const input =
    "#include <errno.h>\nint getifaddrs(void *list) { errno = EAFNOSUPPORT; return -1; }";
  spawnSync("cc", ["-shared", "-fPIC", "-x", "c", "-o", library, "-"], { input });
  const first = await cluster.add("app-1", { LD_PRELOAD: library }).start();
  await (await first.client()).create("ada", { visits: 1 });
  const byAddress = { LD_PRELOAD: library, SESSIONCAST_GOSSIP_INTERFACE: "127.0.0.1" };
  const second = await cluster.add("app-2", byAddress).start();
  assert.deepEqual((await (await second.client()).get("ada"))?.attributes, { visits: 1 });

  const third = cluster.add("app-3", { ...byAddress, SESSIONCAST_GOSSIP_INTERFACE: "auto" });
  await assert.rejects(third.start(), /cannot list.*AF_NETLINK/);
});
