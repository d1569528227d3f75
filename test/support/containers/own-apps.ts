/** Changes config/compose.yaml as the manual's page on containers says. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Document, parse, parseDocument } from "yaml";
import { procedure } from "../procedures.ts";
import { work } from "./compose-project.ts";

const { text } = procedure("config/manual/containers.md", "Your own app", [0, 0]);
const nginxFile = "examples/shop/nginx.conf";

function blockWith(words: string): string {
  const blocks = Array.from(text.matchAll(/^```\w+\n(.*?)^```/gms), ([, code = ""]) => code);
  return blocks.find((code) => code.includes(words)) ?? assert.fail(`no block has ${words}`);
}

function add(file: Document, path: readonly string[], entries: object): void {
  for (const [name, value] of Object.entries(entries)) file.setIn([...path, name], value);
}

/** Each change gets the Compose file, and may return lines for the place of `proxy_pass`. */
export type Change = (file: Document) => string | undefined;

export const ownApps = {
  node(file) {
    add(file, ["x-app"], parse(blockWith("user: node")));
  },
  php(file) {
    add(file, ["x-sidecar", "environment"], parse(blockWith("REDIS_SOCKET")));
    return blockWith("fastcgi_pass");
  },
  spring(file) {
    const lines = parse(blockWith("network_mode"));
    file.setIn(["x-sidecar", "networks"], file.getIn(["x-app", "networks"]));
    file.deleteIn(["x-app", "networks"]);
    add(file, ["x-sidecar", "environment"], lines["x-sidecar"].environment);
    add(file, ["x-app"], lines["x-app"]);
    for (const number of ["1", "2"]) {
      const own = JSON.stringify(lines.services["app-1"]).replaceAll("-1", `-${number}`);
      add(file, ["services", `app-${number}`], JSON.parse(own));
    }
  },
} satisfies Record<string, Change>;

/** Returns the path of a changed copy. An image of app-images.sh takes the place of the app's `build`. */
export function writeComposeFile(image: string, change: Change): string {
  const file = parseDocument(readFileSync("config/compose.yaml", "utf8"));
  file.deleteIn(["x-app", "environment"]);
  const lines = change(file);
  file.deleteIn(["x-app", "build"]);
  file.setIn(["x-app", "image"], `sessioncast-test:${image}`);
  const nginx = readFileSync(join("config", nginxFile), "utf8");
  const folder = join(work, "own");
  mkdirSync(join(folder, "examples/shop"), { recursive: true });
  writeFileSync(
    join(folder, nginxFile),
    nginx.replace(/proxy_pass .*/, (line) => lines ?? line),
  );
  writeFileSync(join(folder, "compose.yaml"), String(file));
  return join(folder, "compose.yaml");
}
