/** `npm run generate` runs this. It rewrites the generated files that are out of date. */
import { writeFileSync } from "node:fs";
import { generatedFiles } from "./generated-files.ts";

for (const { path, present, wanted } of generatedFiles()) {
  if (present === wanted) continue;
  writeFileSync(path, wanted);
  process.stdout.write(`wrote ${path}\n`);
}
