#!/usr/bin/env node
// Node starts a CommonJS program sooner, which counts where a probe runs every few seconds.
const { existsSync } = require("node:fs");
const { join } = require("node:path");
const { pathToFileURL } = require("node:url");

const root = join(__dirname, "..");
const built = join(root, "dist");

function whyNot() {
  if (existsSync(join(built, "programs"))) {
    const { whyNodeIsTooOld } = require(join(built, "cjs/base/node-version.js"));
    return whyNodeIsTooOld(process.versions.node);
  }
  const remedy = existsSync(join(root, "tsconfig.json"))
    ? "this checkout is not built. Run npm ci --include=dev"
    : "this copy has no build. Install a tarball that npm pack made, or allow its scripts";
  return `sessioncast: ${remedy} (E_NOT_BUILT)`;
}

/** Loading all other commands takes longer than the answer to a probe. */
async function isProbe(words) {
  if (words[0] !== "health") return false;
  return require(join(built, "cjs/cli/health-probe.js")).answerProbe(words.slice(1));
}

async function run(words) {
  if (await isProbe(words)) return;
  if (words.length === 1 && words[0] === "start") {
    return require(join(built, "programs/cjs/start.cjs"));
  }
  const { main } = await import(pathToFileURL(join(built, "programs/esm/main.js")).href);
  await main(words);
}

const fact = whyNot();
if (fact === undefined) void run(process.argv.slice(2));
else {
  process.stderr.write(`${fact}\n`);
  process.exitCode = 1;
}
