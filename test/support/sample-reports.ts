/** Reports of operators' calls, for tests that play the sidecar. */
import type { SessionStory } from "../../src/daemon/stats/session-story.ts";
import type { Survey } from "../../src/daemon/stats/survey.ts";

export function storyWith(fields: Partial<SessionStory>): SessionStory {
  const nodes = { held: [], evicted: [], absent: [], silent: [] };
  return { state: "unknown", nodes, node: "app-1", sinceMs: 0, ...fields };
}

export function surveyWith(fields: Partial<Survey>): Survey {
  const keys = { logoutRules: [], prefixes: [], sessionPrefixes: [], forms: [] };
  return { ...keys, hasRedisSessions: false, lacksOwners: true, settings: {}, ...fields };
}
