/** What happens to the second server under its requests. Its app comes back on a new port. */
import { strict as assert } from "node:assert";
import { NginxProcess } from "../../../support/processes/nginx-process.ts";
import type { SidecarProcess } from "../../../support/processes/sidecar-process.ts";
import type { Server } from "../app-site.ts";
import { Visitor } from "../visitor.ts";
import { logIn, type RunningShop, shippedNginx } from "./running-shop.ts";

export const serverLosses: Record<string, (shop: RunningShop) => Promise<void>> = {
  /** It kills a request in flight, as a reload of php-fpm does. */
  async "a reload of the app server"({ site, stack, ports, bystander }) {
    const server = site.servers[1] as Server;
    const visitor = await logIn(ports.slice(1));
    const finish = await site.gate.hold(() => visitor.read("/me?wait=1").catch(() => "killed"));
    await site.stopApp(server);
    await finish();
    await bystander.isServedBy(ports.slice(0, 1));
    ports[1] = await stack.start(site, server);
    const back = new Visitor(ports, visitor.jar);
    assert.equal(await back.read("/put?key=cart"), "ada");
    assert.deepEqual(await back.readOnAll("/get?key=cart"), ["saved", "saved"]);
  },

  /** nginx repeats its pages on the other server, where they are enough to take all workers. */
  async "a server that dies under requests"({ site, stack, ports, bystander }) {
    const [server, sidecar] = [site.servers[1] as Server, site.cluster.nodes[1] as SidecarProcess];
    const upstreams = [`127.0.0.1:${ports[1]}`, `127.0.0.1:${ports[0]} backup`];
    const nginx = await NginxProcess.start(shippedNginx, upstreams);
    try {
      const visitors: Visitor[] = [];
      while (visitors.length < (stack.workers ?? 5)) visitors.push(await logIn([nginx.port]));
      const finishes: (() => Promise<string | number>)[] = [];
      for (const visitor of visitors)
        finishes.push(await site.gate.hold(() => visitor.read("/put?key=report&wait=1")));
      await site.gate.whileOpen(async () => {
        await sidecar.kill("SIGKILL");
        await site.stopApp(server);
        const pages = Promise.all(finishes.map((finish) => finish()));
        await bystander.isServedBy(ports.slice(0, 1));
        assert.deepEqual(new Set(await pages), new Set(["ada"]));
      });
      for (const visitor of visitors) assert.equal(await visitor.read("/get?key=report"), "saved");
    } finally {
      await nginx.close();
      if (!sidecar.running) await sidecar.start();
      await site.stopApp(server);
      ports[1] = await stack.start(site, server);
    }
  },
};
