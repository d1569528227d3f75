/** Keeps a file for each running sidecar of a project, so that apps and commands can tell that it runs. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { shellWord } from "../../base/shell-word.ts";
import { runningDirectory, runningProjects } from "../../local/socket/project-files.ts";
import { clientSocketPath } from "../../local/socket/socket-path.ts";

export function announceProject(socket: string): void {
  try {
    const file = join(runningDirectory(), String(process.pid));
    mkdirSync(runningDirectory(), { recursive: true, mode: 0o700 });
    writeFileSync(file, JSON.stringify({ directory: process.cwd(), socket }));
    process.once("exit", () => rmSync(file, { force: true }));
  } catch {
    // A sidecar also runs without a home, as in a read-only container.
  }
}

/** Says which sidecar a command without `--socket` uses, if it could have meant another. */
export function describeChoice(): string | undefined {
  const projects = runningProjects();
  if (projects.length === 0) return undefined;
  const chosen = clientSocketPath();
  const others = projects.filter(({ socket }) => socket !== chosen);
  if (others.length === 0) return undefined;
  const own = projects.find(({ socket }) => socket === chosen);
  return [
    `sessioncast: using the ${own ? `sidecar of ${own.directory}` : `socket ${chosen}`}`,
    ...others.map(
      ({ directory, socket }) => `  for ${directory}, add --socket ${shellWord(socket)}`,
    ),
  ].join("\n");
}
