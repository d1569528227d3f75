/** The guide's variant for Tomcat 9. Debian has no service of it, so its jars come from Maven. */
import { strict as assert } from "node:assert";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { codeIn, procedure } from "../../support/procedures.ts";
import { build, built } from "./app-builds.ts";
import type { AppSite, Server } from "./app-site.ts";
import { buildJars, deployApp, installTomcat, javaOptions } from "./tomcat-app.ts";

const version = "9.0.125";
const variant = "-9";
const home = join(built, "tomcat-9-home");

/** Jasper brings the rest of Tomcat with it. */
const serverPom = `<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>test</groupId><artifactId>tomcat</artifactId><version>1</version>
  <dependencies><dependency>
    <groupId>org.apache.tomcat.embed</groupId><artifactId>tomcat-embed-jasper</artifactId>
    <version>${version}</version>
  </dependency></dependencies>
</project>`;

export function prepareTomcat9(): string | undefined {
  const { steps } = procedure("config/manual/stacks/tomcat.md", "Connect Tomcat", [2, 4]);
  const [step = ""] = steps;
  const manager = codeIn(step, "redisson-tomcat");
  const [, from = "", to = "", file] =
    /change `(\w+)` to `(\w+)` in `(\S+)`/.exec(step) ?? assert.fail(step);
  mkdirSync(home, { recursive: true });
  writeFileSync(join(home, "pom.xml"), serverPom);
  const fetch = ["dependency:copy-dependencies", `-DoutputDirectory=${home}/jars`];
  return (
    buildJars(variant, {
      [codeIn(step, ".xml")]: (pom) =>
        pom.replace(/10\.1\.\d+/, version).replace(manager, manager.replace("10", "9")),
      [`src/main/java/sessioncast/${file}`]: (valve) => valve.replaceAll(from, to),
    }) ?? build(["mvn", "-q", "-B", "-f", `${home}/pom.xml`, ...fetch])
  );
}

export async function startTomcat9(site: AppSite, server: Server): Promise<number> {
  const port = await installTomcat(site, server, variant);
  deployApp(site, server);
  return await site.start(server, port, [
    ...["java", ...javaOptions.split(" "), `-Djava.io.tmpdir=${server.home}/temp`],
    ...[`-Dcatalina.home=${home}`, `-Dcatalina.base=${server.home}`],
    // These jars have no separate bootstrap, so Tomcat sees only what is on its own class path.
    ...["-cp", `${home}/jars/*:${server.home}/lib/*`, "org.apache.catalina.startup.Bootstrap"],
  ]);
}
