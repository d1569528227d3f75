/** The shop and the demo on a system that refuses to send multicast, as macOS may. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { inBuild } from "../../support/checkout.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { TestProcess } from "../../support/processes/test-process.ts";

const refusal = `
  const { prototype } = process.getBuiltinModule("dgram").Socket, { send } = prototype;
  prototype.send = function (bytes, port, host, done) {
    if (!host.startsWith("239.")) return send.apply(this, arguments);
    process.nextTick(done, Object.assign(new Error("refused"), { code: "EHOSTUNREACH" }));
  };`;
const settings = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(refusal)}` };

test("without multicast, a login shows on all servers of the shop", async (t) => {
  const program = inBuild("config/examples/shop/cluster.mjs");
  const env = { ...process.env, ...settings, PORT: "0" };
  const shop = TestProcess.spawn([process.execPath, program], { env });
  t.after(() => shop.stop("SIGTERM"));
  await shop.until(() => shop.output.includes("Status"), "the shop is up");
  const [, origin = ""] = /Shop +(\S+)/.exec(shop.output) ?? [];
  const [jar, body] = [new CookieJar(), new URLSearchParams("username=grace&password=secret")];
  await jar.visitText(`${origin}/login`, { method: "POST", body });
  for (let page = 0; page < 3; page++) assert.match((await jar.visitText(origin)).text, /grace/);
});

test("without multicast, the demo passes", async () => {
  const { code, stdout, stderr } = await runCommand(["demo"], settings);
  assert.equal(code, 0, stderr);
  assert.match(stdout, /by unicast/);
});
