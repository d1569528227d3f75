/**
 * Warns of the commands of apps that were refused or dropped. A load balancer sends the one request
 * with such a command to any server, so `doctor` asks all of them. Nothing is sent until it does, and
 * only the node concerned logs and alerts. The answer also has what speaks against a proposed rule,
 * and the settings that `doctor` compares.
 */
import { parseJson } from "../../base/parse-json.ts";
import type { Configuration, ConfigurationEntry } from "../../configuration/configuration.ts";
import { comparedKeys, valuesOf } from "../../configuration/setting-values.ts";
import { Topic } from "../../core/messages/questions.ts";
import type { KeySurvey } from "../../local/redis/key-facts.ts";
import type { SessionService } from "../../local/service.ts";
import type { Driver } from "../../net/driver.ts";
import type { LocalSockets } from "../local-sockets.ts";
import { DroppedWriteWarnings } from "./dropped-write-warnings.ts";
import { LimitWarnings } from "./limit-warnings.ts";
import { RefusalWarnings } from "./refusal-warnings.ts";
import type { Condition, Warnings } from "./warnings.ts";

/** Watches this node and answers its peers from now on. Returns the function that asks them. */
export function watchApps(
  warnings: Warnings,
  driver: Driver,
  node: string,
  sockets: LocalSockets,
  survey: KeySurvey,
  {
    configuration,
    entries,
  }: { configuration: Configuration; entries: readonly ConfigurationEntry[] },
): SessionService["peerWarnings"] {
  const [refusals, drops] = [new RefusalWarnings(), new DroppedWriteWarnings(survey.rules)];
  const limits = new LimitWarnings(configuration.sessions.sessionBytesMax);
  const settings = valuesOf(entries, comparedKeys);
  const crowdedOut = ({ apps, redis }: LocalSockets) =>
    (apps?.counters.clientsCrowdedOut ?? 0) + (redis?.counters.clientsCrowdedOut ?? 0);
  const look: Condition = (nowMs) => [
    ...limits.ofRedis(sockets.redis?.refused.overLimits.all ?? [], nowMs),
    ...limits.ofNative(sockets.apps?.overLimits.all ?? [], nowMs),
    ...limits.ofBuffers(crowdedOut(sockets), nowMs),
    ...refusals.look(sockets.redis?.refused.all ?? [], nowMs),
    ...drops.look(sockets.redis?.parts.sessions.dropped.all ?? [], nowMs),
  ];
  warnings.watch(look);
  const { questions } = driver.replica.messages;
  questions.answerWith(Topic.warnings, () => {
    const { monotonicMs } = driver.now();
    const present = look(monotonicMs).map(({ about, ...told }) => told);
    const doubted = survey.findings(monotonicMs).forms.filter(({ doubt }) => doubt !== undefined);
    return Buffer.from(JSON.stringify({ node, warnings: present, doubted, settings }));
  });
  return (done) => {
    questions.ask(Topic.warnings, new Uint8Array(0), driver.now().monotonicMs, (answers) =>
      done({ answers: answers.flatMap((each) => parseJson(Buffer.from(each).toString()) ?? []) }),
    );
    driver.wake();
  };
}
