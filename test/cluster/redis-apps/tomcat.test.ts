/** What the manual says about a stock Tomcat and the container's own login. */
import { strict as assert } from "node:assert";
import { runCommand } from "../../support/processes/command-line.ts";
import { NginxProcess } from "../../support/processes/nginx-process.ts";
import { type AppSite, appTest } from "./app-site.ts";
import { prepareTomcat9, startTomcat9 } from "./tomcat-9.ts";
import { startTomcat, submitForm, tomcat } from "./tomcat-app.ts";
import { Visitor } from "./visitor.ts";

const forms = ["form\n", "form\n"];

appTest("a stock Tomcat with a FORM login", tomcat.way, tomcat.prepare, async (site, t) => {
  const ports = await tomcat.start(site);
  assert.equal(await submitForm(new Visitor(ports)), 408, "the login needs stickiness");

  const servers = ports.map((port) => `127.0.0.1:${port}`);
  const nginx = await NginxProcess.start("config/nginx-ip-hash.conf", servers);
  t.after(() => nginx.close());
  const logIn = async (): Promise<Visitor> => {
    const sticky = new Visitor([nginx.port]);
    assert.equal(await submitForm(sticky), 303);
    assert.equal(await sticky.read("/cart.jsp"), "ada 0\n");
    return new Visitor(ports, sticky.jar);
  };
  for (const leaveAt of [0, 1, 0, 1, 0]) {
    const visitor = await logIn();
    for (const items of [1, 2, 3]) {
      assert.equal(await visitor.read("/cart.jsp", {}), `ada ${items}\n`);
      assert.deepEqual(await visitor.readOnAll("/cart.jsp"), Array(2).fill(`ada ${items}\n`));
    }
    const readStolen = visitor.steal();
    assert.equal(await new Visitor(ports.slice(leaveAt), visitor.jar).read("/logout.jsp"), "bye\n");
    assert.deepEqual(await readStolen("/cart.jsp"), forms);
  }

  const survivor = await logIn();
  assert.equal(await survivor.read("/cart.jsp", {}), "ada 1\n");
  for (const server of site.servers) await site.stopApp(server);
  const restarted = new Visitor(await tomcat.start(site), survivor.jar);
  assert.deepEqual(await restarted.readOnAll("/cart.jsp"), ["ada 1\n", "ada 1\n"]);
});

async function logInAtFirst(ports: readonly number[]): Promise<Visitor> {
  const sticky = new Visitor(ports.slice(0, 1));
  assert.equal(await submitForm(sticky), 303);
  assert.equal(await sticky.read("/cart.jsp"), "ada 0\n");
  return new Visitor(ports, sticky.jar);
}

async function destroy(site: AppSite, { jar }: Visitor): Promise<void> {
  const id = `${jar.value("JSESSIONID")}`;
  const [node] = site.cluster.nodes;
  if (node)
    return assert.equal((await runCommand(["destroy", id, "--socket", node.socket])).code, 0);
  const client = await site.connect(0);
  await client.ask("DEL", `redisson:tomcat_session:${id}`);
  client.close();
}

appTest("deleting a session ends its FORM login", tomcat.way, tomcat.prepare, async (site) => {
  const ports = await tomcat.start(site);
  for (const isBusy of [false, true]) {
    const visitor = await logInAtFirst(ports);
    const finish = isBusy ? await site.gate.hold(() => visitor.read("/slow.jsp")) : undefined;
    await destroy(site, visitor);
    await finish?.();
    // The second Tomcat loads what the slow request has left, and saves it as a whole session.
    for (const port of ports.toReversed()) {
      assert.equal(await new Visitor([port], visitor.jar.copy()).read("/cart.jsp"), "form\n");
    }
  }
});

appTest("Tomcat 9 shares a login, and ends it", tomcat.way, prepareTomcat9, async (site) => {
  const ports = await Promise.all(site.servers.map((server) => startTomcat9(site, server)));
  const errorPage = await fetch(`http://127.0.0.1:${ports[0]}/missing`);
  assert.match(await errorPage.text(), /Apache Tomcat\/9\./);
  // Only the logout valve notices a session that was deleted behind Tomcat's back.
  for (const end of [(visitor: Visitor) => visitor.read("/logout.jsp"), destroy.bind(null, site)]) {
    const visitor = await logInAtFirst(ports);
    for (const items of [1, 2]) {
      assert.equal(await visitor.read("/cart.jsp", {}), `ada ${items}\n`);
      assert.deepEqual(await visitor.readOnAll("/cart.jsp"), Array(2).fill(`ada ${items}\n`));
    }
    const readStolen = visitor.steal();
    await end(visitor);
    assert.deepEqual(await readStolen("/cart.jsp"), forms);
  }
});

appTest("Tomcat has the limits that its guide names", tomcat.way, tomcat.prepare, async (site) => {
  const signOn = "org.redisson.tomcat.RedissonSingleSignOn";
  const ports = await Promise.all(site.servers.map((server) => startTomcat(site, server, signOn)));
  const { jar } = await logInAtFirst(ports);
  const first = new Visitor(ports.slice(0, 1), jar);
  for (const _ of [1, 2])
    assert.equal(await first.read("/list.jsp"), "1\n", "a change in place is lost");
  assert.equal(await new Visitor(ports.slice(1), jar).read("/cart.jsp"), "ada 0\n");
  assert.match(`${jar.value("JSESSIONID")}`, /\.jvm0$/, "the route is not rewritten");

  const signOnAtSecond = ({ jar }: Visitor) => {
    const visitor = new Visitor(ports.slice(1));
    visitor.jar.put("JSESSIONIDSSO", `${jar.value("JSESSIONIDSSO")}`);
    return visitor;
  };
  assert.equal(
    await signOnAtSecond(first).read("/other/cart.jsp"),
    "ada 0\n",
    "one login is enough",
  );

  const leaving = await logInAtFirst(ports);
  const thief = signOnAtSecond(leaving);
  assert.equal(await thief.read("/user.jsp"), "ada\n");
  assert.equal(await leaving.read("/logout.jsp"), "bye\n");
  assert.equal(await thief.read("/user.jsp"), "null\n", "a logout ends the single sign-on");

  const late = signOnAtSecond(first);
  await site.stopApp(site.servers[0] ?? assert.fail());
  assert.equal(await new Visitor(ports.slice(1), jar).read("/logout.jsp"), "bye\n");
  assert.equal(await late.read("/user.jsp"), "ada\n", "unless the Tomcat of the login is down");
});
