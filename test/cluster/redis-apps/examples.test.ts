/** The examples for Spring Boot, PHP and Tomcat in config/examples, built and started as they are. */
import { strict as assert } from "node:assert";
import { cpSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { build, built } from "./app-builds.ts";
import { type AppSite, appTest, type Server } from "./app-site.ts";
import { runTomcat, tomcat, tomcatExample } from "./tomcat-app.ts";
import { Visitor } from "./visitor.ts";

async function countVisits(
  site: AppSite,
  commandOf: (server: Server, port: number) => string[],
): Promise<void> {
  const start = async (server: Server) => {
    const port = await freeTcpPort();
    return await site.start(server, port, commandOf(server, port));
  };
  const visitor = new Visitor(await Promise.all(site.servers.map(start)));
  for (const visits of [1, 2, 3]) assert.equal(await visitor.read("/"), `visit ${visits}`);
}

const spring = join(built, "spring-example");

/** Maven writes into the project, so it gets a copy. */
function buildSpring(): string | undefined {
  cpSync("config/examples/spring-boot", spring, { recursive: true });
  return build(["mvn", "-q", "-B", "-f", spring, "package"]);
}

appTest("the example for Spring Boot counts visits", "port", buildSpring, (site) =>
  countVisits(site, (server, port) => [
    ...["java", "-XX:TieredStopAtLevel=1", "-jar", `${spring}/target/app.jar`],
    `--server.port=${port}`,
    `--spring.data.redis.port=${server.port}`,
  ]),
);

const php = resolve("config/examples/php");
const findPhp = () => build(["php", "--ri", "redis"]);

appTest("the example for PHP counts visits", "socket", findPhp, (site) =>
  countVisits(site, ({ socket }, port) => [
    ...["php", "-c", `${php}/php.ini`, "-d", `session.save_path=unix://${socket}`],
    ...["-d", `auto_prepend_file=${resolve("config/php-prepend.php")}`],
    ...["-S", `127.0.0.1:${port}`, "-t", php],
  ]),
);

appTest(
  "the example for Tomcat keeps a login and a logout",
  "port",
  tomcat.prepare,
  async (site) => {
    const start = async (server: Server) => {
      const port = await freeTcpPort();
      cpSync(tomcatExample, server.home, { recursive: true });
      const read = (name: string) => readFileSync(join(tomcatExample, name), "utf8");
      site.write(server, "conf/server.xml", read("conf/server.xml").replace("3000", `${port}`));
      site.write(server, "redisson.yaml", read("redisson.yaml").replace("6379", `${server.port}`));
      return [await runTomcat(site, server, port)];
    };
    const first = await start(site.servers[0] as Server);
    const [stays, leaves] = [new Visitor(first), new Visitor(first)];
    for (const visitor of [stays, leaves]) {
      assert.match(`${await visitor.read("/")}`, /Log in/);
      await visitor.visit("/j_security_check", { j_username: "ada", j_password: "secret" });
      assert.match(`${await visitor.read("/")}`, /ada, visit 1/);
    }
    const stolen = leaves.jar.copy();
    assert.equal(await leaves.read("/logout.jsp", {}), 302);
    const second = await start(site.servers[1] as Server);
    assert.match(`${await new Visitor(second, stolen).read("/")}`, /Log in/);
    assert.match(`${await new Visitor(second, stays.jar).read("/")}`, /ada, visit 2/);
  },
);
