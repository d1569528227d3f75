import type { ConfigurationEntry } from "../../configuration/configuration.ts";
import { type SettingValues, valuesOf } from "../../configuration/setting-values.ts";
import type { KeyFindings, KeySurvey } from "../../local/redis/key-facts.ts";
import type { Driver } from "../../net/driver.ts";
import type { StoryTeller } from "./session-story.ts";

/** What a node has learned of how apps keep their sessions, and its settings with secrets masked. */
export interface Survey extends KeyFindings {
  /** Whether there may be sessions, although no app has been seen to name their users. */
  readonly lacksOwners: boolean;
  readonly settings: SettingValues;
  readonly flush?: StoryTeller["lastFlush"];
}

export function surveyOf(
  keys: KeySurvey,
  { lastFlush: flush }: StoryTeller,
  driver: Driver,
  entries: readonly ConfigurationEntry[],
): Survey {
  const { store, backing } = driver.replica;
  const lacksOwners =
    !store.live.hasSeenNamedOwner && (store.live.size > 0 || backing !== undefined);
  const findings = keys.findings(driver.now().monotonicMs);
  return { ...findings, lacksOwners, settings: valuesOf(entries), ...(flush && { flush }) };
}
