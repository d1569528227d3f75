/**
 * The scripts of the packages run this for what needs the service's settings or its stats.
 * With `stop` and `restart`, it says why and exits with 1 if that should be left to the operator.
 */
import { presentPeers } from "../../monitor/present-peers.ts";
import { diskOffer, diskOfferSteps } from "../commands/setup/disk-offer.ts";
import { followKeyChange } from "../commands/setup/renew-join.ts";
import { applyStep } from "../commands/setup/steps.ts";
import { print, printError } from "../output/output.ts";
import { waitWhile } from "../process/polling.ts";
import { settingsOf } from "../service/next-start.ts";
import {
  readService,
  runningEnvironment,
  type Service,
  serviceSocket,
} from "../service/service.ts";
import { readStats } from "../sidecar-client.ts";
import { limits } from "./limits.ts";
import { lossAtStop, riskOfRestart } from "./stop-risk.ts";

function afterInstallation({ environment }: Service): void {
  followKeyChange();
  if (settingsOf(environment).configuration.sessions.directory !== "") return;
  for (const step of diskOfferSteps()) {
    print(`sessioncast: ${diskOffer}`);
    applyStep(step);
  }
}

async function findRisk(service: Service, isRestart: boolean): Promise<string | undefined> {
  if (!(Number(service.unit("MainPID")) > 0)) return undefined;
  const running = runningEnvironment(service) ?? service.environment;
  let risk: string | undefined;
  await waitWhile(async () => {
    const stats = await readStats(socketOf(running));
    risk = isRestart
      ? riskOfRestart(stats, settingsOf(service.environment).configuration)
      : lossAtStop(stats, String(stats.disk?.directory));
    // The check repeats while a peer is there, since it may be in its own upgrade.
    return presentPeers(stats).length > 0 ? risk : undefined;
  }, limits.successorWaitMs);
  return risk;
}

/** The settings of the running sidecar may be those of another release. */
function socketOf(environment: Service["environment"]): string {
  try {
    return settingsOf(environment).configuration.local.socket;
  } catch {
    return environment.SESSIONCAST_SOCKET ?? serviceSocket;
  }
}

async function main(event: string | undefined): Promise<string | undefined> {
  const service = readService();
  if (event !== "installed") return await findRisk(service, event === "restart");
  return void afterInstallation(service);
}

const obstacle = await main(process.argv[2]).catch((error: Error) => error.message);
if (obstacle !== undefined) {
  printError(`sessioncast: ${obstacle}`);
  process.exitCode = 1;
}
