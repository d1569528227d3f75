/** The steps of the guides that need root and systemd, on two booted servers with the built .deb. */
import { strict as assert } from "node:assert";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { blockIn, firstApp, replay } from "../../support/frameworks/first-app.ts";
import { codeIn, procedure } from "../../support/procedures.ts";
import { type BootedServer, withoutServers } from "../../support/servers/booted-server.ts";
import { buildDeb } from "../servers/deb.ts";
import {
  installApps,
  type ServerSite,
  User,
  withLogs,
  withServers,
} from "../servers/server-site.ts";
import { spring } from "../servers/stacks.ts";
import { build, built } from "./app-builds.ts";
import { unlessWanted } from "./app-site.ts";
import { javaOptions, prepareTomcat, tomcatExample } from "./tomcat-app.ts";

const skip = unlessWanted || withoutServers();
const packages = join(built, "guide-packages");

function onServers(t: TestContext, work: (site: ServerSite) => Promise<void>): Promise<void> {
  if (!existsSync(packages)) buildDeb(packages);
  return withServers(t, { packages, built }, (site) => withLogs(t, site, () => work(site)));
}

/** Takes the steps for systemd, with this `setup` command on the first server. */
async function installSidecars({ servers: [first, second] }: ServerSite, setup = "") {
  const install = "apt install -y /opt/packages/*.deb";
  await first.run(`${install}\n${setup}`);
  second.write("/srv/join", readFileSync(`${first.root}/etc/sessioncast/join`), 0o600);
  await second.run(`${install}; sessioncast setup --join /srv/join`);
}

test("the app of Getting started moves to two servers, and a logout holds", { skip }, (t) =>
  onServers(t, async (site) => {
    const [first, second] = site.servers;
    const move = procedure("config/manual/getting-started.md", "Move to two servers", [0, 4]);
    const [, copy = "", save = "", enable = ""] = move.steps;
    const [makeSecret] = /^.*SESSION_SECRET.*$/m.exec(
      `${procedure("config/manual/getting-started.md", "Run an app", [2, 0]).shellBlocks[0]}`,
    ) ?? [""];
    await installSidecars(site, "sessioncast setup --app-user www-data");
    const directory = codeIn(copy, "/srv");
    for (const server of site.servers) {
      server.write(`${directory}/app.mjs`, firstApp());
      server.write(codeIn(save, "/etc"), blockIn(move, "ini"));
      await server.run(`cd ${directory}; mkdir node_modules; ${makeSecret}
        ln -s /opt/checkout node_modules/sessioncast; ln -s /opt/checkout/node_modules/express* node_modules
        echo silent > ~/.curlrc`);
      await server.run(codeIn(enable, "systemctl"));
      await server.until("curl localhost:3000");
    }

    const [block = ""] = procedure(
      "config/manual/getting-started.md",
      "Check a logout",
      [1, 0],
    ).shellBlocks;
    const cluster = JSON.parse(await first.run("sessioncast stats --json")).cluster;
    // On a busy machine, `doctor` warns until the machine is calm again.
    const calmly = 'until said=$($&); do sleep 1; done; echo "$said"';
    const run = (line: string) => first.run(line.replace(/^sessioncast doctor$/, calmly));
    const check = () => replay(block.replace(/site-\w+/, cluster), run);
    await assert.rejects(check(), { actual: ["nobody"] }, "each server has its own secret");
    const secret = readFileSync(`${first.root}${directory}/.env`);
    second.write(`${directory}/.env`, secret, 0o600);
    await second.shutDown().then(() => second.boot());
    await second.until("curl localhost:3000 && sessioncast wait");
    await check();
  }),
);

test("Spring Boot gets the sidecar's password from its unit", { skip }, async (t) => {
  const missing = spring.prepare();
  if (missing !== undefined) return t.skip(missing);
  const [setup] = procedure(
    "config/manual/stacks/spring-boot.md",
    "Install the sidecars",
    [1, 0],
  ).shellBlocks;
  // The example has taken the first two steps, `ordinary-use` takes the third, and `spring` the last.
  const connect = procedure("config/manual/stacks/spring-boot.md", "Connect the app", [0, 4]);
  const read = (path: string) => readFileSync(`config/examples/spring-boot/${path}`, "utf8");
  const [, artifact] = codeIn(`${connect.steps[0]}`, "spring-boot-starter").split(":");
  assert(read("pom.xml").includes(`<artifactId>${artifact}<`));
  assert(
    read("src/main/resources/application.properties").includes(blockIn(connect, "properties")),
  );
  await onServers(t, async (site) => {
    await installSidecars(site, setup);
    await installApps(site, spring);
    const user = await User.logIn(site);
    for (const _ of [1, 2, 3, 4]) assert.equal(await user.visit("POST"), "ok");
  });
});

const base = "/var/lib/tomcat10";
const context = `${base}/webapps/ROOT/META-INF/context.xml`;
const serverXml = "/etc/tomcat10/server.xml";
const ownCluster = '<Cluster className="org.apache.catalina.ha.tcp.SimpleTcpCluster"/>';
const ownSignOn = "org.apache.catalina.ha.authenticator.ClusterSingleSignOn";

