/** Compares the manual's references with the code, in both directions. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { type CommandWords, nameOfCommand } from "../../src/cli/arguments/command.ts";
import { createParser } from "../../src/cli/main.ts";
import { severityOf, warningCodes } from "../../src/daemon/health/warning-codes.ts";
import { generatedFiles } from "../generate/generated-files.ts";
import { inCheckout } from "../support/checkout.ts";

const read = (path: string) => readFileSync(inCheckout(path), "utf8");
const reference = (name: string) => read(`config/manual/reference/${name}.md`);

/** Returns the text between this heading and the next one. */
function section(page: string, heading: string): string {
  const found = page.split(/^#+ /m).find((part) => part.startsWith(`${heading}\n`));
  assert(found !== undefined, `there is no section ${heading}`);
  return found;
}

/** Returns the cells of each table row that starts with code. */
function rowsOf(text: string): string[][] {
  const lines = text.split("\n").filter((line) => line.startsWith("| `"));
  return lines.map((line) =>
    line
      .split("|")
      .map((cell) => cell.trim())
      .slice(1, -1),
  );
}

const captures = (text: string, pattern: RegExp) =>
  [...text.matchAll(pattern)].map(([, found = ""]) => found);
const codeIn = (cell = "") => captures(cell, /`([^`]+)`/g);
const namesIn = (text: string) => rowsOf(text).flatMap(([first]) => codeIn(first));

test("the command reference has every command, argument, option and default, and no others", () => {
  const page = reference("commands");
  const commands: CommandWords[] = [];
  createParser(commands);
  const names = commands.map(nameOfCommand).sort();
  assert.deepEqual(captures(page, /^### (.+)$/gm).sort(), names);
  assert.deepEqual(captures(section(page, "Command reference"), /\]\(#(\w+)\)/g).sort(), names);
  const groups = new Map([
    ["configuration options", namesIn(section(page, "Configuration options"))],
    ["Redis options", namesIn(section(page, "Redis options"))],
  ]);
  const shared = [...namesIn(section(page, "Common options")), ...[...groups.values()].flat()];
  for (const command of commands) {
    const name = nameOfCommand(command);
    const text = section(page, name);
    const [usage = ""] = codeIn(text);
    const optionPattern = / \[(--[\w-]+|\w+ options)\]/g;
    assert.equal(usage.replace(optionPattern, ""), `sessioncast ${command.command}`);
    const flags = Object.keys(command.options).map((option) => `--${option}`);
    const listed = captures(usage, optionPattern).flatMap((each) => groups.get(each) ?? each);
    assert.deepEqual(listed.sort(), flags.sort(), `the options of ${name}`);
    const explained = namesIn(text);
    const unexplained = flags.filter((flag) => ![...explained, ...shared].includes(flag));
    const stale = explained.filter((flag) => !flags.includes(flag));
    assert.deepEqual({ name, unexplained, stale }, { name, unexplained: [], stale: [] });
    for (const [option, { default: value }] of Object.entries(command.options)) {
      const meaning = rowsOf(text).find(([first]) => first === `\`--${option}\``)?.[1] ?? "";
      const shown = /Default: `([^`]+)`/.exec(meaning)?.[1];
      assert.equal(shown, value || undefined, `the default of ${name} --${option}`);
    }
  }
});

test("the warning reference has every warning with its severity, and no others", () => {
  const page = reference("warnings");
  const headings = { critical: "Critical warnings", warning: "Other warnings" };
  for (const [severity, heading] of Object.entries(headings)) {
    const codes = warningCodes.filter((code) => severityOf(code) === severity);
    assert.deepEqual(namesIn(section(page, heading)), codes);
  }
});

test("the warning reference has every error code, and no others", () => {
  const paths = readdirSync(inCheckout("src"), { recursive: true, encoding: "utf8" });
  const codes = paths
    .filter((path) => path.endsWith(".ts"))
    .flatMap((path) => captures(read(`src/${path}`), /["(](E_[A-Z_]+)[")]/g));
  const listed = namesIn(section(reference("warnings"), "Errors"));
  assert.deepEqual(listed.sort(), [...new Set(codes)].sort());
});

test("the default configuration and the tables of settings and metrics are current", () => {
  for (const { path, present, wanted } of generatedFiles()) {
    const remedy = "edit the declarations in src/, not the file, and run npm run generate";
    assert(present === wanted, `${path} differs from its declarations: ${remedy}`);
  }
});

test("the reference says what each setting means", () => {
  assert.deepEqual(captures(reference("configuration"), /^\| `(\S+)` .*\| \|.*$/gm), []);
});
