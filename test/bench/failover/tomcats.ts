/** Starts the Tomcat example on each server, with sidecars or with Tomcat's own cluster. */
import { strict as assert } from "node:assert";
import { randomUUID } from "node:crypto";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { built } from "../../cluster/redis-apps/app-builds.ts";
import { catalina, javaOptions, tomcatExample } from "../../cluster/redis-apps/tomcat-app.ts";
import type { LabHost } from "../../support/processes/network-lab.ts";
import { TestProcess } from "../../support/processes/test-process.ts";
import { eventually } from "../../support/until.ts";
import { redisPort, type Site, startSidecars } from "./stores.ts";

const password = randomUUID();

function edit(path: string, from: string, to: string): void {
  const text = readFileSync(path, "utf8");
  assert(text.includes(from), `${path} has ${from}`);
  writeFileSync(path, text.replace(from, to));
}

function copyExample({ address }: LabHost): string {
  const base = mkdtempSync(join(built, "server-"));
  cpSync(tomcatExample, base, { recursive: true });
  cpSync("test/bench/failover/saves.jsp", `${base}/webapps/ROOT/index.jsp`);
  edit(`${base}/conf/server.xml`, "127.0.0.1", address);
  return base;
}

/** Returns a function that reads the log. */
async function run({ closers }: Site, { prefix }: LabHost, base: string): Promise<() => string> {
  const JAVA_OPTS = `${javaOptions} -Djava.net.preferIPv4Stack=true -Duser.language=en`;
  const env = { ...process.env, CATALINA_BASE: base, REDIS_PASSWORD: password, JAVA_OPTS };
  const tomcat = TestProcess.spawn([...prefix, catalina, "run"], { env });
  closers.push(async () => {
    await tomcat.stop();
    rmSync(base, { recursive: true });
  });
  // Tomcats that start side by side may need longer than `until` waits.
  while (tomcat.running && !tomcat.output.includes("Server startup in")) await pause(100);
  assert(tomcat.running && !tomcat.output.includes("LifecycleException"), tomcat.output);
  return () => tomcat.output;
}

export async function startTomcatExample(site: Site) {
  const passwordFile = join(mkdtempSync(join(built, "password-")), "redis");
  writeFileSync(passwordFile, password, { mode: 0o600 });
  const { leads } = await startSidecars(site, {
    SESSIONCAST_LOCAL_REDIS_PORT: `${redisPort}`,
    SESSIONCAST_LOCAL_REDIS_PASSWORD_FILE: passwordFile,
  });
  await Promise.all(site.servers.map((host) => run(site, host, copyExample(host))));
  return leads;
}

/** What is not named here has Tomcat's defaults: `DeltaManager`, multicast and `TcpFailureDetector`. */
export async function startTomcatCluster(site: Site, sendOptions: number): Promise<undefined> {
  const logs: (() => string)[] = [];
  for (const host of site.servers) {
    const base = copyExample(host);
    const cluster = `
      <Cluster className="org.apache.catalina.ha.tcp.SimpleTcpCluster" channelSendOptions="${sendOptions}">
        <Channel className="org.apache.catalina.tribes.group.GroupChannel">
          <Receiver className="org.apache.catalina.tribes.transport.nio.NioReceiver" address="${host.address}"/>
        </Channel>
      </Cluster>`;
    edit(`${base}/conf/server.xml`, "<Realm", `${cluster}<Realm`);
    edit(`${base}/webapps/ROOT/WEB-INF/web.xml`, "</web-app>", "<distributable/></web-app>");
    const context = '<Context><JarScanner scanClassPath="false"/></Context>';
    writeFileSync(`${base}/conf/context.xml`, context);
    logs.push(await run(site, host, base));
  }
  const knowsAll = (log: () => string) => log().split("member added").length >= logs.length;
  await eventually(() => logs.every(knowsAll), "each Tomcat knows the others");
}
