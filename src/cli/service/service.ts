/** What the systemd service would start with, and what it runs with now. */
import { readFileSync } from "node:fs";
import { codeOf } from "../../base/error-code.ts";
import { OperatorError } from "../../base/operator-error.ts";
import { clientSocketPath } from "../../local/socket/socket-path.ts";
import { isInstalled } from "../../monitor/remedies.ts";
import { parseVariables, type Variables } from "./environment-file.ts";
import { askUnit, hasSystemd, type Unit, valuesIn, wordsOf } from "./systemd.ts";

export const serviceSocket = "/run/sessioncast/sessioncast.sock";

export interface Service {
  readonly unit: Unit;
  readonly socket: Unit;
  /** The unit's environment files that exist, by path. */
  readonly files: ReadonlyMap<string, Buffer>;
  readonly environment: Variables;
  /** The source of each credential, by the path at which only the service sees it. */
  readonly credentials: Variables;
}

/**
 * Returns the service if a command means it: it is installed, and the user has neither settings nor
 * a sidecar of their own.
 */
export function meantService(hasFlags: boolean): Service | undefined {
  const isOwn = ([name, value]: [string, unknown]) =>
    name.startsWith("SESSIONCAST_") && value !== serviceSocket;
  if (hasFlags || Object.entries(process.env).some(isOwn) || !hasSystemd()) return undefined;
  if (clientSocketPath() !== serviceSocket) return undefined;
  const service = readService();
  // Without D-Bus, systemd answers only root.
  if (service.unit("LoadState").length === 0 && isInstalled("sessioncast.service")) {
    const fact = "systemctl does not show this user the settings of sessioncast.service";
    throw new OperatorError("E_CONFIG_FILE", fact, "Run this with sudo");
  }
  return service.unit("LoadState").includes("loaded") ? service : undefined;
}

/** Throws an OperatorError if it cannot tell all settings. */
export function readService(): Service {
  const unit = askUnit("sessioncast.service");
  if (unit("ExecStart").some((line) => / start\s+[^\s;]/.test(line))) {
    throw new OperatorError(
      "E_CONFIG_FILE",
      "ExecStart= of sessioncast.service has options, which this command does not read",
      "Move them to /etc/sessioncast/environment, and run systemctl daemon-reload",
    );
  }
  const files = new Map<string, Buffer>();
  const environment = fromPairs(wordsOf(unit, "Environment"));
  for (const entry of unit("EnvironmentFiles")) {
    const path = entry.replace(/ \(ignore_errors=\w+\)$/, "");
    const bytes = readIfPresent(path);
    if (bytes === undefined) continue;
    files.set(path, bytes);
    Object.assign(environment, parseVariables(bytes.toString()));
  }
  const socket = askUnit("sessioncast.socket");
  return { unit, socket, files, environment, credentials: credentialsOf(unit) };
}

/** Returns the environment of the service's process, or undefined if none runs. It needs root. */
export function runningEnvironment({ unit }: Service): Variables | undefined {
  try {
    return fromPairs(readFileSync(`/proc/${unit("MainPID")}/environ`, "utf8").split("\0"));
  } catch {
    return undefined;
  }
}

export function readIfPresent(path: string): Buffer | undefined {
  try {
    return readFileSync(path);
  } catch (cause) {
    const code = codeOf(cause);
    if (code === "ENOENT") return undefined;
    const remedy = code === "EACCES" ? "Run this with sudo" : "Put a regular file there";
    throw new OperatorError("E_CONFIG_FILE", `${path} cannot be read (${code})`, remedy, { cause });
  }
}

/** systemctl does not show credentials, so they are taken from the unit's files. */
function credentialsOf(unit: Unit): Variables {
  const texts = [...unit("FragmentPath"), ...wordsOf(unit, "DropInPaths")].map(readIfPresent);
  const lines = valuesIn(texts.join("\n"), "LoadCredential");
  return fromPairs(
    lines.map((line) => `/run/credentials/sessioncast.service/${line.replace(":", "=")}`),
  );
}

function fromPairs(pairs: readonly string[]): Record<string, string> {
  const valid = pairs.filter((pair) => pair.includes("="));
  return Object.fromEntries(valid.map((pair) => pair.split(/=(.*)/s)));
}
