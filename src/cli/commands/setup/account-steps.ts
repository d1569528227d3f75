/** The part of the plan that makes the service's user, and lets the apps' users open its sockets. */
import { spawnSync } from "node:child_process";
import { statSync } from "node:fs";
import { OperatorError } from "../../../base/operator-error.ts";
import type { Service } from "../../service/service.ts";
import type { Step } from "./steps.ts";

export const settingsDirectory = "/etc/sessioncast";

const ask = (program: string, ...words: string[]) =>
  spawnSync(program, words, { encoding: "utf8" }).stdout?.trim() ?? "";

export const usersIn = (list = ""): string[] => list.match(/[^\s,]+/g) ?? [];

export const hasUser = (user: string): boolean => ask("id", "-u", "--", user) !== "";

export const groupMembers = (): string[] =>
  usersIn(ask("getent", "group", "sessioncast").split(":")[3]);

export function accountSteps({ unit }: Service, appUsers: readonly string[]): Step[] {
  const steps: Step[] = [];
  const run = (line: string, last: string) => steps.push({ run: [...line.split(" "), last] });
  if (ask("getent", "group", "sessioncast") === "") run("groupadd --system", "sessioncast");
  if (ask("getent", "passwd", "sessioncast") === "") {
    const noLogin = "--no-create-home --home-dir / --shell /usr/sbin/nologin";
    run(`useradd --system --gid sessioncast ${noLogin}`, "sessioncast");
  }
  for (const user of appUsers) {
    if (!hasUser(user)) {
      const remedy = "Install the app first, or name the user that it runs as";
      throw new OperatorError("E_SETUP", `this server has no user ${user} (--app-user)`, remedy);
    }
    if (!ask("id", "-Gn", "--", user).split(" ").includes("sessioncast"))
      run("usermod --append --groups sessioncast", user);
  }
  const [group = "sessioncast"] = unit("Group");
  const [, , groupId] = ask("getent", "group", group).split(":");
  const { mode = 0, gid } = statSync(settingsDirectory, { throwIfNoEntry: false }) ?? {};
  const mayEnter = mode & (String(gid) === groupId ? 0o010 : 0o001);
  if (!mayEnter) run(`install -d -m 750 -g ${group}`, settingsDirectory);
  return steps;
}
