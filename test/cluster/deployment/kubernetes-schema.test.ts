/** The manifest against the OpenAPI schemas of Kubernetes, which a package from PyPI contains. */
import { strict as assert } from "node:assert";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { inCheckout } from "../../support/checkout.ts";
import { manifestText, resources } from "../../support/pods/kubernetes-manifest.ts";

const requirements = inCheckout("test/cluster/deployment/kubernetes-schema/requirements.txt");
/** The oldest version that the manifest supports, and the newest that the validator knows. */
const versions = ["1.30", "1.37"];
const directory = mkdtempSync(join(tmpdir(), "sessioncast-schema-"));
after(() => rmSync(directory, { recursive: true, force: true }));

const isInstalled =
  spawnSync("python3", ["-m", "venv", directory]).status === 0 &&
  spawnSync(join(directory, "bin/pip"), ["install", "--no-deps", "-r", requirements]).status === 0;

function validate(text: string, version: string) {
  const file = join(directory, "manifest.yaml");
  writeFileSync(file, text);
  const argv = ["--strict", "--kubernetes-version", version, file];
  return spawnSync(join(directory, "bin/kubernetes-validate"), argv, { encoding: "utf8" });
}

for (const version of versions) {
  describe(`the schema of Kubernetes ${version}`, () => {
    const skip = !isInstalled && "kubernetes-validate cannot be installed here";

    test("accepts the manifest", { skip }, () => {
      const { status, stdout, stderr } = validate(manifestText, version);
      assert.equal(status, 0, stdout + stderr);
      // The validator only warns of a kind that it does not know.
      assert.equal(stdout.match(/ passed for resource /g)?.length, resources.length, stdout);
    });

    test("rejects a misspelled field", { skip }, () => {
      const { status, stdout } = validate(manifestText.replace("preStop:", "preStpo:"), version);
      assert.notEqual(status, 0);
      assert.match(stdout, /preStpo/);
    });
  });
}
