import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { test } from "node:test";
import { programFile } from "../../../src/files/program-files.ts";
import { requireBuild } from "../../support/checkout.ts";

const folder = dirname(programFile("main"));
/** Only the table of Redis commands has this text. */
const ofCommandTable = 'name:"zadd"';

/** Returns the text of a built file, and of all files that load before it runs. */
function codeLoadedBy(name: string): string {
  const names = new Set([name]);
  let code = "";
  for (const each of names) {
    const text = readFileSync(join(folder, each), "utf8");
    for (const [, imported = ""] of text.matchAll(/(?:from|import)\s*"\.\/([^"]+)"/g))
      names.add(imported);
    code += text;
  }
  return code.replaceAll(/\\?\n/g, "");
}

function fileOf(module: string): string {
  requireBuild();
  const name = readdirSync(folder).find((each) => each.startsWith(`${module}-`));
  assert.ok(name, `${module} has no file of its own`);
  return name;
}

test("the command line loads the commands of Redis only where it needs them", () => {
  assert.ok(codeLoadedBy(fileOf("check-fit")).includes(ofCommandTable));
  const others = ["examination", "find-session", "move-keys"].map(fileOf);
  for (const name of [basename(programFile("main")), ...others])
    assert.ok(!codeLoadedBy(name).includes(ofCommandTable), `${name} loads the command table`);
});

test("the command line loads the table of session libraries only for a command that needs it", () => {
  const ofLibraries = "PHPREDIS_SESSION:";
  assert.ok(codeLoadedBy(fileOf("find-session")).includes(ofLibraries));
  assert.ok(!codeLoadedBy(basename(programFile("main"))).includes(ofLibraries));
});
