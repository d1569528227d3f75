/** Finds what would keep the service from starting, without disturbing the one that runs. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { type LoadedConfiguration, loadConfiguration } from "../../configuration/configuration.ts";
import type { ConfigurationKey } from "../../configuration/configuration-schema.ts";
import { readPortAddress } from "../../configuration/loopback-address.ts";
import { accessOf, socketNames } from "../../daemon/local-sockets.ts";
import type { Finding } from "../../daemon/start-check.ts";
import { watchdogSeconds } from "../../daemon/watchdog.ts";
import { programFile } from "../../files/program-files.ts";
import { problemOfError } from "../../monitor/problems.ts";
import { ignoredSettings, type Variables } from "./environment-file.ts";
import { runningEnvironment, type Service } from "./service.ts";
import { listenersOf, wordsOf } from "./systemd.ts";

/** What `next-start-process.ts` reads from its input. */
export interface Trial {
  readonly environment: Variables;
  readonly credentials: Variables;
  readonly user: string;
  readonly groups: readonly string[];
  readonly provided: readonly ConfigurationKey[];
}

export interface NextStart {
  /** Undefined if the settings are invalid. */
  readonly loaded: LoadedConfiguration | undefined;
  readonly findings: readonly Finding[];
  readonly remarks: readonly string[];
}

export function settingsOf(environment: Variables): LoadedConfiguration {
  watchdogSeconds(environment);
  return loadConfiguration({ environment, flags: {} });
}

export function checkNextStart(service: Service): NextStart {
  const isRoot = process.getuid?.() === 0;
  const failures = missingProgram(service);
  const place = [...service.files.keys()].join(", ") || "its unit";
  let loaded: LoadedConfiguration | undefined;
  try {
    loaded = settingsOf(service.environment);
    if (isRoot) failures.push(...tryStart(service), ...readOnlySockets(service, loaded));
  } catch (error) {
    failures.push(problemOfError(error));
  }
  const findings = failures.map(({ code, text }) => ({
    code,
    text: `the service's next start would fail, with the settings in ${place}: ${text}`,
  }));
  findings.push(...ignoredLines(service));
  const verdict = isRoot
    ? `Nothing prevents the service's next start, with the settings in ${place}.`
    : `The service's settings in ${place} are valid. With sudo, its key and ports are checked too.`;
  const remarks = findings.length === 0 ? [verdict] : [];
  if (service.unit("NeedDaemonReload").includes("yes")) {
    remarks.push("Its unit was edited, which counts only after systemctl daemon-reload.");
  }
  return { loaded, findings, remarks };
}

/** Returns the errors that the service's user would meet. It needs root, and valid settings. */
export function tryStart(service: Service): Finding[] {
  const { unit, environment, credentials } = service;
  const loaded = settingsOf(environment);
  const ofUnits = [...hiddenFiles(service, loaded), ...wideSockets(service, loaded)];
  if (ofUnits.length > 0) return ofUnits;
  const [user = unit("LoadState").includes("loaded") ? "root" : "sessioncast"] = unit("User");
  const groups = [...unit("Group"), ...wordsOf(unit, "SupplementaryGroups")];
  const provided = providedSockets(service, loaded);
  const trial: Trial = { environment, credentials, user, groups, provided };
  const output = execFileSync(process.execPath, [programFile("next-start")], {
    input: JSON.stringify(trial),
    cwd: "/",
    env: { RUNTIME_DIRECTORY: "/run/sessioncast" },
  });
  return JSON.parse(output.toString()) as Finding[];
}

/** Returns the sockets and ports that systemd or the running sidecar will hand to the next one. */
function providedSockets(service: Service, next: LoadedConfiguration): ConfigurationKey[] {
  const held = heldSockets(service);
  const running = runningSettings(service, next);
  return next.entries
    .filter(({ key, value }, at) => {
      if (running?.entries[at]?.value === value) return true;
      const text = String(value);
      if (key !== "local.redisPort")
        return held.includes(text) || /^\/run\/sessioncast\//.test(text);
      return held.some((each) => readPortAddress(each)?.port === readPortAddress(text)?.port);
    })
    .map(({ key }) => key);
}

