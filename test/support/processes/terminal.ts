import { spawnSync } from "node:child_process";

/** The program `script` gives a test a terminal. */
export const withoutTerminal =
  spawnSync("script", ["--version"]).status !== 0 && "script is missing";
