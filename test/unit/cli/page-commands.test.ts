/** The commands that the pages show, held against the commands that there are. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { createParser } from "../../../src/cli/main.ts";
import { inCheckout } from "../../support/checkout.ts";

const manual = readdirSync(inCheckout("config"), { recursive: true, encoding: "utf8" }).filter(
  (name) => name.endsWith(".md"),
);
const pages = [
  "README.md",
  "README.zh-CN.md",
  "SECURITY.md",
  ...manual.map((name) => `config/${name}`),
];

/** `sessioncast` and its words, from blocks for a shell and from code within sentences. */
function commandsOf(page: string): string[][] {
  const text = readFileSync(inCheckout(page), "utf8");
  const code = [...text.matchAll(/```(?:sh|console)\n(.*?)```|`([^`\n]+)`/gs)].map(
    (found) => found[1] ?? found[2],
  );
  const lines = code.flatMap((each = "") => each.split(/\n|&&|[;&](?=\s)/));
  return lines.flatMap((line) => {
    const [, words] =
      /^(?:\$ )?(?:npx |docker exec \S+ )?sessioncast ([a-z].*?)(?:\s#.*| -- .*)?$/.exec(
        line.trim(),
      ) ?? [];
    return words === undefined ? [] : [words.trim().split(/\s+/)];
  });
}

function helpOf(name: string): Promise<string> {
  return new Promise((resolve, reject) => {
    createParser([]).parse([name, "--help"], {}, (error, _, output) =>
      error ? reject(error) : resolve(output),
    );
  });
}

test("every command and option in the docs exists [slow]", async () => {
  const commands = pages.flatMap(commandsOf);
  assert.ok(commands.length > 20, `${commands.length} commands`);
  const names = [...new Set(commands.map(([name = ""]) => name))];
  const helps = new Map<string, string>();
  for (const name of names) {
    const stdout = await helpOf(name);
    assert.match(stdout, new RegExp(`^sessioncast ${name}\\b`), `there is a command ${name}`);
    helps.set(name, stdout);
  }
  for (const [name = "", ...words] of commands) {
    for (const option of words.filter((word) => word.startsWith("--"))) {
      const pattern = new RegExp(`(?:^|\\s)${option}\\b`, "m");
      assert.match(helps.get(name) ?? "", pattern, `${name} has ${option}`);
    }
  }
});
