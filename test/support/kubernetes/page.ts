import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { inCheckout } from "../checkout.ts";
import { codeIn, procedure } from "../procedures.ts";

const read = (name: string) => readFileSync(inCheckout(name), "utf8");
const page = ["kubernetes", "kubernetes-recipes", "kubernetes-operating"]
  .map((name) => read(`config/manual/${name}.md`))
  .join("\n");

export const sections = {
  guide: procedure("config/manual/kubernetes.md", "Add the sidecar to a Deployment", [3, 0]),
  newApp: procedure("config/manual/kubernetes-recipes.md", "A new app", [0, 0]),
  colours: procedure("config/manual/kubernetes-recipes.md", "Blue and green", [3, 0]),
  waiting: procedure("config/manual/kubernetes-operating.md", "A pod that waits", [1, 0]),
  keys: procedure("config/manual/kubernetes-operating.md", "Changing keys", [2, 0]),
  metrics: procedure("config/manual/kubernetes-operating.md", "Metrics", [0, 0]),
  migrate: procedure("config/manual/migrating-from-redis.md", "Migrate", [1, 5]),
  moveOnKubernetes: procedure("config/manual/migrating-from-redis.md", "On Kubernetes", [0, 0]),
};

const [buildImage = "", createSecrets = "", apply = ""] = sections.guide.shellBlocks;
const [startGreen = "", switchToGreen = "", removeBlue = ""] = sections.colours.shellBlocks;
const [startAnyway = ""] = sections.waiting.shellBlocks;
const [writeKey = "", reloadKeys = ""] = sections.keys.shellBlocks;

/** The commands of the pages. compose.test.ts runs `buildImage`, since it has an engine. */
export const commands = {
  buildImage,
  createSecrets,
  apply,
  peers: codeIn(sections.guide.text, "sessioncast peers"),
  restart: codeIn(sections.guide.text, "rollout restart"),
  applyManifest: codeIn(sections.newApp.text, "kubectl apply"),
  startGreen,
  switchToGreen,
  removeBlue,
  log: codeIn(sections.waiting.text, "kubectl logs"),
  addresses: codeIn(sections.waiting.text, "kubectl get pods"),
  deletePods: codeIn(sections.waiting.text, "kubectl delete pods"),
  startAnyway,
  writeKey,
  reloadKeys,
  forwardPort: codeIn(sections.metrics.text, "port-forward"),
};

/** Returns the code block of the manual's pages on Kubernetes that contains these words. */
export function blockWith(words: string): string {
  const blocks = [...page.matchAll(/^```\w+\n(.*?)^```/gms)].map(([, code = ""]) => code);
  const [found, ...others] = blocks.filter((code) => code.includes(words));
  assert(found !== undefined && others.length === 0, `not exactly one block has "${words}"`);
  return found;
}

/** Returns the code in the second cell of the table's row that begins with these words. */
export function cellBeside(words: string): string {
  const row = page.split("\n").find((line) => line.startsWith(`| ${words}`));
  return row?.split("|")[2]?.match(/`(.+)`/)?.[1] ?? assert.fail(`no row begins with "${words}"`);
}

/** Returns what the first group of this pattern matches on the pages. */
export function stated(pattern: RegExp): string {
  return pattern.exec(page)?.[1] ?? assert.fail(`no page matches ${pattern}`);
}
