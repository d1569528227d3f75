/** `npm run generate` runs this. It rewrites the generated files that are out of date. */
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { generatedFiles } from "./generated-files.ts";

for (const { url, present, wanted } of generatedFiles()) {
  if (present === wanted) continue;
  writeFileSync(url, wanted);
  process.stdout.write(`wrote ${fileURLToPath(url)}\n`);
}
