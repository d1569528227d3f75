import assert from "node:assert/strict";
import { once } from "node:events";
import { request } from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { SessioncastError } from "../../../src/client/errors.ts";
import { startExporter } from "../../../src/monitor/exporter.ts";
import { History } from "../../../src/monitor/history.ts";
import { limits } from "../../support/limits.ts";
import { promtool, withoutPromtool } from "../../support/processes/promtool.ts";
import { statsWith } from "../../support/sample-stats.ts";

/** An exporter of a sidecar that shows these `stats`; undefined: there is none. */
async function exporterOf(t: TestContext, stats: () => Record<string, unknown> | undefined) {
  const exporter = await startExporter({
    ask: async () => {
      const shown = stats();
      if (shown === undefined) throw new SessioncastError("SESSIONCAST_UNAVAILABLE", "none");
      return statsWith(shown);
    },
    host: "127.0.0.1",
    port: 0,
  });
  t.after(() => exporter.close());
  return async (path: string, headers: Record<string, string> = {}, method = "GET") => {
    const { port } = exporter;
    const asked = request({ host: "127.0.0.1", port, path, method, headers, agent: false }).end();
    const response = await new Promise<import("node:http").IncomingMessage>((resolve, reject) => {
      asked.once("response", resolve).once("error", reject);
    });
    const { statusCode: code, headers: told } = response;
    return { code, type: told["content-type"], headers: told, body: await text(response) };
  };
}

const well = statsWith({});

test("probes report whether the sidecar is live and whether it is ready", async (t) => {
  for (const [stats, healthz, readyz] of [
    [well, 200, 200],
    [{ ...well, state: "joining" }, 200, 503],
    [undefined, 503, 503],
  ] as const) {
    const get = await exporterOf(t, () => stats);
    assert.deepEqual(
      [(await get("/healthz")).code, (await get("/readyz?x=1")).code],
      [healthz, readyz],
    );
  }
});

test("idle connections do not keep a probe out", async (t) => {
  const host = "127.0.0.1";
  const { port, close } = await startExporter({ ask: async () => well, host, port: 0 });
  t.after(close);
  const idle = Array.from({ length: limits.exporterConnectionsMax }, () => connect(port, host));
  const oneIsClosed = Promise.race(idle.map((socket) => once(socket, "close")));
  await Promise.all(idle.map((socket) => once(socket, "connect")));
  assert.equal((await fetch(`http://${host}:${port}/healthz`)).status, 200);
  await oneIsClosed;
});

test("a client may pipeline a few requests, but cannot pile up answers", async (t) => {
  const host = "127.0.0.1";
  const { port, close } = await startExporter({ ask: async () => well, host, port: 0 });
  t.after(close);
  const head = "GET /metrics HTTP/1.1\r\nHost: localhost\r\n";
  const countAnswers = async (count: number): Promise<number> => {
    const socket = connect(port, host);
    socket.write(`${`${head}\r\n`.repeat(count - 1)}${head}Connection: close\r\n\r\n`);
    return (await text(socket).catch(() => "")).split("200 OK").length - 1;
  };
  assert.equal(await countAnswers(limits.exporterPipelinedMax), limits.exporterPipelinedMax);
  assert.equal(await countAnswers(limits.exporterPipelinedMax + 1), 0);
  const kept = connect(port, host);
  for (let at = 0; at <= limits.exporterPipelinedMax; at++) {
    kept.write("HEAD /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n");
    await once(kept, "readable");
    assert.match(String(kept.read()), /200 OK/);
  }
  kept.destroy();
});

test("Prometheus gets the format that it asks for", async (t) => {
  const get = await exporterOf(t, () => well);
  const old = await get("/metrics");
  assert.match(old.type ?? "", /^text\/plain; version=0\.0\.4/);
  assert.match(old.body, /^sessioncast_ready 1$/m);
  const accept = "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5";
  const recent = await get("/metrics", { accept });
  assert.match(recent.type ?? "", /^application\/openmetrics-text; version=1\.0\.0/);
  assert.match(recent.body, /\n# EOF\n$/);
  if (!withoutPromtool()) assert.equal(promtool(["check", "metrics"], old.body), "");
});

test("the page reports an unreachable sidecar as a problem until it returns", async (t) => {
  let stats: typeof well | undefined;
  const get = await exporterOf(t, () => stats);
  const { problems } = JSON.parse((await get("/status.json")).body);
  assert.equal(problems[0].code, "SESSIONCAST_UNAVAILABLE");
  stats = well;
  let found: { node?: { name: string } } = {};
  // What was asked a moment ago counts for others, too.
  while (found.node === undefined) found = JSON.parse((await get("/status.json")).body);
  assert.equal(found.node.name, "app-1");
});

test("the exporter is read-only, and rejects DNS rebinding", async (t) => {
  const get = await exporterOf(t, () => well);
  assert.equal((await get("/", {}, "POST")).code, 405);
  assert.equal((await get("/", { host: "rebound.example:9464" })).code, 421);
  assert.equal((await get("/", { host: "localhost:9464" })).code, 200);
  assert.equal((await get("/", { host: "[::1]:9464" })).code, 200);
  assert.match((await get("/secret")).body, /^not found; the paths are \/ \/healthz/);
  const { headers, body } = await get("/", {}, "HEAD");
  assert.equal(body, "");
  assert.match(String(headers["content-security-policy"]), /default-src 'none'.*'sha256-/);
});

test("a port in use is reported", async (t) => {
  const taken = await startExporter({ ask: async () => well, host: "127.0.0.1", port: 0 });
  t.after(() => taken.close());
  const second = startExporter({
    ask: async () => well,
    host: "127.0.0.1",
    port: taken.port,
  });
  await assert.rejects(second, { code: "E_PORT", message: /EADDRINUSE.*Name another --port/ });
});

test("charts show rates, have gaps for missing data, and span at most an hour", () => {
  const history = new History();
  const statsOf = (sent: number) => statsWith({ stream: { deltasSent: sent, deltasApplied: 0 } });
  const { updatesPerSecond: rates } = history.charts;
  history.add(statsOf(100), 0);
  history.add(statsOf(600), 5_000);
  history.add(undefined, 10_000);
  history.add(statsOf(50), 15_000);
  history.add(statsOf(10), 20_000);
  assert.deepEqual(rates, [null, 100, null, null, 2]);
  for (let at = 0; at < limits.historySamplesMax; at++) history.add(statsOf(10), 25_000 + at);
  assert.equal(rates.length, limits.historySamplesMax);
});
