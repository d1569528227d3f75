/** The part of the plan that installs the units, and restarts no more than has changed. */
import { existsSync, realpathSync, statSync } from "node:fs";
import { extname, join } from "node:path";
import { OperatorError } from "../../../base/operator-error.ts";
import type { Configuration } from "../../../configuration/configuration.ts";
import { readPortAddress } from "../../../configuration/loopback-address.ts";
import { readVersion } from "../../../daemon/version.ts";
import { programRoot } from "../../../files/program-files.ts";
import { defaultKeyFile } from "../../../keys/key-file.ts";
import type { Variables } from "../../service/environment-file.ts";
import { isHiddenFromService } from "../../service/next-start.ts";
import {
  readIfPresent,
  runningEnvironment,
  type Service,
  serviceSocket,
} from "../../service/service.ts";
import { isPackaged, packaged, shippedUnits } from "../../service/shipped-units.ts";
import { listenersOf, valuesIn, wordsOf } from "../../service/systemd.ts";
import { keyPathOf } from "./key-plan.ts";
import { type Step, writeIfChanged } from "./steps.ts";

export const diskDirectory = "/var/lib/sessioncast";
const unitDirectory = "/etc/systemd/system";
const heading = "# sessioncast setup overwrites this file. Make your changes with systemctl edit.";
/** Operators edit such lines. The others say how a release is run, and must change with it. */
const operatorsLine =
  /^(?:Environment|(?:Load|Set)Credential|StateDirectory|ReadWritePaths|Bind\w*Paths|Memory|Limit|CPU|Nice|TimeoutStop|User|Group|SupplementaryGroups|ListenStream|Socket)\w*\s*=/;

export function unitSteps(
  next: Service,
  configuration: Configuration,
  { hasNewSecret, hasNewKeys }: { hasNewSecret: boolean; hasNewKeys: boolean },
): Step[] {
  const { local, sessions, gossip } = configuration;
  const { unit, socket } = next;
  if ([...unit("LoadState"), ...socket("LoadState")].includes("masked")) {
    const remedy = "Run systemctl unmask sessioncast.service sessioncast.socket";
    throw new OperatorError("E_SETUP", "a unit of sessioncast is masked", remedy);
  }
  const ofSockets = socketSteps(next, local);
  const files = [...shippedUnits(ownCommand()).flatMap(installUnit), ...ofSockets];
  if (
    sessions.directory === diskDirectory &&
    !wordsOf(unit, "StateDirectory").includes("sessioncast")
  ) {
    const lines = ["StateDirectory=sessioncast", "StateDirectoryMode=0700"];
    files.push(...dropIn("sessioncast.service", lines));
  }
  const keyPath = keyPathOf(next, configuration);
  if (keyPath !== defaultKeyFile && !keyPath.startsWith("/run/credentials/")) {
    files.push(...dropIn("sessioncast-join.path", [`PathChanged=${keyPath}`]));
  }
  const isEdited = files.length > 0 || unit("NeedDaemonReload").includes("yes");
  const steps = [...files];
  const systemctl = (words: string) => steps.push({ run: ["systemctl", ...words.split(" ")] });
  // This also makes systemd read the files, and mends links to units that were set aside.
  if (isEdited || !unit("UnitFileState").includes("enabled")) {
    systemctl("reenable sessioncast.socket sessioncast.service sessioncast-buffer.service");
  }
  const running = runningEnvironment(next);
  // A reload has the files on disk sealed anew, which a start without the old key could not read.
  // systemctl reload would wait until the node is ready.
  if (hasNewKeys && running) systemctl("kill --kill-who=main --signal=HUP sessioncast.service");
  const needsRestart =
    isEdited || hasNewSecret || (hasNewKeys && gossip.keyFile in next.credentials);
  const movesSockets = ofSockets.length > 0 && socket("ActiveState").includes("active");
  if (movesSockets) systemctl("stop sessioncast.socket sessioncast.service");
  // A first node is not ready while it waits for listed peers, which are yet to be set up.
  if (running === undefined || movesSockets) systemctl("start --no-block sessioncast.service");
  else if (needsRestart || fingerprint(running) !== fingerprint(next.environment)) {
    systemctl("restart sessioncast.service");
  }
  return steps;
}

function fingerprint(environment: Variables): string {
  const settings = Object.entries(environment).filter(([name]) => name.startsWith("SESSIONCAST_"));
  return settings.sort().join("\n");
}

