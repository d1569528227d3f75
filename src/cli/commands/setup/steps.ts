/** The kinds of step in a plan, and the only code of `setup` that changes the server. */
import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { codeOf } from "../../../base/error-code.ts";
import { OperatorError } from "../../../base/operator-error.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { makeWithMode } from "../../../files/permissions.ts";
import { syncDirectory } from "../../../files/sync-directory.ts";
import { ignoredLines, tryStart } from "../../service/next-start.ts";
import { readIfPresent, type Service } from "../../service/service.ts";

interface Write {
  readonly write: string;
  /** It is never printed, since it may be a key. */
  readonly content: string | Buffer;
  readonly mode: number;
  /** The user and group, as chown takes them. The default is root. */
  readonly owner?: string;
  readonly shown?: readonly string[];
}

export type Step = Write | { readonly run: readonly string[] } | { readonly check: Service };

/** Leaves the step out if the file already has that content. */
export function writeIfChanged(step: Write): Step[] {
  return readIfPresent(step.write)?.equals(Buffer.from(step.content)) ? [] : [step];
}

/** Returns the mode and owner that a file has, if it exists. */
export function accessOf(path: string): { mode: number; owner: string } | undefined {
  const found = statSync(path, { throwIfNoEntry: false });
  return found && { mode: found.mode & 0o777, owner: `${found.uid}:${found.gid}` };
}

export function describeStep(step: Step): string {
  if ("check" in step) return "check that the service can start with these settings";
  if ("run" in step) return `run   ${step.run.map(shellWord).join(" ")}`;
  return [`write ${step.write}`, ...(step.shown ?? [])].join("\n        ");
}

export function applyStep(step: Step): void {
  if ("check" in step) check(step.check);
  else if ("run" in step) run(step.run);
  else write(step);
}

function check(service: Service): void {
  const [first] = [...ignoredLines(service), ...tryStart(service)];
  if (first === undefined) return;
  const remedy = "No setting was changed. Correct that, and repeat this command";
  throw new OperatorError(first.code, first.text, remedy);
}

function run([program = "", ...words]: readonly string[]): void {
  // After a plain su, the PATH lacks the programs that manage users.
  const env = { ...process.env, PATH: `${process.env.PATH || "/usr/bin:/bin"}:/usr/sbin:/sbin` };
  const { status, stderr, error } = spawnSync(program, words, { encoding: "utf8", env });
  if (status === 0) return;
  const said = error?.message ?? stderr.trim().replaceAll("\n", " ");
  const fact = `${program} ${words.join(" ")} failed: ${said}`;
  throw new OperatorError("E_SETUP", fact, "Correct that, and repeat this command");
}

/** The file gets its name only when it is complete, and has its mode and owner. */
function write({ write: named, content, mode, owner }: Write): void {
  const path = existsSync(named) ? realpathSync(named) : named;
  const partial = `${path}.partial`;
  try {
    makeWithMode(0o755, () => mkdirSync(dirname(path), { recursive: true }));
    rmSync(partial, { force: true });
    makeWithMode(mode, () => writeFileSync(partial, content, { flag: "wx", flush: true }));
    if (owner !== undefined) run(["chown", owner, partial]);
    renameSync(partial, path);
    syncDirectory(dirname(path));
  } catch (cause) {
    if (cause instanceof OperatorError) throw cause;
    const remedy = "Make its file system writable, or make room there, and repeat this command";
    throw new OperatorError("E_SETUP", `${path} cannot be written (${codeOf(cause)})`, remedy);
  }
}
