/** What the client says when it cannot connect. An app's log is where a new user first sees this. */
import { isProjectSocket } from "./socket-path.ts";

const start = "Run sessioncast start, or set SESSIONCAST_SOCKET to the socket of one that runs";

export const startProject =
  "Run sessioncast start --persist in the project, or delete the file claim beside that socket to use another sidecar";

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
  return `${fact}. ${remedies.get(code) ?? (isProjectSocket(path) ? startProject : start)}`;
}

/** Removes the advice for apps from a message, so that a command can give its own. */
export function withoutAdvice(message: string): string {
  const advice = [start, startProject, ...remedies.values()].find((each) =>
    message.endsWith(`. ${each}`),
  );
  return advice === undefined ? message : message.slice(0, -`. ${advice}`.length);
}
