/** Compares the settings of the next start with those of the sidecar that runs now. */
import { existsSync } from "node:fs";
import { codeOf } from "../../../base/error-code.ts";
import type { LoadedConfiguration } from "../../../configuration/configuration.ts";
import type { ConfigurationKey } from "../../../configuration/configuration-schema.ts";
import { normalForm } from "../../../configuration/setting-values.ts";
import { clientSocketPath } from "../../../local/socket/socket-path.ts";
import { problemOfError } from "../../../monitor/problems.ts";
import { askSurvey, type Survey } from "../../operator-requests.ts";
import { isTransient } from "../../output/report-error.ts";
import { formatSetting } from "../../output/setting-value.ts";
import { mayStartService } from "../../service/socket-activation.ts";

/** `config` precedes a restart, which may be meant to end a sidecar that hangs. */
const timeoutMs = 3_000;

export interface Comparison {
  /** The running sidecar's values, where they differ. */
  readonly running: ReadonlyMap<ConfigurationKey, unknown>;
  readonly remarks: readonly string[];
}

const withoutValues = (...remarks: string[]): Comparison => ({ running: new Map(), remarks });

/** It never starts a sidecar, and a sidecar that cannot be asked is no error. */
export async function compareWithRunning(
  next: LoadedConfiguration,
  isService: boolean,
): Promise<Comparison> {
  const configured = next.configuration.local.socket;
  // The service may still run on its usual socket, although its settings now name another.
  const places = isService ? [configured, clientSocketPath()] : [configured || clientSocketPath()];
  const socket = places.find((path) => existsSync(path));
  if (socket === undefined || mayStartService(socket)) return withoutValues();
  const notCompared = (reason: string) =>
    withoutValues(`The running sidecar's settings were not compared: ${reason}.`);
  try {
    return compare(next, await askSurvey(socket, timeoutMs), socket);
  } catch (error) {
    // A sidecar that was killed leaves its socket behind.
    if (isTransient(error) && codeOf(error.cause) === "ECONNREFUSED") return withoutValues();
    return notCompared(problemOfError(error).text);
  }
}

function compare(
  { entries }: LoadedConfiguration,
  { settings }: Survey,
  socket: string,
): Comparison {
  const differing = entries.filter(({ key, value }) => {
    // The default socket may be named by its path, or by an empty text.
    const formOf = (each: unknown) =>
      normalForm(key, key === "local.socket" ? each || socket : each);
    return key in settings && formOf(settings[key]) !== formOf(value);
  });
  if (differing.length === 0)
    return withoutValues(`The sidecar at ${socket} runs with these settings.`);
  return {
    running: new Map(differing.map(({ key }) => [key, settings[key]])),
    remarks: differing.map(
      ({ key, value }) =>
        `${key} is ${formatSetting(key, settings[key])} in the running sidecar, and ${formatSetting(key, value)} at the next start.`,
    ),
  };
}
