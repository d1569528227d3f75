/** The steps of the guide for Laravel, in a project that caches its configuration. */
import { strict as assert } from "node:assert";
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync } from "node:fs";
import { codeIn, procedure } from "../../support/procedures.ts";
import { sources } from "./app-builds.ts";
import { appTest, type Server } from "./app-site.ts";
import { startFpm } from "./php-app.ts";
import { laravel } from "./shops/stack-shops.ts";
import { Visitor } from "./visitor.ts";

const { steps, shellBlocks } = procedure(
  "config/manual/stacks/laravel.md",
  "Connect Laravel",
  [1, 5],
);

const run = ({ home }: Server, line: string) => execFileSync("sh", ["-ec", line], { cwd: home });

appTest(
  "Laravel shares sessions once its cache has the guide's settings",
  "socket",
  () => laravel.prepare?.(),
  async (site) => {
    const cacheConfiguration = codeIn(`${steps[3]}`, "artisan");
    const visitsAfterRestart = async () => {
      const ports: number[] = [];
      for (const server of site.servers) {
        await site.stopApp(server);
        ports.push(await startFpm(site, server, "", server.home));
      }
      return await new Visitor(ports).readOnAll("/");
    };
    for (const server of site.servers) {
      // `.ci/install` has taken the first step.
      run(server, `dpkg-query -W ${codeIn(`${steps[0]}`, "apt").replace("apt install", "")}`);
      cpSync(`${sources}/laravel`, server.home, { recursive: true });
      mkdirSync(`${server.home}/bootstrap/cache`);
      run(server, cacheConfiguration);
      const connection = site.snippet(server, "laravel", "'host'");
      site.write(server, "config/database.php", `<?php return ["redis" => [${connection}]];`);
      site.write(server, ".env", `${shellBlocks[0]}`);
    }
    assert.deepEqual(
      await visitsAfterRestart(),
      ["visit 1", "visit 1"],
      "the fourth step is needed",
    );
    for (const server of site.servers) run(server, cacheConfiguration);
    assert.deepEqual(await visitsAfterRestart(), ["visit 1", "visit 2"]);
  },
);
