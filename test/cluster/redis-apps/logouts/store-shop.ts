/** Runs one of the test sites for our stores as a process. The argument is the store's name. */
import { strict as assert } from "node:assert";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import type { TestContext } from "node:test";
import { frameworks, type Site } from "../../../support/frameworks/framework-sites.ts";
import { webFrameworks } from "../../../support/frameworks/web-sites.ts";
import {
  serveBetterAuth,
  serveUnstorage,
} from "../../../support/frameworks/whole-session-sites.ts";
import { waitAtGate } from "../request-gate.ts";

function serve(name: string | undefined): Promise<Site> {
  // The test kills this process, so there is nothing to clean up.
  const t = { after() {} } as unknown as TestContext;
  const options = { timeoutMs: 30_000 };
  if (name === "unstorage") return serveUnstorage(t, options);
  if (name === "Better Auth") return serveBetterAuth(t, options);
  const framework = [...frameworks, ...webFrameworks].find((each) => each.name === name);
  assert(framework, `there is a site for ${name}`);
  return framework.serve(t, framework.openStore(options));
}

const { gate, origin } = await serve(process.argv[2]);
gate.pass = () => waitAtGate(Number(process.env.GATE_PORT));
// The site has chosen its own port.
createServer((browser) => {
  pipeline(browser, connect(Number(new URL(origin).port), "127.0.0.1"), browser, () => {});
}).listen(Number(process.env.PORT), "127.0.0.1");
