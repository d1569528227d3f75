/**
 * Warns of the commands of apps that were refused or dropped. A load balancer sends the one request
 * with such a command to any server, so `doctor` asks all of them. Nothing is sent until it does, and
 * only the node concerned logs and alerts. The answer also has the settings that `doctor` compares.
 */
import { isBoolean, isText, listOf, objectWith, optional } from "../../base/shapes.ts";
import type { Configuration, ConfigurationEntry } from "../../configuration/configuration.ts";
import {
  comparedKeys,
  isSettingValues,
  type SettingValues,
  valuesOf,
} from "../../configuration/setting-values.ts";
import { Topic } from "../../core/messages/questions.ts";
import type { LogoutRules } from "../../local/redis/key-facts.ts";
import type { Driver } from "../../net/driver.ts";
import type { LocalSockets } from "../local-sockets.ts";
import { answerPeers, askPeers } from "../stats/peer-questions.ts";
import { DroppedWriteWarnings } from "./dropped-write-warnings.ts";
import { LimitWarnings } from "./limit-warnings.ts";
import { RefusalWarnings } from "./refusal-warnings.ts";
import type { Condition, Warnings } from "./warnings.ts";

/** One node's answer. Its codes are texts, since a later release may have others. */
export interface AppWarnings {
  readonly node: string;
  readonly warnings: readonly { code: string; text: string; isRemark?: boolean | undefined }[];
  readonly settings: SettingValues;
}

const isAnswer = objectWith<AppWarnings>({
  node: isText,
  warnings: listOf(objectWith({ code: isText, text: isText, isRemark: optional(isBoolean) })),
  settings: isSettingValues,
});

/** Watches this node and answers its peers from now on. Returns the function that asks them. */
export function watchApps(
  warnings: Warnings,
  driver: Driver,
  node: string,
  sockets: LocalSockets,
  rules: LogoutRules,
  {
    configuration,
    entries,
  }: { configuration: Configuration; entries: readonly ConfigurationEntry[] },
): () => Promise<AppWarnings[]> {
  const [refusals, drops] = [new RefusalWarnings(), new DroppedWriteWarnings(rules)];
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
  answerPeers(driver, Topic.warnings, () => {
    const present = look(driver.now().monotonicMs).map(({ about, ...told }) => told);
    return { node, warnings: present, settings } satisfies AppWarnings;
  });
  return async () => [...(await askPeers(driver, Topic.warnings, undefined, isAnswer)).values()];
}
