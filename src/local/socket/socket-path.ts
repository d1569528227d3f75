import { existsSync, lstatSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, isAbsolute, join } from "node:path";
import { codeOf } from "../../base/error-code.ts";
import { expandPath } from "../../files/typed-path.ts";
import {
  findProject,
  type ProjectFiles,
  runningProjects,
  stateDirectory,
} from "./project-files.ts";

/** The inputs for choosing a socket path; by default those of this process. */
export interface PathContext {
  readonly environment: {
    readonly SESSIONCAST_SOCKET?: string | undefined;
    readonly XDG_RUNTIME_DIR?: string | undefined;
  };
  /** The id of the user; undefined if the system has none. */
  readonly userId: number | undefined;
  readonly temporaryDirectory: string;
  readonly findProjectSocket?: () => string | undefined;
}

export const systemDirectory = "/run/sessioncast";
const fileName = "sessioncast.sock";
export const systemPath = join(systemDirectory, fileName);

/** A sidecar's default path: the first candidate whose directory this user can own. */
export function daemonSocketPath(context = processContext()): string {
  const { environment, userId } = context;
  const explicit = environment.SESSIONCAST_SOCKET;
  if (explicit) return expandPath(explicit);
  if (userId === 0) return systemPath;
  const ofSession = sessionPath(environment);
  if (ofSession !== undefined) return ofSession;
  // A service manager may have made the directory for the service's own user.
  const ownsSystem = userId !== undefined && ownerOf(systemDirectory) === userId;
  return ownsSystem ? systemPath : temporaryPath(context);
}

/**
 * Where an app looks for its sidecar: at its project's socket, if it has one. Otherwise it is
 * the first candidate that exists, or else one that this user
 * may not see, so that the error can say so. If there is none, it is where a sidecar of the same
 * user would listen. Call it again before each attempt to connect.
 */
export function clientSocketPath(context = processContext()): string {
  const explicit = context.environment.SESSIONCAST_SOCKET;
  if (explicit) return expandPath(explicit);
  const ofProject = context.findProjectSocket?.();
  if (ofProject !== undefined) return ofProject;
  const candidates = socketCandidates(context);
  const path =
    candidates.find(existsSync) ?? candidates.find(isHidden) ?? daemonSocketPath(context);
  if (path !== temporaryPath(context) || isOwn(dirname(path), context)) return path;
  // Another user could create this temporary directory in order to receive sessions. Only root can
  // create the system's directory.
  return systemPath;
}

export function socketCandidates(context = processContext()): string[] {
  const ofSession = sessionPath(context.environment);
  const others = [systemPath, temporaryPath(context)];
  return ofSession === undefined ? others : [ofSession, ...others];
}

/** Returns the socket of `--persist` for the working directory, or for the nearest one above it. */
function findProjectSocket(): string | undefined {
  // A sidecar that was killed leaves its socket behind.
  const isInUse = ({ socket, claim }: ProjectFiles) =>
    existsSync(claim) ||
    (existsSync(socket) && runningProjects().some((running) => running.socket === socket));
  return findProject((files) => isInUse(files) && isOwn(stateDirectory(), processContext()))
    ?.socket;
}

function sessionPath(environment: PathContext["environment"]): string | undefined {
  const { XDG_RUNTIME_DIR: directory = "" } = environment;
  // The XDG specification says to ignore a relative path.
  return isAbsolute(directory) ? join(directory, "sessioncast", fileName) : undefined;
}

function temporaryPath({ temporaryDirectory, userId }: PathContext): string {
  return join(temporaryDirectory, `sessioncast-${userId ?? "user"}`, fileName);
}

function isHidden(path: string): boolean {
  try {
    lstatSync(path);
    return false;
  } catch (error) {
    return codeOf(error) === "EACCES";
  }
}

function isOwn(directory: string, { userId }: PathContext): boolean {
  if (userId === undefined) return true;
  const found = lstatSync(directory, { throwIfNoEntry: false });
  if (found === undefined || !found.isDirectory()) return false;
  return (found.uid === userId || found.uid === 0) && (found.mode & 0o002) === 0;
}

function ownerOf(directory: string): number | undefined {
  return statSync(directory, { throwIfNoEntry: false })?.uid;
}

function processContext(): PathContext {
  return {
    environment: process.env,
    userId: process.getuid?.(),
    temporaryDirectory: tmpdir(),
    findProjectSocket,
  };
}
