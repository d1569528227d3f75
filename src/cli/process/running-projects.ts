/** Keeps a file for each running sidecar of a project, so that commands can say which one they use. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { shellWord } from "../../base/shell-word.ts";
import { clientSocketPath, stateDirectory } from "../../local/socket/socket-path.ts";

interface Project {
  readonly directory: string;
  readonly socket: string;
}

const folder = (): string => join(stateDirectory(), "running");

export function announceProject(socket: string): void {
  try {
    const file = join(folder(), String(process.pid));
    mkdirSync(folder(), { recursive: true, mode: 0o700 });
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

function runningProjects(): Project[] {
  try {
    return readdirSync(folder()).flatMap(projectOf);
  } catch {
    return [];
  }
}

function projectOf(pid: string): Project[] {
  try {
    // This throws if the process was killed, and has left its file behind.
    process.kill(Number(pid), 0);
    const project: Project = JSON.parse(readFileSync(join(folder(), pid), "utf8"));
    return existsSync(project.socket) ? [project] : [];
  } catch {
    return [];
  }
}
