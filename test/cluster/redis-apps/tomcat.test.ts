/** What the manual says about a stock Tomcat and the container's own login. */
import { strict as assert } from "node:assert";
import { NginxProcess } from "../../support/processes/nginx-process.ts";
import { eventually } from "../../support/processes/sidecar-process.ts";
import { appTest } from "./app-site.ts";
import { submitForm, tomcat } from "./tomcat-app.ts";
import { Visitor } from "./visitor.ts";

appTest("a stock Tomcat with a FORM login", tomcat.way, tomcat.prepare, async (site, t) => {
  const ports = await tomcat.start(site);
  assert.equal(await submitForm(new Visitor(ports)), 408, "the login needs stickiness");

  const servers = ports.map((port) => `127.0.0.1:${port}`);
  const nginx = await NginxProcess.start("config/nginx-ip-hash.conf", servers);
  t.after(() => nginx.close());
  const logIn = async (): Promise<Visitor> => {
    const sticky = new Visitor([nginx.port]);
    assert.equal(await submitForm(sticky), 302);
    assert.equal(await sticky.read("/cart.jsp"), "ada 0\n");
    return new Visitor(ports, sticky.jar);
  };
  for (const leaveAt of [0, 1, 0, 1, 0]) {
    const visitor = await logIn();
    for (const items of [1, 2, 3]) {
      assert.equal(await visitor.read("/cart.jsp", {}), `ada ${items}\n`);
      assert.deepEqual(await visitor.readOnAll("/cart.jsp"), Array(2).fill(`ada ${items}\n`));
    }
    const copy = visitor.jar.copy();
    assert.equal(await new Visitor(ports.slice(leaveAt), visitor.jar).read("/logout.jsp"), "bye\n");
    for (const port of ports) {
      const readStolen = () => new Visitor([port], copy.copy()).read("/cart.jsp");
      await eventually(async () => (await readStolen()) === "form\n", "the logout holds");
    }
  }

  const survivor = await logIn();
  assert.equal(await survivor.read("/cart.jsp", {}), "ada 1\n");
  for (const server of site.servers) await site.stopApp(server);
  const restarted = new Visitor(await tomcat.start(site), survivor.jar);
  assert.deepEqual(await restarted.readOnAll("/cart.jsp"), ["ada 1\n", "ada 1\n"]);
});
