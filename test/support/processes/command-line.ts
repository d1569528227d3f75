import { execFile } from "node:child_process";
import "./state-home.ts";
import { inBuild } from "../checkout.ts";
import { compileCacheFor } from "./compile-cache.ts";

export interface Ending {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** One run of the command line, with no settings but these; `prefix` is a command that runs `bin`. */
export function runCommand(
  words: readonly string[],
  settings: Record<string, string> = {},
  prefix: readonly string[] = [],
  bin: string = inBuild("bin/sessioncast.js"),
): Promise<Ending> {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !name.startsWith("SESSIONCAST_") && name !== "COLUMNS",
  );
  const env = { ...Object.fromEntries(inherited), ...compileCacheFor(prefix), ...settings };
  return new Promise((resolve) => {
    const options = { env, timeout: 600_000, maxBuffer: 2 ** 28 };
    const [file = "", ...argv] = [...prefix, process.execPath, bin, ...words];
    const child = execFile(file, argv, options, (_, stdout, stderr) => {
      resolve({ code: child.exitCode, stdout, stderr });
    });
  });
}
