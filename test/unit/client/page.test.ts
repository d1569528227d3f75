/** The page on the client, held against the client. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { inBuild, inCheckout } from "../../support/checkout.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { limits } from "../../support/limits.ts";

const page = readFileSync(inCheckout("config/manual/node-client.md"), "utf8");

test("the examples on the page run, one after the other [slow]", async (t) => {
  const { path, service } = await serveFake(t);
  service.replicate = (_ack, done) => {
    setImmediate(done, 1, true);
    return true;
  };
  const [first = "", ...others] = [...page.matchAll(/```js\n(.*?)```/gs)].map(([, code]) => code);
  assert.ok(others.length >= 5);
  const imports = /^import .*\n/gm;
  const source = [
    ...[first, ...others].flatMap((code) => code?.match(imports) ?? []),
    first.replace(imports, ""),
    ...others.map((code) => `{\n${code?.replace(imports, "")}\n}`),
  ];
  // Beside the compiled package, where its own name leads to it.
  const directory = mkdtempSync(inBuild("dist/example-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  writeFileSync(join(directory, "app.mjs"), source.join("\n"));
  const { stderr } = await promisify(execFile)(process.execPath, [join(directory, "app.mjs")], {
    env: { ...process.env, SESSIONCAST_SOCKET: path },
  });
  assert.equal(stderr, "");
  const calls = ["create", "patch", "get", "destroy", "destroyAll", "touch"];
  assert.deepEqual(
    calls.filter((call) => !service.calls.includes(call)),
    [],
  );
});

test("the page and the API reference have the current limits", () => {
  const pages = page + readFileSync(inCheckout("config/manual/reference/node-api.md"), "utf8");
  const spaced = (value: number) => value.toLocaleString("en").replaceAll(",", " ");
  const told = [
    `${spaced(limits.sessionBytesMax)} bytes, ${limits.attributesPerSessionMax} attributes`,
    `${limits.sessionIdBytesMax} bytes of UTF-8`,
    `${limits.valueDepthMax} levels`,
    `${spaced(limits.localFrameBytesMax)} bytes`,
    `${spaced(limits.clientBacklogBytesMax)} bytes`,
    `${limits.peersMax} nodes, ${limits.confirmMsMax / 1_000} s`,
    `${limits.listPageMax} sessions a page`,
    `| ${limits.watchesPerClientMax} `,
    `${spaced(limits.trackedPerClientMax / 2)} sessions`,
    `${limits.tokenGraceMsDefault / 1_000} s (\`graceMs\`)`,
    `again after ${limits.tokenArrivalMs} ms`,
  ];
  for (const text of told) assert.ok(pages.includes(text), text);
});
