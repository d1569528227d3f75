/**
 * Finds the files that are installed with this program. No other module may look at its own URL,
 * because `build/programs.ts` joins the modules into files that lie elsewhere.
 */
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const ownFile = fileURLToPath(import.meta.url);

/** The directory with package.json. The source is two levels below it, and each build three. */
export const programRoot = join(dirname(ownFile), ownFile.endsWith(".ts") ? "../.." : "../../..");

/** The source of each program that runs in a process of its own, by the program's name. */
export const programSources = {
  main: "cli/main.ts",
  "app-sidecar": "cli/process/sidecar-process.ts",
  "test-sidecar": "cli/process/test-sidecar-process.ts",
  "next-start": "cli/service/next-start-process.ts",
  "package-hook": "cli/bundle/package-hook.ts",
  bridge: "backing/bridge-main.ts",
} as const;

export function programFile(name: keyof typeof programSources): string {
  return join(programRoot, "dist/programs/esm", `${name}.js`);
}

/** Returns the path of a file in another package. Throws if that is not installed. */
export function packageFile(specifier: string): string {
  return createRequire(join(programRoot, "package.json")).resolve(specifier);
}
