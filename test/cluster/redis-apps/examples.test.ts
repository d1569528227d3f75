/** The examples for Spring Boot and PHP in config/examples, built and started as they are. */
import { strict as assert } from "node:assert";
import { cpSync } from "node:fs";
import { join, resolve } from "node:path";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { build, built } from "./app-builds.ts";
import { type AppSite, appTest, type Server } from "./app-site.ts";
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
    `--spring.data.redis.url=redis://:\${REDIS_PASSWORD}@127.0.0.1:${server.port}`,
  ]),
);

const php = resolve("config/examples/php");
const findPhp = () => build(["php", "--ri", "redis"]);

appTest("the example for PHP counts visits", "socket", findPhp, (site) =>
  countVisits(site, ({ socket }, port) => [
    ...["php", "-c", `${php}/php.ini`, "-d", `session.save_path=unix://${socket}`],
    ...["-S", `127.0.0.1:${port}`, "-t", php],
  ]),
);
