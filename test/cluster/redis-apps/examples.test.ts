/** The examples for Spring Boot, PHP and Tomcat in config/examples, started by the commands of their README. */
import { strict as assert } from "node:assert";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { ownCheckout } from "../../support/checkout.ts";
import { procedure } from "../../support/procedures.ts";
import { freeTcpPort, freeUdpPort } from "../../support/processes/free-port.ts";
import { Machine } from "../../support/processes/machine.ts";
import type { TestProcess } from "../../support/processes/test-process.ts";
import { eventually } from "../../support/until.ts";
import { build } from "./app-builds.ts";
import { unlessWanted as skip } from "./app-site.ts";
import { catalina, javaOptions } from "./tomcat-app.ts";
import { Visitor } from "./visitor.ts";

const spring = procedure("config/examples/README.md", "Spring Boot", [2, 0]).shellBlocks;
const tomcat = procedure("config/examples/README.md", "Tomcat", [1, 0]).shellBlocks;
const php = procedure("config/examples/README.md", "PHP", [2, 0]).shellBlocks;

/** Runs the two blocks in two terminals, in a copy of the checkout that has free ports. */
async function startExample(t: TestContext, ofSidecar = "", ofApp = "") {
  const machine = new Machine(t);
  const [port, redisPort] = [await freeTcpPort(), await freeTcpPort()];
  const withPorts = (block: string) =>
    block.replaceAll("3000", `${port}`).replaceAll("6379", `${redisPort}`);
  Object.assign(machine.env, {
    SESSIONCAST_CLUSTER: `test-${process.pid}`,
    SESSIONCAST_GOSSIP_PORT: `${await freeUdpPort()}`,
    SESSIONCAST_SOCKET: `${machine.home}/sidecar.sock`,
    MAVEN_OPTS: `-Duser.home=${homedir()}`,
    JAVA_TOOL_OPTIONS: javaOptions,
  });
  await machine.run(
    "checkout",
    `cp -r ${ownCheckout}/config ${ownCheckout}/package.json .; ln -s ${ownCheckout}/bin .
    grep -rlwIE '3000|6379' config/examples | xargs sed -i 's/3000/${port}/; s/6379/${redisPort}/'`,
  );
  const sidecar = machine.sh("checkout", withPorts(ofSidecar));
  await sidecar.until(() => /\bready\b/.test(sidecar.output), "the sidecar is ready");

  const isUp = (at: Visitor) => at.visit("/").then(Boolean, () => false);
  const start = async (): Promise<TestProcess> => {
    const app = machine.sh("checkout", withPorts(ofApp));
    // Maven may first have to fetch much, so this wait has no deadline.
    while (!(await isUp(new Visitor([port])))) {
      assert(app.running, app.output);
      await pause(100);
    }
    return app;
  };
  const first = await start();
  const restart = async () => {
    await machine.signal(first, "SIGKILL");
    await eventually(async () => !(await isUp(new Visitor([port]))), "the app has ended");
    await start();
  };
  return { port, restart, stopSidecar: () => machine.signal(sidecar, "SIGKILL") };
}

for (const [name, blocks, probe] of [
  ["Spring Boot", spring, ["mvn", "-v"]],
  ["PHP", php, ["php", "--ri", "redis"]],
] as const) {
  test(`the example for ${name} counts visits, also after a restart`, { skip }, async (t) => {
    const missing = build(probe);
    if (missing !== undefined) return t.skip(missing);
    const { port, restart, stopSidecar } = await startExample(t, ...blocks);
    const visitor = new Visitor([port]);
    for (const visits of [1, 2]) assert.equal(await visitor.read("/"), `visit ${visits}`);
    await restart();
    assert.equal(await visitor.read("/"), "visit 3");
    await stopSidecar();
    assert.equal(await visitor.read("/"), 503);
  });
}

test("the example for Tomcat keeps a login and a logout through a restart", { skip }, async (t) => {
  const missing = existsSync(catalina) ? build(["mvn", "-v"]) : "tomcat10-user is not installed";
  if (missing !== undefined) return t.skip(missing);
  const { port, restart } = await startExample(t, spring[0], tomcat[0]);
  const [stays, leaves] = [new Visitor([port]), new Visitor([port])];
  for (const visitor of [stays, leaves]) {
    assert.match(`${await visitor.read("/")}`, /Log in/);
    await visitor.visit("/j_security_check", { j_username: "ada", j_password: "secret" });
    assert.match(`${await visitor.read("/")}`, /ada, visit 1/);
  }
  const readStolen = leaves.steal();
  assert.equal(await leaves.read("/logout.jsp", {}), 302);
  await restart();
  assert.match(`${await readStolen("/")}`, /Log in/);
  assert.match(`${await stays.read("/")}`, /ada, visit 2/);
});
