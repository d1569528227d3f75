/** The files that `--persist` keeps for a project, which is the directory in which it was given. */
import { hash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, isAbsolute, join } from "node:path";

export type ProjectFiles = Record<"directory" | "socket" | "claim" | "disk", string>;

/** What a running sidecar says of itself, in a file that is named after its process id. */
export interface RunningProject {
  readonly directory: string;
  readonly socket: string;
}

const socketName = "project.sock";

/** Where this user's sidecars keep what outlasts them. Throws if the user has no home. */
export function stateDirectory(): string {
  const { XDG_STATE_HOME: named = "" } = process.env;
  return join(isAbsolute(named) ? named : join(homedir(), ".local", "state"), "sessioncast");
}

export function runningDirectory(): string {
  return join(stateDirectory(), "running");
}

/**
 * The files lie outside the project, where no deploy deletes them, no image or commit takes the key,
 * and the socket's path is short enough. While `claim` exists, the project's apps use no other sidecar,
 * even if theirs is restarting.
 */
export function projectFiles(project: string): ProjectFiles {
  const name = hash("sha256", project).slice(0, 12);
  const directory = join(stateDirectory(), name);
  return {
    directory,
    socket: join(directory, socketName),
    claim: join(directory, "claim"),
    disk: join(directory, "disk"),
  };
}

export function isProjectSocket(path: string): boolean {
  return path.endsWith(`/${socketName}`);
}

/** Returns the files of the working directory, or of the nearest one above it, that pass the test. */
export function findProject(test: (files: ProjectFiles) => boolean): ProjectFiles | undefined {
  try {
    for (let project = process.cwd(); ; project = dirname(project)) {
      const files = projectFiles(project);
      if (test(files)) return files;
      if (project === dirname(project)) return undefined;
    }
  } catch {
    // The process has no home or working directory, or may not look at them.
    return undefined;
  }
}

export function runningProjects(): RunningProject[] {
  try {
    return readdirSync(runningDirectory()).flatMap(projectOf);
  } catch {
    return [];
  }
}

function projectOf(pid: string): RunningProject[] {
  try {
    // This throws if the process was killed, and has left its file behind.
    process.kill(Number(pid), 0);
    const file = join(runningDirectory(), pid);
    const project: RunningProject = JSON.parse(readFileSync(file, "utf8"));
    return existsSync(project.socket) ? [project] : [];
  } catch {
    return [];
  }
}
