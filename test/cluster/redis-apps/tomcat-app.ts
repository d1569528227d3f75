/** Debian's Tomcat with the steps of the manual, and the app in `tomcat/`, which has a FORM login. */
import { strict as assert } from "node:assert";
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import type { FinishedApp } from "./active-users.ts";
import { build, built, sources } from "./app-builds.ts";
import { type AppSite, manualBlock, type Server } from "./app-site.ts";
import { Visitor } from "./visitor.ts";

const home = "/usr/share/tomcat10";
export const catalina = `${home}/bin/catalina.sh`;
export const javaOptions = "-Xmx400m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData";
const jarsOf = (variant = "") => join(built, `tomcat${variant}`);
/** Maven writes into the project, so it gets a copy. */
export const tomcatExample = join(built, "tomcat-example");

/** `redisson` replaces the example's version of the client, which reads redisson.yaml. */
export function prepareTomcat(redisson?: string): string | undefined {
  return buildJars(redisson, {
    "pom.xml": (pom) =>
      pom.replace(/(?<=>redisson<\/artifactId>\s*<version>)[^<]+/, redisson ?? "$&"),
  });
}

/** Runs the guide's commands in a copy of the example, after editing some of its files. */
export function buildJars(
  variant: string | undefined,
  edits: Readonly<Record<string, (text: string) => string>>,
): string | undefined {
  if (!existsSync(`${home}/skel`)) return "tomcat10-user is not installed";
  const fetchJars = manualBlock("tomcat", "mvn package");
  const project = tomcatExample + (variant ?? "");
  cpSync("config/examples/tomcat", project, { recursive: true });
  for (const [name, edit] of Object.entries(edits))
    writeFileSync(join(project, name), edit(readFileSync(join(project, name), "utf8")));
  const script = `cd "$0"; CATALINA_BASE=$1\n${fetchJars}`;
  return build(["mvn", "-v"], ["sh", "-ec", script, project, jarsOf(variant)]);
}

function editConf(site: AppSite, server: Server, name: string, from: string, to: string): void {
  const text = readFileSync(join(server.home, "conf", name), "utf8");
  assert(text.includes(from), `${name} has ${from}`);
  site.write(server, `conf/${name}`, text.replace(from, to));
}

/** Makes the server's directory a stock base directory with the guide's jars. Returns its port. */
export async function installTomcat(
  site: AppSite,
  server: Server,
  variant?: string,
): Promise<number> {
  const port = await freeTcpPort();
  cpSync(`${home}/skel`, server.home, { recursive: true });
  cpSync(`${jarsOf(variant)}/lib`, `${server.home}/lib`, { recursive: true });
  mkdirSync(`${server.home}/temp`, { recursive: true });
  const address = `port="${port}" address="127.0.0.1" bindOnInit="false"`;
  editConf(site, server, "server.xml", 'port="8080"', address);
  return port;
}

export async function startTomcat(site: AppSite, server: Server, signOn?: string): Promise<number> {
  const port = await installTomcat(site, server);
  deployApp(site, server, signOn);
  return await runTomcat(site, server, port);
}

/** With the class of a valve for single sign-on, it serves the app under /other too. */
export function deployApp(site: AppSite, server: Server, signOn?: string): void {
  const manager = site.snippet(server, "tomcat", "<Manager");
  const settings = site.snippet(server, "tomcat", "singleServerConfig");
  const root = `${server.home}/webapps/ROOT`;
  cpSync(`${sources}/tomcat`, root, { recursive: true });
  site.write(server, "webapps/ROOT/META-INF/context.xml", `<Context>${manager}</Context>`);
  const edit = (name: string, from: string, to: string) => editConf(site, server, name, from, to);
  // The manual says that this setting of Tomcat's own cluster can stay.
  edit("server.xml", '"localhost">', `"localhost" jvmRoute="jvm${server.index}">`);
  const user = '<user username="ada" password="secret" roles="user"/>';
  edit("tomcat-users.xml", "</tomcat-users>", `${user}</tomcat-users>`);
  site.write(server, "redisson.yaml", settings);
  if (signOn !== undefined) {
    edit("server.xml", "</Host>", `<Valve className="${signOn}"/></Host>`);
    cpSync(root, `${server.home}/webapps/other`, { recursive: true });
  }
}

/** The server's directory is Tomcat's base directory. */
export function runTomcat(site: AppSite, server: Server, port: number): Promise<number> {
  return site.start(server, port, [catalina, "run"], {
    CATALINA_BASE: server.home,
    JAVA_OPTS: javaOptions,
  });
}

/** Opens a protected page and posts the form that comes instead. Returns the status of the POST. */
export async function submitForm(visitor: Visitor): Promise<number> {
  assert.equal(await visitor.read("/cart.jsp"), "form\n");
  const form = { j_username: "ada", j_password: "secret" };
  return (await visitor.visit("/j_security_check", form)).status;
}

export const tomcat: FinishedApp = {
  way: "port",
  prepare: prepareTomcat,
  start: (site) => Promise.all(site.servers.map((server) => startTomcat(site, server))),
  async logIn(visitor, server) {
    // The login needs stickiness, and the pages after it do not.
    const sticky = new Visitor([server], visitor.jar);
    assert.equal(await submitForm(sticky), 303);
    assert.equal(await sticky.read("/cart.jsp"), "ada 0\n");
    let items = 0;
    return async (isPost) => {
      const page = await visitor.read("/cart.jsp", isPost ? {} : undefined);
      assert.equal(page, `ada ${isPost ? ++items : items}\n`);
    };
  },
};
