import assert from "node:assert/strict";
import { test } from "node:test";
import * as stored from "../../../src/base/stored-names.ts";
import { sourceFiles } from "../../tidy/tree.ts";

test("no other source file spells the name of a stored attribute", () => {
  const names = Object.values(stored)
    .flatMap((name) => (typeof name === "string" ? name : Object.values(name)))
    .filter((name) => name.startsWith(stored.reservedPrefix));
  assert(names.length > 20);
  const copies = sourceFiles()
    .filter(({ path }) => path.startsWith("src/") && path !== "src/base/stored-names.ts")
    .flatMap(({ path, text }) =>
      names.flatMap((name) => (text.includes(`"${name}"`) ? `${path}: ${name}` : [])),
    );
  assert.deepEqual(copies, []);
});