/** Returns how the units run this copy of sessioncast. */
function ownCommand(): string {
  if (isPackaged) return packaged.command;
  const isBundle = process.execPath === join(programRoot, "../node");
  const words = isBundle
    ? [bundleLauncher()]
    : [process.execPath, join(programRoot, "bin/sessioncast.js")];
  const unfit = words.find(
    (path) =>
      isHiddenFromService(path) || !/^[\w./+@-]+$/.test(path) || !(statSync(path).mode & 0o004),
  );
  if (unfit === undefined) return words.join(" ");
  throw new OperatorError(
    "E_SETUP",
    `the service cannot run ${unfit}`,
    "Install it for all users, outside home and temporary directories, at a path without spaces",
  );
}

/** A bundle's own unit names its prefix, which may be a link that outlasts this release. */
function bundleLauncher(): string {
  const launcher = join(programRoot, "../../bin/sessioncast");
  const unit = String(readIfPresent(join(programRoot, "../../sessioncast.service")));
  const [linked = ""] = valuesIn(unit, "ExecStart").join().split(" ");
  return existsSync(linked) && realpathSync(linked) === launcher ? linked : launcher;
}

/** A package has its units elsewhere, and one in /etc would hide them. */
function installUnit({ name, text }: { name: string; text: string }): Step[] {
  const path = join(unitDirectory, name);
  const old = readIfPresent(path)?.toString();
  // An empty file, or a link to /dev/null, masks a unit that the operator does not want.
  if (old === "") return [];
  const steps: Step[] = [];
  if (old !== undefined && !old.startsWith(heading)) steps.push(...keepEdits(name, old, text));
  if (old !== undefined && (isPackaged || !old.startsWith(heading))) {
    steps.push({ run: ["mv", "--backup=numbered", path, `${path}.old`] });
  }
  // With the version in the file, an upgrade is a change that restarts the service.
  const content = `${heading}\n# Release ${readVersion()}\n${text}`;
  return isPackaged ? steps : [...steps, ...writeIfChanged({ write: path, content, mode: 0o644 })];
}

function keepEdits(name: string, old: string, shipped: string): Step[] {
  const linesOf = (text: string) =>
    text
      .replace(/\\\r?\n/g, " ")
      .split("\n")
      .map((line) => line.trim());
  if (valuesIn(old, "ExecStart").some((line) => / start\s+\S/.test(line))) {
    const fact = `ExecStart= in ${unitDirectory}/${name} has options, which the new unit would lose`;
    throw new OperatorError("E_SETUP", fact, "Move them to /etc/sessioncast/environment");
  }
  const write = `${unitDirectory}/${name}.d/00-kept.conf`;
  const kept = readIfPresent(write)?.toString() ?? sectionOf(name);
  const known = [...linesOf(shipped), ...linesOf(kept)];
  const added = linesOf(old).filter((line) => operatorsLine.test(line) && !known.includes(line));
  if (added.length === 0) return [];
  // Such a line holds the key itself, or a password.
  const shown = added.map((line) => line.replace(/^(SetCredential[^:]*:).*/, "$1..."));
  const content = [kept, ...added, ""].join("\n");
  return [{ write, content, mode: /^SetCredential/m.test(content) ? 0o600 : 0o644, shown }];
}

/** Lets systemd hold each socket of the settings, unless another file already does. */
function socketSteps({ socket }: Service, local: Configuration["local"]): Step[] {
  const own = valuesIn(String(readIfPresent(dropInPath("sessioncast.socket"))), "ListenStream");
  const others = [serviceSocket, ...listenersOf(socket).filter((each) => !own.includes(each))];
  // All sockets of a unit have one mode.
  const stats = local.statsSocketMode === local.socketMode ? local.statsSocket : "";
  const wanted = [local.socket, stats, local.redisSocket, redisAddress(local)].filter(
    (each) => each !== "" && !others.includes(each.replace(/^\/var\/run\//, "/run/")),
  );
  if (wanted.join() === own.join()) return [];
  return dropIn(
    "sessioncast.socket",
    wanted.map((each) => `ListenStream=${each}`),
  );
}

/** Returns the Redis port as "host:port", or "" if there is none. */
export function redisAddress({ redisPort }: Configuration["local"]): string {
  const address = readPortAddress(redisPort);
  if (address === undefined) return "";
  const host = { localhost: "127.0.0.1", "::1": "[::1]" }[address.host] ?? address.host;
  return `${host}:${address.port}`;
}

function dropIn(name: string, shown: readonly string[]): Step[] {
  const content = [heading, sectionOf(name), ...shown, ""].join("\n");
  return writeIfChanged({ write: dropInPath(name), content, mode: 0o644, shown });
}

const dropInPath = (name: string) => `${unitDirectory}/${name}.d/10-setup.conf`;
const sectionOf = (name: string) =>
  ({ ".socket": "[Socket]", ".path": "[Path]" })[extname(name)] ?? "[Service]";
