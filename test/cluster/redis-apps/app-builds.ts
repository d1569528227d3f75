/** Builds the apps of this folder with packages from their registries, once for each process. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import type { AppSite, Server } from "./app-site.ts";

export const sources = resolve("test/cluster/redis-apps");
/** A process on a host of the lab reaches no registry, and starts what its parent has built. */
const inherited = process.env.APPS_BUILT;
export const built = inherited ?? mkdtempSync(join(tmpdir(), "sessioncast-apps-"));
if (!inherited) process.once("exit", () => rmSync(built, { recursive: true, force: true }));

const done = new Set<string>();

/** Runs commands that have not run yet. Returns which program is missing; other failures throw. */
export function build(...commands: readonly (readonly string[])[]): string | undefined {
  for (const [program = "", ...argv] of commands) {
    const line = [program, ...argv].join(" ");
    if (done.has(line)) continue;
    try {
      const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` };
      execFileSync(program, argv, { stdio: "pipe", encoding: "utf8", env });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return `${program} is not installed`;
      throw error;
    }
    done.add(line);
  }
  return undefined;
}

/** Copies the folder `name` into `built`, and installs what its package-lock.json names. */
export function buildNode(name: string): string | undefined {
  cpSync(join(sources, name), join(built, name), { recursive: true });
  return build(["npm", "ci", "--no-audit", "--no-fund", "--prefix", join(built, name)]);
}

/** The folder `name` has a pom.xml and the class shop.App in App.java. */
export function buildJava(name: string, ...javacOptions: readonly string[]): string | undefined {
  const [from, to] = [join(sources, name), join(built, name)];
  const fetch = ["dependency:copy-dependencies", `-DoutputDirectory=${to}/lib`];
  if (inherited) return undefined;
  return build(
    ["mvn", "-q", "-B", "-f", `${from}/pom.xml`, ...fetch],
    [
      "javac",
      ...javacOptions,
      "-parameters",
      "-proc:none",
      "-cp",
      `${to}/lib/*`,
      "-d",
      to,
      `${from}/App.java`,
    ],
  );
}

/** Compiles a class of the manual for the app `name` on one server. */
export function addJavaClass(site: AppSite, server: Server, name: string, source: string): void {
  const file = site.write(server, "Example.java", source);
  const paths = ["-cp", `${built}/${name}/lib/*`, "-d", `${server.home}/classes`];
  execFileSync("javac", ["-proc:none", ...paths, file], { stdio: "pipe", encoding: "utf8" });
}

/** Starts what `buildJava` has made, and returns its port, which is in the property server.port. */
export async function startJava(
  site: AppSite,
  server: Server,
  name: string,
  ...properties: readonly string[]
): Promise<number> {
  const port = await freeTcpPort();
  const all = [`server.port=${port}`, "server.address=127.0.0.1", `java.io.tmpdir=${server.home}`];
  return await site.start(server, port, [
    ...["java", "-Xmx400m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"],
    ...[...all, ...properties].map((property) => `-D${property}`),
    ...["-cp", `${built}/${name}:${built}/${name}/lib/*:${server.home}/classes`, "shop.App"],
  ]);
}
