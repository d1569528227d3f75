import { limits } from "../../../configuration/limits.ts";
import type { Exclusion } from "../../../local/redis/key-facts.ts";
import { settingOf } from "../../../local/redis/key-facts.ts";
import type { Survey } from "../../operator-requests.ts";
import type { PeerAnswer } from "./peer-problems.ts";

const reasons: Readonly<Record<string, string>> = {
  ruled: "cover keys that have a rule already",
  vague: "have neither a prefix nor an exact length",
  prefixed: "lack the prefix that these keys share, and so cover other keys of their length",
} satisfies Record<Exclusion, string>;

/**
 * Proposes logout rules. That is a remark and no problem, since only the operator knows the keys. The
 * rule is always `pool`: it accepts the write of any app that has looked for the key first, and no
 * traffic proves that a library will never reuse an id. Each peer's answer lists the forms that it objects to.
 */
export function proposeRules(
  survey: Pick<Survey, "forms" | "logoutRules">,
  answers: readonly Pick<PeerAnswer, "doubted">[],
  isAnySilent: boolean,
): string[] {
  const doubted = answers.flatMap((each) => each.doubted);
  const unheard = isAnySilent ? "unheard" : undefined;
  const forms = survey.forms.map(({ pattern, doubt }) => ({
    pattern,
    doubt: doubt ?? doubted.find((each) => each.pattern === pattern)?.doubt ?? unheard,
  }));
  const doubts = new Set(forms.flatMap(({ doubt }) => doubt ?? []));
  const unsure = [...doubts].map((doubt) => {
    const patterns = forms.flatMap((each) => (each.doubt === doubt ? each.pattern : []));
    const reason =
      doubt === unheard
        ? "a peer did not say how its clients use them, since it is slow"
        : `the pattern would ${reasons[doubt] ?? "cover other keys"}`;
    return (
      `${lackOfRule(patterns)} It is unsure which rule is safe, and proposes none: ${reason}. ` +
      'See "Sessions without a logout rule" in the manual.'
    );
  });
  // The variable replaces the whole setting, and the first match wins.
  const configured = survey.logoutRules;
  const safe = forms
    .flatMap(({ pattern, doubt }) => (doubt === undefined ? pattern : []))
    .slice(0, limits.redisLogoutRulesMax - configured.length);
  if (safe.length === 0) return unsure;
  return [
    ...unsure,
    `${lackOfRule(safe)} Set this on every node, and restart them one by one:`,
    settingOf([...configured, ...safe.map((pattern) => `pool=${pattern}`)]),
    'The rule "pool" drops a save of a deleted key only until a client has looked for that key again. ' +
      "So a slow request still undoes a logout if the library reads the session again just before it " +
      "saves, as Vert.x does, if the old cookie is used meanwhile, or if the sidecar restarts meanwhile. " +
      'The rule "never" stops all three. Write ' +
      '"never" instead only if the library takes a new id when it finds no session: with any other, ' +
      "such as PHP or Laravel, it would lock users out. If the keys are named after users or " +
      'are no sessions, write "off": even "pool" drops a login that writes its key without reading it.',
  ];
}

function lackOfRule(patterns: readonly string[]): string {
  const names = patterns.map((pattern) =>
    pattern.replace(
      /(?:\?|\[0-9a-f\])+$/,
      (id) => `<${id.replace(/\[.*?\]/g, "?").length} characters>`,
    ),
  );
  return `Keys like ${names.join(", ")} behave like sessions but have no logout rule, so a slow request can undo a logout.`;
}
