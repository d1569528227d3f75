import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

test("all in an archive belongs to root, whoever has made it", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "sessioncast-tar-"));
  t.after(() => rmSync(directory, { recursive: true }));
  chmodSync(directory, 0o777);
  // The first archive loads the modules, since the other user may be unable to read the checkout.
  const script = `import { gzippedTarOf } from "${new URL("../../../src/cli/bundle/tar.ts", import.meta.url)}";
    const entries = [{ path: "lib/a", content: Buffer.from("a") }, { path: "b", linkTo: "lib/a" }];
    const make = () => gzippedTarOf(entries, { directory: process.argv[1], prefix: "top", level: 1 });
    await make();
    if (process.getuid() === 0) process.setgid(65534), process.setuid(65534);
    process.stdout.write(await make());`;
  const input = execFileSync(process.execPath, ["--input-type=module", "-e", script, directory]);
  const listing = execFileSync("tar", ["--numeric-owner", "-tvz"], { input, encoding: "utf8" });
  assert.deepEqual(listing.match(/\d+\/\d+/g), ["0/0", "0/0", "0/0", "0/0"]);
});
