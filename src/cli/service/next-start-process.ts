/** Checks a start as the service's user. It is a process of its own, since it gives up root. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { OperatorError } from "../../base/operator-error.ts";
import { loadConfiguration } from "../../configuration/configuration.ts";
import { checkStart, type Finding } from "../../daemon/start-check.ts";
import { problemOfError } from "../../monitor/problems.ts";
import { printJson } from "../output/output.ts";
import { settingsOf, type Trial } from "./next-start.ts";

async function findErrors(trial: Trial): Promise<Finding[]> {
  const { environment, credentials, provided } = trial;
  const sources = settingsOf(environment).entries.flatMap(({ key, value }) => {
    const source = credentials[String(value)];
    return typeof source === "string" ? [[key, source] as const] : [];
  });
  const check = () =>
    checkStart(loadConfiguration({ environment, flags: Object.fromEntries(sources) }), provided);
  // The remembered interface is sealed with the key.
  const isOfCredential = ({ code, text }: Finding) =>
    sources.some(([, path]) => text.includes(path) || code === "E_INTERFACE");
  // systemd reads a credential as root, and gives the service a private copy.
  const asRoot = sources.length === 0 ? [] : await check();
  become(trial);
  return [
    ...asRoot.filter((each) => isOfCredential(each) && each.code !== "E_KEY_MODE"),
    ...(await check()).filter((each) => !isOfCredential(each) && each.code.startsWith("E_")),
  ];
}

function become({ user, groups }: Trial): void {
  try {
    const { stdout } = spawnSync("id", ["-G", user], { encoding: "utf8" });
    const all = [...groups, ...(stdout.match(/\d+/g) ?? []).map(Number)];
    process.setgroups?.(all);
    process.setgid?.(all[0] ?? user);
    process.setuid?.(user);
  } catch (cause) {
    const fact = `its user ${user} cannot be used (${(cause as Error).message})`;
    throw new OperatorError("E_SETUP", fact, "Run sessioncast setup");
  }
}

const trial = JSON.parse(readFileSync(0, "utf8")) as Trial;
printJson(await findErrors(trial).catch((error: unknown) => [problemOfError(error)]));
