/**
 * Compares the server with what the operator asks for, and returns the steps between the two.
 * Settings and units change only after the check, so a mistake leaves a running service as it is.
 */
import { createHmac, randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { OperatorError } from "../../../base/operator-error.ts";
import {
  type Configuration,
  type LoadedConfiguration,
  loadConfiguration,
} from "../../../configuration/configuration.ts";
import { environmentName } from "../../../configuration/configuration-sources.ts";
import { decodeText } from "../../../files/text-file.ts";
import { defaultKeyFile } from "../../../keys/key-file.ts";
import { parseKeyFile } from "../../../keys/key-file-text.ts";
import { parseVariables, type Variables, withVariables } from "../../service/environment-file.ts";
import { settingsOf } from "../../service/next-start.ts";
import { readIfPresent, readService, type Service, serviceSocket } from "../../service/service.ts";
import { hasSystemd } from "../../service/systemd.ts";
import {
  accountSteps,
  settingsDirectory as directory,
  groupMembers,
  hasUser,
  usersIn,
} from "./account-steps.ts";
import { diskOffer, diskOfferSteps } from "./disk-offer.ts";
import {
  type Choices,
  type JoinFile,
  joinFilePath,
  joinText,
  ownJoinFile,
  readJoinFile,
  sharedSettings,
} from "./join-file.ts";
import { isSameCluster, retiredKeys } from "./key-history.ts";
import { planKey } from "./key-plan.ts";
import { accessOf, type Step, writeIfChanged } from "./steps.ts";
import { diskDirectory, unitSteps } from "./unit-steps.ts";

/** The options of `setup`. One that is left out keeps what the server has. */
export interface Wishes extends Choices {
  readonly join?: string | undefined;
  readonly peers?: string | undefined;
  readonly interface?: string | undefined;
  readonly cluster?: string | undefined;
}

export interface Plan {
  readonly steps: readonly Step[];
  readonly configuration: Configuration;
  /** What a server that joins this one will take over. */
  readonly choices: Choices;
  /** What the operator is told once the steps are done. */
  readonly remarks: readonly string[];
}

const environmentFile = `${directory}/environment`;
const passwordFile = `${directory}/redis-password`;
const forGroup = { mode: 0o640, owner: "root:sessioncast" };

export async function planSetup(asked: Wishes): Promise<Plan> {
  requireServer();
  const service = readService();
  const bytes = readIfPresent(environmentFile) ?? Buffer.alloc(0);
  const text = decodeText(bytes, "E_CONFIG_FILE", environmentFile);
  const environment = {
    SESSIONCAST_SOCKET: serviceSocket,
    ...parseVariables(text),
    ...service.environment,
  };
  const before = presentSettings(environment);
  const joinFile = asked.join === undefined ? undefined : readJoinFile(asked.join);
  const { wishes, remarks } = isNewServer(service, before)
    ? withDefaults(asked, joinFile?.choices ?? {}, before)
    : { wishes: asked, remarks: [] };
  const key = await planKey(service, before.configuration, joinFile);
  const changes = changedSettings(environment, before, wishes, joinFile?.settings, key.text);
  const content = Buffer.from(withVariables(text, changes));
  const files = new Map([[environmentFile, content]]);
  const next = { ...service, files, environment: { ...environment, ...changes } };
  const after = settingsOf(next.environment);
  const { configuration } = after;
  const secrets = [...key.steps, ...passwordSteps(configuration)];
  const shown = Object.entries(changes).map((pair) => pair.join("="));
  const own = joinFileOf(key.text, after, wishes, joinFile);
  const ofOffer = configuration.sessions.directory === "" ? diskOfferSteps() : [];
  const access = accessOf(environmentFile) ?? forGroup;
  const steps = [
    ...accountSteps(service, usersIn(wishes.appUser)),
    ...secrets,
    { check: next },
    ...writeIfChanged({ write: environmentFile, content, shown, ...access }),
    // The join file comes first, so that the watch on the key file finds nothing to do.
    ...writeIfChanged({ write: joinFilePath, content: joinText(own), mode: 0o600 }),
    ...(key.update ? [key.update] : []),
    ...unitSteps(next, configuration, {
      hasNewSecret: secrets.some((step) => "write" in step),
      hasNewKeys: key.update !== undefined,
    }),
    ...ofOffer,
  ];
  if (key.remark) remarks.push(key.remark);
  if (ofOffer.length > 0 && wishes.disk === undefined) remarks.push(diskOffer);
  return { steps, configuration, choices: own.choices, remarks };
}

/** Whether the server is new. One without a key is not if its service is in use, on loopback. */
function isNewServer({ unit }: Service, { configuration }: LoadedConfiguration): boolean {
  const isInUse = unit("UnitFileState").includes("enabled") || Number(unit("MainPID")) > 0;
  return configuration.gossip.keyFile === "" && !isInUse;
}

/** Options and prepared settings come before the choices of the inviting server. */
function withDefaults(
  asked: Wishes,
  { appUser, redisSocket, redisPort, disk = true }: Choices,
  { origins }: LoadedConfiguration,
): { wishes: Wishes; remarks: string[] } {
  const unlessSet = <T>(key: keyof typeof origins, value: T) =>
    origins[key] === "default" ? value : undefined;
  const users = asked.appUser === undefined ? usersIn(appUser) : [];
  const absent = users.filter((user) => !hasUser(user));
  const wishes = {
    ...asked,
    appUser: asked.appUser ?? users.filter((user) => !absent.includes(user)).join(),
    redisSocket: asked.redisSocket ?? unlessSet("local.redisSocket", redisSocket),
    redisPort: asked.redisPort ?? unlessSet("local.redisPort", redisPort),
    disk: asked.disk ?? unlessSet("sessions.directory", disk),
  };
  const remark = (user: string) =>
    `This server has no user ${user}. If the app runs as that, install it and run: sessioncast setup --app-user ${user}`;
  return { wishes, remarks: absent.map(remark) };
}

/** Returns the content of this server's own join file. */
function joinFileOf(
  keyText: string,
  settings: LoadedConfiguration,
  wishes: Wishes,
  received: JoinFile | undefined,
): JoinFile {
  const { local, sessions } = settings.configuration;
  const earlier = ownJoinFile();
  const hadDeclined = earlier?.choices.disk === false && isSameCluster(earlier.keyText, keyText);
  const choices = {
    appUser: [...new Set([...groupMembers(), ...usersIn(wishes.appUser)])].join(),
    redisSocket: local.redisSocket !== "",
    redisPort: local.redisPort,
    // The next server is told to stay without a disk only if the operator has declined one here.
    disk: sessions.directory !== "" || !(wishes.disk === false || hadDeclined),
  };
  // Of a received file only the retired keys count. Its other keys may still be installed later.
  const retired = retiredKeys(keyText, [{ keyText, retired: received?.retired ?? [] }, earlier]);
  return { keyText, retired, settings: sharedSettings(settings), choices };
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

/** Validates the wishes, and returns the variables that have to change for them. */
function changedSettings(
  environment: Variables,
  { configuration: { gossip, local, sessions }, origins, entries }: LoadedConfiguration,
  wishes: Wishes,
  ofCluster: JoinFile["settings"] | undefined,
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
