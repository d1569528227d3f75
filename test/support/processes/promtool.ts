import { spawnSync } from "node:child_process";

/** Why nothing can be checked as Prometheus would; false: it can. */
export function withoutPromtool(): string | false {
  const { error } = spawnSync("promtool", ["--version"]);
  return error === undefined ? false : "there is no promtool (Debian's package prometheus)";
}

/** What promtool has to say against this input; empty: nothing. */
export function promtool(words: readonly string[], input = ""): string {
  const { status, stdout, stderr } = spawnSync("promtool", words, { input, encoding: "utf8" });
  return status === 0 && stderr === "" ? "" : `${stdout}${stderr}` || `exit code ${status}`;
}