function heldSockets({ socket }: Service): string[] {
  return socket("ActiveState").includes("active") ? listenersOf(socket) : [];
}

/** The sidecar refuses a socket from systemd to which more users can write than its settings allow. */
function wideSockets(
  service: Service,
  { configuration: { local } }: LoadedConfiguration,
): Finding[] {
  const [mode = "0"] = service.socket("SocketMode");
  return socketNames
    .filter((name) => heldSockets(service).includes(local[name]))
    .filter((name) => Number.parseInt(mode, 8) & 0o022 & ~accessOf(local, name).mode)
    .map((name) => ({
      code: "E_SOCKET_MODE",
      text: `systemd gives ${local[name]} the mode ${mode}, wider than the settings allow. Change SocketMode= in sessioncast.socket`,
    }));
}

/** The trial runs outside the unit's sandbox, in which nearly all directories are read-only. */
function readOnlySockets(service: Service, loaded: LoadedConfiguration): Finding[] {
  const { unit, socket } = service;
  const isLoosened = [...unit("ReadWritePaths"), ...unit("BindPaths")].some(
    (paths) => paths !== "-/var/cache/sessioncast",
  );
  if (isLoosened || !unit("ProtectSystem").includes("strict")) return [];
  const usable = [
    "/dev/shm/",
    ...listenersOf(socket),
    ...wordsOf(unit, "RuntimeDirectory").map((name) => `/run/${name}/`),
    ...wordsOf(unit, "StateDirectory").map((name) => `/var/lib/${name}/`),
  ];
  const provided = providedSockets(service, loaded);
  return socketNames
    .filter((name) => !provided.includes(`local.${name}`))
    .map((name) => loaded.configuration.local[name].replace(/^\/var\/run\//, "/run/"))
    .filter((path) => path !== "" && !usable.some((each) => path.startsWith(each)))
    .map((path) => ({
      code: "E_SOCKET_UNUSABLE",
      text: `the service cannot make ${path}. Put it in /run/sessioncast, or add a ListenStream= for it to sessioncast.socket`,
    }));
}

function runningSettings(service: Service, next: LoadedConfiguration) {
  const environment = runningEnvironment(service);
  try {
    return environment && settingsOf(environment);
  } catch {
    // It is of another release, or its configuration file has gone.
    return next;
  }
}

/** Whether the unit's sandbox hides this path. */
export function isHiddenFromService(path: string): boolean {
  return /^\/(?:home|root|run\/user|tmp|var\/tmp)\//.test(path);
}

function hiddenFiles({ unit, environment }: Service, { entries }: LoadedConfiguration): Finding[] {
  const isLoosened =
    [...unit("ProtectHome"), ...unit("PrivateTmp")].some((value) => value !== "yes") ||
    [...unit("BindPaths"), ...unit("BindReadOnlyPaths")].length > 0;
  if (isLoosened && unit("LoadState").includes("loaded")) return [];
  const paths = entries.filter(({ key }) => key.endsWith("File")).map(({ value }) => String(value));
  return [environment.SESSIONCAST_CONFIG ?? "", ...paths]
    .filter(isHiddenFromService)
    .map((path) => ({
      code: "E_PATH",
      text: `the service cannot see ${path}. Move it to /etc/sessioncast`,
    }));
}

function missingProgram({ unit }: Service): Finding[] {
  const [, line = ""] = /argv\[\]=(.*?) start\b/.exec(unit("ExecStart").join()) ?? [];
  const missing = line.split(" ").filter((word) => word.startsWith("/") && !existsSync(word));
  return missing.map((path) => ({
    code: "E_PATH",
    text: `its program ${path} is missing. Install it again, or run sessioncast setup`,
  }));
}

export function ignoredLines({ files }: Pick<Service, "files">): Finding[] {
  return [...files].flatMap(([path, bytes]) => {
    const names = ignoredSettings(bytes).join(", ");
    const remedy = 'Write NAME=value without "export", in UTF-8 without a byte order mark';
    const text = `systemd ignores ${names} in ${path}. ${remedy}`;
    return names === "" ? [] : [{ code: "E_CONFIG_FILE", text }];
  });
}