/** Installs Debian's service, with Tomcat's own cluster and the app in `tomcat/`. */
async function installClusteredTomcat(server: BootedServer): Promise<void> {
  const user = '<user username="ada" password="secret" roles="user"/>';
  await server.run(`groupadd adm; mkdir -p /var/lib/ucf /var/cache/debconf /etc/logrotate.d /etc/default
    cp /opt/built/tomcat-service/debconf.conf /etc/; echo silent > ~/.curlrc
    DEBIAN_FRONTEND=noninteractive dpkg -i /opt/built/tomcat-service/*.deb; systemctl stop tomcat10
    echo 'JAVA_OPTS="${javaOptions}"' >> /etc/default/tomcat10
    cp -r /opt/checkout/test/cluster/redis-apps/tomcat/* ${base}/webapps/ROOT/
    echo '<Context><Manager className="org.apache.catalina.ha.session.DeltaManager"/></Context>' > ${context}
    sed -i 's|</tomcat-users>|${user}&|' /etc/tomcat10/tomcat-users.xml
    sed -i 's|port="8080"|port="3000" bindOnInit="false"|; s|defaultHost="localhost">|jvmRoute="${server.name}" &|
      s|</Engine>|${ownCluster}&|; s|</Host>|<Valve className="${ownSignOn}"/>&|' ${serverXml}
    systemctl start tomcat10`);
}

/** Takes the four steps of "Connect Tomcat". Maven needs a network, so it has run on this host. */
async function connectTomcat(server: BootedServer): Promise<void> {
  const connect = procedure("config/manual/stacks/tomcat.md", "Connect Tomcat", [2, 4]);
  const [installJars = "", passPassword] = connect.shellBlocks;
  assert.equal(codeIn(connect.text, "/var/lib"), base);
  server.write(context, `<Context>${blockIn(connect, "xml")}</Context>`);
  server.write(`${base}/redisson.yaml`, blockIn(connect, "yaml"));
  const result = tomcatExample.replace(built, "/opt/built");
  await server.run(`CATALINA_BASE=${base}; cp -r ${codeIn(connect.text, "examples/tomcat")} copy; cd copy
    mvn() { cmp pom.xml ${result}/pom.xml && diff -r src ${result}/src && cp -r ${result}/lib .; }
    ${installJars}${passPassword}`);
}

test("Debian's Tomcat moves from its own cluster to the sidecars", { skip }, async (t) => {
  const missing = prepareTomcat();
  if (missing !== undefined) return t.skip(missing);
  const download = join(built, "tomcat-service");
  mkdirSync(download, { mode: 0o755 });
  const version = "$(dpkg-query -W tomcat10-common | cut -f2)";
  build([
    "sh",
    "-ec",
    `cd ${download}; cp /etc/debconf.conf .; apt-get download tomcat10=${version}`,
  ]);
  const [setup] = procedure(
    "config/manual/stacks/tomcat.md",
    "Install the sidecars",
    [1, 0],
  ).shellBlocks;
  const { steps } = procedure(
    "config/manual/stacks/tomcat.md",
    "From Tomcat's own cluster",
    [0, 4],
  );

  await onServers(t, async (site) => {
    const [first, second] = site.servers;
    const curl = (jar: string, { name }: BootedServer, path: string, options = "") =>
      first.run(`curl -H 'Host: shop' -b ${jar} ${options} ${name}:3000${path}`);
    const logIn = async (jar: string, server: BootedServer) => {
      await curl(jar, server, "/cart.jsp", `-c ${jar}`);
      const form = "-d j_username=ada -d j_password=secret";
      assert.equal(await curl(jar, server, "/j_security_check", `-c ${jar} -L ${form}`), "ada 0");
    };
    const onBoth = (jar: string) =>
      Promise.all(site.servers.map((server) => curl(jar, server, "/cart.jsp")));
    const started = (server: BootedServer) =>
      server.until("curl localhost:3000 || ! systemctl is-active tomcat10");

    for (const server of site.servers)
      await installClusteredTomcat(server).then(() => started(server));
    await logIn("old", first);
    await first.until("curl -H 'Host: shop' -b old app-2:3000/cart.jsp | grep ada");

    await installSidecars(site, setup);
    for (const server of [second, first]) {
      await server.run(`sed -i 's|${ownCluster}||' ${serverXml}`);
      await connectTomcat(server);
      await started(server);
      await assert.rejects(server.run("curl -f localhost:3000"), "the third step is needed");
      const signOn = codeIn(`${steps[2]}`, "org.redisson");
      await server.run(
        `sed -i 's|${ownSignOn}|${signOn}|' ${serverXml}; systemctl restart tomcat10`,
      );
      await started(server);
      const pages = [server === second ? "ada 0" : "form", "form"];
      assert.deepEqual(await onBoth("old"), pages, "the two groups share no sessions");
    }

    for (const jar of ["stays", "leaves"]) await logIn(jar, second);
    assert.deepEqual(await onBoth("leaves"), ["ada 0", "ada 0"]);
    // The guide names the limit of single sign-on, and `tomcat.test.ts` shows it.
    await first.run("sed -i /JSESSIONIDSSO/d stays leaves");
    await second.shutDown();
    assert.equal(await curl("leaves", first, "/logout.jsp"), "bye");
    await second.boot().then(started);
    assert.deepEqual(await onBoth("stays"), ["ada 0", "ada 0"]);
    assert.deepEqual(await onBoth("leaves"), ["form", "form"]);
  });
});
