/** `.ci/install` on machines that have some of its packages already. Nothing is installed. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { inCheckout } from "../support/checkout.ts";

/** Returns what a user other than root is told to install, if only these things are there. */
function missingWith(t: TestContext, programs: string[], packages: string[], part = ""): string[] {
  const PATH = mkdtempSync(join(tmpdir(), "sessioncast-install-"));
  t.after(() => rmSync(PATH, { recursive: true }));
  const write = (name: string, script: string) =>
    writeFileSync(join(PATH, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  for (const program of programs) write(program, "");
  write("id", "echo 1000");
  write(
    "dpkg-query",
    `for last; do :; done; case " ${packages.join(" ")} " in *" $last "*) echo installed; esac`,
  );
  const script = inCheckout(".ci/install");
  const { status, stdout } = spawnSync("/bin/bash", [script, part], {
    env: { PATH },
    encoding: "utf8",
  });
  assert.equal(status, 0);
  return stdout.trim().replace(/^.*: /, "").split(" ");
}

for (const [part, programs, packages, had, lacking] of [
  ["", ["php"], [], "php-cli", ["php-redis", "php-nrk-predis"]],
  ["", ["php"], ["php-redis"], "php-redis", ["php-nrk-predis"]],
  ["", ["ruby", "nginx"], [], "nginx-light", ["ruby-redis-rack"]],
  ["apps", ["gem"], ["ruby-devise"], "ruby-devise", ["ruby-redis-actionpack", "ruby-activemodel"]],
  ["apps", ["mariadbd"], [], "mariadb-server-core", ["mariadb-client-core"]],
  ["benches", ["wirefilter"], [], "vde-wirefilter", ["vde2"]],
] as const) {
  test(`a machine with ${had} still gets ${lacking.join(" and ")}`, (t) => {
    const missing = missingWith(t, [...programs], [...packages], part);
    assert.deepEqual(
      [had, ...lacking].filter((name) => missing.includes(name)),
      lacking,
    );
  });
}
