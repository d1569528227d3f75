/**
 * Half of a sidecar's start is spent on finding its modules, and the tests of real clusters start
 * many hundreds. So their runner joins the compiled modules into one file, and names it in
 * SIDECAR_BUNDLE. Commands, pods, services, benches and a test file on its own do not use it.
 */
import { readFile } from "node:fs/promises";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build, type Plugin } from "esbuild";

const dist = fileURLToPath(new URL("../../../", import.meta.url));

/** Modules find other files by their own place, which must not become that of the bundle. */
const keepPlaces: Plugin = {
  name: "keep-places",
  setup({ onLoad }) {
    onLoad({ filter: /\.m?js$/ }, async ({ path }) => {
      const place = JSON.stringify(pathToFileURL(path).href);
      return { contents: (await readFile(path, "utf8")).replaceAll("import.meta.url", place) };
    });
  },
};

/** Returns the path of a program that does what bin/sessioncast.js does. */
export async function bundleSidecar(): Promise<string> {
  const outfile = `${dist}test/bundled-sidecar.js`;
  const contents = 'import { main } from "./src/cli/main.js"; main(process.argv.slice(2));';
  await build({
    stdin: { contents, resolveDir: dist },
    outfile,
    bundle: true,
    platform: "node",
    format: "esm",
    // These load native code or are optional.
    external: ["msgpackr", "ioredis", "wasmoon"],
    plugins: [keepPlaces],
  });
  return outfile;
}
