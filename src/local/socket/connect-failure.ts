/** What the client says when it cannot connect. An app's log is where a new user first sees this. */
import { existsSync } from "node:fs";
import { findProject, isProjectSocket } from "./project-files.ts";
import { socketCandidates } from "./socket-path.ts";

const start = "Run sessioncast start, or set SESSIONCAST_SOCKET to the socket of one that runs";

/** A sidecar that is started without `--persist` would lack the project's sessions. */
const projectRemedies = {
  missing:
    "Run sessioncast start --persist in the project, or delete the file claim beside that socket to use another sidecar",
  exited: "It has exited: its log says why; start it again with --persist",
  stopped:
    "This project has persisted sessions: put sessioncast run --persist -- before the command, or run sessioncast start --persist",
} as const;

/** The keys are the system's error codes. There is none if the attempt has timed out. */
const remedies: ReadonlyMap<string | undefined, string> = new Map([
  ["EACCES", "Add the user to the group of the socket and its directory"],
  ["ECONNREFUSED", "It has exited: its log says why; start it again"],
  [undefined, "It is stopped or has too much to do: look at its process and its log"],
]);

export function connectFailure(path: string, code?: string): string {
  const fact =
    code === "EACCES"
      ? `this user may not use the socket ${path}`
      : `no sidecar answers at ${path}`;
  return `${fact}. ${projectRemedy(path, code) ?? remedies.get(code) ?? start}`;
}

function projectRemedy(path: string, code: string | undefined): string | undefined {
  if (code === undefined || code === "EACCES") return undefined;
  if (isProjectSocket(path)) return projectRemedies[code === "ECONNREFUSED" ? "exited" : "missing"];
  const isDefault = socketCandidates().includes(path);
  return isDefault && findProject(({ disk }) => existsSync(disk))
    ? projectRemedies.stopped
    : undefined;
}

/** Returns the advice of a message if it is about `--persist`, which holds for commands too. */
export function projectAdviceOf(message: string): string | undefined {
  return Object.values(projectRemedies).find((each) => message.endsWith(`. ${each}`));
}

/** Removes the advice for apps from a message, so that a command can give its own. */
export function withoutAdvice(message: string): string {
  const advice =
    projectAdviceOf(message) ??
    [start, ...remedies.values()].find((each) => message.endsWith(`. ${each}`));
  return advice === undefined ? message : message.slice(0, -`. ${advice}`.length);
}
