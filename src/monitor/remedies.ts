import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { codeOf } from "../base/error-code.ts";
import { shellWord } from "../base/shell-word.ts";
import { projectAdviceOf, withoutAdvice } from "../local/socket/connect-failure.ts";
import { socketCandidates } from "../local/socket/socket-path.ts";

/** An error of the client library. */
export interface CodedError extends Error {
  readonly code: string;
}

/** Checks by name, since importing the client library for `instanceof` would slow each command. */
export function isSessioncastError(error: unknown): error is CodedError {
  return error instanceof Error && error.name === "SessioncastError" && codeOf(error) !== undefined;
}

/** Advice for command-line users. It replaces what the client advises apps. */
const remedies: ReadonlyMap<string, string> = new Map([
  ["SESSIONCAST_TIMEOUT", "Try again; if it keeps failing, check the sidecar's log"],
  ["SESSIONCAST_FORBIDDEN", "Name the socket that apps use with --socket (local.socket)"],
  [
    "SESSIONCAST_PROTOCOL",
    "What listens there is another program or another version: compare sessioncast --version, " +
      "or name the sidecar's socket with --socket",
  ],
]);

/** Advice by the system's error code for a failed connection to the socket. */
const remediesByConnectError: ReadonlyMap<string | undefined, string> = new Map([
  ["EACCES", "Run this with sudo, or as a user in the group of the socket and its directory"],
  [
    "ECONNREFUSED",
    "Nobody listens there any more: the log of the sidecar says why; start it again",
  ],
  [undefined, "It is stopped or has too much to do: look at its process and its log"],
]);

export function remedyOf(error: CodedError): string | undefined {
  if (error.message.includes("cannot tell yet")) {
    return "Try again in a moment; warnings in sessioncast stats say what it waits for";
  }
  if (error.message.includes("backing store")) return "See sessioncast doctor";
  if (error.code !== "SESSIONCAST_UNAVAILABLE") return remedies.get(error.code);
  const projectAdvice = projectAdviceOf(error.message);
  if (projectAdvice !== undefined) return projectAdvice;
  if (isServiceDown(error)) {
    return "journalctl --unit sessioncast shows why the service stopped; then run systemctl start sessioncast, or on a new server sessioncast setup";
  }
  if (isHeldWithoutAnswer(error)) {
    return "systemd holds the socket, but the service is starting, failing or busy: see journalctl --unit sessioncast";
  }
  return remediesByConnectError.get(codeOf(error.cause)) ?? missingSocketRemedy();
}

/** A package installs its units in /usr, and all other ways in /etc. */
export function isInstalled(unit: string): boolean {
  const directories = ["/etc/systemd/system", "/usr/lib/systemd/system"];
  return directories.some((directory) => existsSync(resolve(directory, unit)));
}

/** Whether the systemd service is installed, and nobody listens on a default socket path. */
export function isServiceDown({ cause }: Error): boolean {
  if (!(cause instanceof Error && "address" in cause)) return false;
  const isAbsent = codeOf(cause) === "ENOENT" || codeOf(cause) === "ECONNREFUSED";
  return (
    isAbsent &&
    socketCandidates().includes(String(cause.address)) &&
    isInstalled("sessioncast.service")
  );
}

/** Whether the socket unit is installed, and a connection to a default path got no greeting. */
export function isHeldWithoutAnswer(
  { message, cause }: Error,
  unit = "sessioncast.socket",
): boolean {
  const wasConnected = [undefined, "EPIPE", "ECONNRESET"].includes(codeOf(cause));
  const isDefault = socketCandidates().some((path) =>
    withoutAdvice(message).endsWith(` at ${path}`),
  );
  return wasConnected && isDefault && isInstalled(unit);
}

/** Returns advice for a missing socket, and points to a default socket if one exists. */
function missingSocketRemedy(): string {
  const usual = socketCandidates().find(existsSync);
  const start = "Run sessioncast start, or name its socket with --socket";
  return usual === undefined ? start : `${start}; there is one at ${shellWord(usual)}`;
}
