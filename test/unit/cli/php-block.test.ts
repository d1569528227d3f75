import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { phpCommands } from "../../../src/cli/commands/setup/php-block.ts";
import { programRoot } from "../../../src/files/program-files.ts";
import { settingOf, settingsOf } from "../../support/processes/unit-file.ts";

for (const unit of ["php8.2-fpm", "apache2"]) {
  test(`the block for PHP makes ${unit} stop before the sidecar`, (t) => {
    const units = mkdtempSync(join(tmpdir(), "sessioncast-units-"));
    t.after(() => rmSync(units, { recursive: true }));
    const php = { version: "8.2", directory: "/etc/php/8.2/any", unit, prepended: "" };
    const script = phpCommands([php], join(programRoot, "config"), "/run/sessioncast/redis.sock")
      .filter((line) => line.includes("/etc/systemd/system"))
      .map((line) => line.replaceAll("/etc/systemd/system", units));
    execFileSync("sh", ["-ec", script.join("\n")]);
    const dropIn = readFileSync(join(units, `${unit}.service.d/sessioncast.conf`), "utf8");
    assert.equal(settingOf(settingsOf(dropIn, "Unit"), "After"), "sessioncast.service");
    assert(!settingOf(settingsOf(dropIn, "Unit"), "Before").includes(unit));
  });
}
