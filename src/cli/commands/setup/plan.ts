/**
 * Compares the server with what the operator asks for, and returns the steps between the two.
 * Settings and units change only after the check, so a mistake leaves a running service as it is.
 */
import { spawnSync } from "node:child_process";
import { createHmac, randomBytes } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { OperatorError } from "../../../base/operator-error.ts";
import {
  type Configuration,
  type LoadedConfiguration,
  loadConfiguration,
} from "../../../configuration/configuration.ts";
import { environmentName } from "../../../configuration/configuration-sources.ts";
import { decodeText } from "../../../files/text-file.ts";
import { defaultKeyFile } from "../../../keys/key-file.ts";
import { newKeyFile } from "../../../keys/key-file-edit.ts";
import { parseKeyFile } from "../../../keys/key-file-text.ts";
import { parseVariables, type Variables, withVariables } from "../../service/environment-file.ts";
import { settingsOf } from "../../service/next-start.ts";
import { readIfPresent, readService, type Service, serviceSocket } from "../../service/service.ts";
import { hasSystemd } from "../../service/systemd.ts";
import { diskOfferSteps } from "./disk-offer.ts";
import { type Invitation, joinFile, joinText, readJoinFile } from "./join-file.ts";
import { type Step, writeIfChanged } from "./steps.ts";
import { diskDirectory, unitSteps } from "./unit-steps.ts";

/** The options of `setup`. One that is left out keeps what the server has. */
export interface Wishes {
  readonly join?: string | undefined;
  readonly peers?: string | undefined;
  readonly interface?: string | undefined;
  readonly cluster?: string | undefined;
  readonly appUser?: string | undefined;
  readonly redisSocket?: boolean | undefined;
  readonly redisPort?: string | undefined;
  readonly disk?: boolean | undefined;
}

const directory = "/etc/sessioncast";
const environmentFile = `${directory}/environment`;
const passwordFile = `${directory}/redis-password`;
const forGroup = { mode: 0o640, owner: "root:sessioncast" };

export interface Plan {
  readonly steps: readonly Step[];
  readonly configuration: Configuration;
  /** Whether the operator is to be told that the server could have a disk. */
  readonly offersDisk: boolean;
}

export function planSetup(asked: Wishes): Plan {
  requireServer();
  const service = readService();
  const bytes = readIfPresent(environmentFile) ?? Buffer.alloc(0);
  const environment = {
    SESSIONCAST_SOCKET: serviceSocket,
    ...parseVariables(decodeText(bytes)),
    ...service.environment,
  };
  const before = presentSettings(environment);
  const wishes = isNewServer(service, before) ? withDefaults(asked, before) : asked;
  const invitation = wishes.join === undefined ? undefined : readJoinFile(wishes.join);
  const key = planKey(service, before.configuration.gossip.keyFile, invitation);
  const changes = changedSettings(environment, before, wishes, invitation?.settings, key.text);
  const content = withVariables(bytes, changes);
  const files = new Map([[environmentFile, content]]);
  const next = { ...service, files, environment: { ...environment, ...changes } };
  const after = settingsOf(next.environment);
  const { configuration } = after;
  const secrets = [...key.steps, ...passwordSteps(configuration)];
  const shown = Object.entries(changes).map((pair) => pair.join("="));
  const ofOffer = configuration.sessions.directory === "" ? diskOfferSteps() : [];
  const steps = [
    ...accountSteps(service, wishes.appUser),
    ...secrets,
    { check: next },
    ...writeIfChanged({ write: environmentFile, content, shown, ...accessOf(environmentFile) }),
    ...writeIfChanged({ write: joinFile, content: joinText(key.text, after), mode: 0o600 }),
    ...unitSteps(
      next,
      configuration,
      secrets.some((step) => "write" in step),
    ),
    ...ofOffer,
  ];
  return { steps, configuration, offersDisk: ofOffer.length > 0 && wishes.disk === undefined };
}

/** A server without a key exists all the same if its service runs on loopback. */
function isNewServer({ unit }: Service, { configuration }: LoadedConfiguration): boolean {
  const isInUse = unit("UnitFileState").includes("enabled") || Number(unit("MainPID")) > 0;
  return configuration.gossip.keyFile === "" && !isInUse;
}

/** Options and prepared settings come before these defaults. */
function withDefaults(asked: Wishes, { origins }: LoadedConfiguration): Wishes {
  const isOpen = origins["sessions.directory"] === "default";
  return { ...asked, disk: asked.disk ?? (isOpen ? true : undefined) };
}

function presentSettings(environment: Variables): LoadedConfiguration {
  try {
    return settingsOf(environment);
  } catch (error) {
    if (!(error instanceof OperatorError)) throw error;
    const fact = `in the service's settings (${environmentFile}), ${error.fact}`;
    throw new OperatorError(error.code, fact, error.remedy);
  }
}

function requireServer(): void {
  if (!hasSystemd()) {
    const remedy = "Let your supervisor or container run sessioncast start instead";
    throw new OperatorError("E_SETUP", "systemd does not run on this host", remedy);
  }
  if (process.getuid?.() === 0) return;
  const fact = `setup needs root, to read and write ${directory} and the units`;
  throw new OperatorError("E_SETUP", fact, "Run it with sudo");
}

