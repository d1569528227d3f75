/** The recipe for tracing, with OpenTelemetry's own SDK in an Express app. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { inBuild } from "../../support/checkout.ts";
import { examplesOf } from "../../support/manual-examples.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { unlessWanted } from "../redis-apps/app-site.ts";

const run = promisify(execFile);
const packages = ["@opentelemetry/api@1.9.1", "@opentelemetry/sdk-trace-node@2.12.2"];

/** Prints each span of the store as its parent, its name and its error. */
const app = `
import { trace } from "@opentelemetry/api";
import * as sdk from "@opentelemetry/sdk-trace-node";
import express from "express";
import session from "express-session";
import { SessioncastStore } from "sessioncast/express";
import "./tracing.mjs";

const exporter = new sdk.InMemorySpanExporter();
new sdk.NodeTracerProvider({ spanProcessors: [new sdk.SimpleSpanProcessor(exporter)] }).register();
const names = new Map();
const store = new SessioncastStore();
const server = express()
  .use((request, _, next) => trace.getTracer("app").startActiveSpan(request.url, (span) => {
    names.set(span.spanContext().spanId, request.url);
    next();
  }))
  .use(store.consistent(session({ store, secret: "s", resave: false, saveUninitialized: false })))
  .use((request, response) => response.send(request.session.page = request.url))
  .listen(0, "127.0.0.1");
await new Promise((resolve) => server.once("listening", resolve));
const visit = (path, cookie = "") => fetch("http://127.0.0.1:" + server.address().port + path, { headers: { cookie } });
const cookie = (await visit("/first")).headers.get("set-cookie").split(";")[0];
await Promise.all([visit("/a", cookie), visit("/b", cookie)]);
await store.client.close();
await store.client.get("id").catch(() => {});
for (const { name, parentSpanContext, status, attributes } of exporter.getFinishedSpans())
  console.log(names.get(parentSpanContext?.spanId), name, status.code, attributes["error.type"]);
process.exit();
`;

test("the recipe makes a span for each request, below that of its page", {
  skip: unlessWanted,
}, async (t) => {
  // Beside the compiled package, where its own name leads to it.
  const cwd = mkdtempSync(inBuild("dist/example-"));
  t.after(() => rmSync(cwd, { recursive: true, force: true }));
  await run("npm", ["install", "--no-audit", "--no-fund", "--prefix", cwd, ...packages]);
  rmSync(join(cwd, "package.json"));
  writeFileSync(join(cwd, "tracing.mjs"), examplesOf("node-recipes.md")["tracing.js"] ?? "");
  writeFileSync(join(cwd, "app.mjs"), app);
  const cluster = await ProcessCluster.sealed();
  t.after(() => cluster.close());
  const { socket } = await cluster.add("a").start();
  await cluster.converged();
  const env = { ...process.env, SESSIONCAST_SOCKET: socket };
  const { stdout } = await run(process.execPath, ["app.mjs"], { cwd, env });
  t.diagnostic(stdout);
  const spans = stdout.trim().split("\n");
  for (const page of ["/a", "/b"]) {
    const own = spans.filter((span) => span.startsWith(page));
    assert.equal(own[0], `${page} sessioncast get 0 undefined`);
    assert.match(own[1] ?? "", /sessioncast (?:patch|set) 0/);
  }
  assert.equal(spans.at(-1), "undefined sessioncast get 2 SESSIONCAST_CLOSED");
});
