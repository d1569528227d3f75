/**
 * The last step of `npm run build`. It joins the modules of the programs into a few files, because
 * loading hundreds of modules would take most of a start. Names are kept, for stack traces.
 * Packages stay outside, so that npm updates them and the optional ones stay optional.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type BuildOptions, build } from "esbuild";
import { programRoot, programSources } from "../files/program-files.ts";
import { digestFile, digestOfSource } from "./source-digest.ts";

const folder = join(programRoot, "dist/programs");
const start = join(folder, "cjs/start.cjs");

const digest = digestOfSource(programRoot);

const common: BuildOptions = {
  absWorkingDir: join(programRoot, "src"),
  bundle: true,
  packages: "external",
  platform: "node",
  target: "node26",
  minifyWhitespace: true,
  lineLimit: 200,
};

writeFileSync(join(programRoot, "dist/cjs/package.json"), JSON.stringify({ type: "commonjs" }));
rmSync(folder, { recursive: true, force: true });
await Promise.all([
  // These share their chunks, and a command loads only those that it needs.
  build({
    ...common,
    entryPoints: programSources,
    format: "esm",
    splitting: true,
    outdir: join(folder, "esm"),
  }),
  // Apps wait for a plain start, and Node loads one CommonJS file soonest.
  build({
    ...common,
    entryPoints: ["cli/plain-start.ts"],
    format: "cjs",
    outfile: start,
    banner: { js: '"use strict";const ownUrl=require("node:url").pathToFileURL(__filename);' },
    define: { "import.meta.url": "ownUrl" },
  }),
]);

// One wide character makes V8 keep the whole text at two bytes each. esbuild leaves those of regular
// expressions as they are.
const escaped = (character: string) =>
  `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
writeFileSync(start, readFileSync(start, "utf8").replace(/[\u0080-\uffff]/g, escaped));
writeFileSync(join(programRoot, digestFile), digest);