function planKey(
  { credentials, unit }: Service,
  configured: string,
  invitation: Invitation | undefined,
): { text: string; steps: Step[] } {
  const path = credentials[configured] ?? (configured || defaultKeyFile);
  const [user = "sessioncast"] = unit("User");
  const bytes = readIfPresent(path);
  if (bytes === undefined) {
    if (configured !== "" && invitation === undefined) {
      const fact = `the service's key ${path} is missing, and a new one would leave its cluster`;
      const remedy = "Use --join, or make the key of a new cluster with sessioncast keygen";
      throw new OperatorError("E_KEY_FILE", fact, remedy);
    }
    const text = invitation?.keyText ?? newKeyFile().text;
    return { text, steps: [{ write: path, content: text, mode: 0o600, owner: `${user}:` }] };
  }
  const text = decodeText(bytes);
  const { identity } = parseKeyFile(text, path);
  if (invitation && !parseKeyFile(invitation.keyText, path).identity.equals(identity)) {
    throw new OperatorError(
      "E_KEY_IDENTITY",
      `${path} is the key of another cluster than that of the join file, and setup replaces no key`,
      `To give up this server's cluster and its sessions, run mv ${path} ${path}.old, and repeat this command`,
    );
  }
  // keygen and scp leave a key that only root can read.
  const isRoots = user !== "root" && !(configured in credentials) && statSync(path).uid === 0;
  return { text, steps: isRoots ? [{ run: ["chown", `${user}:`, path] }] : [] };
}

/** Validates the wishes, and returns the variables that have to change for them. */
function changedSettings(
  environment: Variables,
  { configuration: { gossip, local, sessions }, origins, entries }: LoadedConfiguration,
  wishes: Wishes,
  ofCluster: Invitation["settings"] | undefined,
  keyText: string,
): Variables {
  const isNew = gossip.keyFile === "" && origins.cluster === "default";
  const switched = (isOn: boolean | undefined, value: string) =>
    isOn ? value : isOn === false ? "" : undefined;
  const { peers } = wishes;
  const flags = {
    cluster: wishes.cluster ?? (isNew ? clusterNameOf(keyText) : undefined),
    ...ofCluster,
    ...(peers !== undefined && {
      "gossip.mode": peers === "" ? "multicast" : "unicast",
      "gossip.peers": peers,
    }),
    "gossip.keyFile": gossip.keyFile || defaultKeyFile,
    "gossip.interface":
      wishes.interface ?? (origins["gossip.interface"] === "default" ? "auto" : undefined),
    "local.redisSocket": switched(
      wishes.redisSocket,
      local.redisSocket || "/run/sessioncast/redis.sock",
    ),
    "local.redisPort": wishes.redisPort,
    "local.redisPasswordFile":
      local.redisPasswordFile || ((wishes.redisPort ?? local.redisPort) && passwordFile),
    "sessions.directory": switched(wishes.disk, sessions.directory || diskDirectory),
  };
  const changed = loadConfiguration({ environment, flags }).entries.filter(
    ({ key, value }, at) =>
      String(value) !== String(entries[at]?.value) ||
      // A chosen "loopback" is written although it is the default, or the next run would say "auto".
      (key === "gossip.interface" && origins[key] === "default"),
  );
  return Object.fromEntries(changed.map(({ key, value }) => [environmentName(key), String(value)]));
}

/** The name follows from the key, so servers that were given only the key file agree on it. */
function clusterNameOf(keyText: string): string {
  const { identity } = parseKeyFile(keyText, defaultKeyFile);
  return `site-${createHmac("sha256", identity).update("name for setup").digest("hex").slice(0, 6)}`;
}

function passwordSteps({ local }: Configuration): Step[] {
  if (local.redisPasswordFile !== passwordFile || existsSync(passwordFile)) return [];
  return [{ write: passwordFile, content: `${randomBytes(32).toString("hex")}\n`, ...forGroup }];
}

function accessOf(path: string): typeof forGroup {
  const found = statSync(path, { throwIfNoEntry: false });
  return found ? { mode: found.mode & 0o777, owner: `${found.uid}:${found.gid}` } : forGroup;
}

function accountSteps({ unit }: Service, appUsers = ""): Step[] {
  const ask = (program: string, ...words: string[]) =>
    spawnSync(program, words, { encoding: "utf8" }).stdout?.trim() ?? "";
  const steps: Step[] = [];
  const run = (line: string, last: string) => steps.push({ run: [...line.split(" "), last] });
  if (ask("getent", "group", "sessioncast") === "") run("groupadd --system", "sessioncast");
  if (ask("getent", "passwd", "sessioncast") === "") {
    const noLogin = "--no-create-home --home-dir / --shell /usr/sbin/nologin";
    run(`useradd --system --gid sessioncast ${noLogin}`, "sessioncast");
  }
  for (const user of appUsers.match(/[^\s,]+/g) ?? []) {
    const groups = ask("id", "-Gn", "--", user);
    if (groups === "") {
      const remedy = "Install the app first, or name the user that it runs as";
      throw new OperatorError("E_SETUP", `this server has no user ${user} (--app-user)`, remedy);
    }
    if (!groups.split(" ").includes("sessioncast"))
      run("usermod --append --groups sessioncast", user);
  }
  const [group = "sessioncast"] = unit("Group");
  const [, , groupId] = ask("getent", "group", group).split(":");
  const { mode = 0, gid } = statSync(directory, { throwIfNoEntry: false }) ?? {};
  const mayEnter = mode & (String(gid) === groupId ? 0o010 : 0o001);
  if (!mayEnter) run(`install -d -m 750 -g ${group}`, directory);
  return steps;
}
