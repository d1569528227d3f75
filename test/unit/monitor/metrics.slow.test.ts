import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "../../../src/client/connect.ts";
import { loadConfiguration } from "../../../src/configuration/configuration.ts";
import { createLog } from "../../../src/daemon/log/log.ts";
import { startSidecar } from "../../../src/daemon/sidecar.ts";
import { describeWaits } from "../../../src/daemon/stats/stats.ts";
import { Waits } from "../../../src/local/waits.ts";
import { askStats } from "../../../src/monitor/ask-stats.ts";
import { metricsOf } from "../../../src/monitor/metrics.ts";
import { type Family, formatMetrics } from "../../../src/monitor/open-metrics.ts";
import { askReport } from "../../../src/monitor/problems.ts";
import { inCheckout } from "../../support/checkout.ts";
import { freeUdpPort } from "../../support/processes/free-port.ts";
import { promtool, withoutPromtool } from "../../support/processes/promtool.ts";
import { peerWith, statsWith } from "../../support/sample-stats.ts";

const config = inCheckout("config");
const skip = withoutPromtool();

const families: readonly Family[] = [
  { name: "a_seen", type: "counter", help: "Seen.", samples: [{ value: 3 }] },
  {
    name: "a_up",
    type: "gauge",
    help: "Up.",
    samples: [{ labels: { peer: 'b"\\\n', n: "1" }, value: 0.5 }],
  },
];

test("both formats name the same samples, and differ where they have to", () => {
  assert.equal(
    formatMetrics(families, "openmetrics"),
    "# TYPE a_seen counter\n# HELP a_seen Seen.\na_seen_total 3\n" +
      '# TYPE a_up gauge\n# HELP a_up Up.\na_up{peer="b\\"\\\\\\n",n="1"} 0.5\n# EOF\n',
  );
  assert.equal(
    formatMetrics(families, "prometheus"),
    "# TYPE a_seen_total counter\n# HELP a_seen_total Seen.\na_seen_total 3\n" +
      '# TYPE a_up gauge\n# HELP a_up Up.\na_up{peer="b\\"\\\\\\n",n="1"} 0.5\n',
  );
});

test("a sidecar that does not answer is down, with the same code as in doctor", () => {
  const problem = { code: "SESSIONCAST_UNAVAILABLE", severity: "critical", text: "" } as const;
  const text = formatMetrics(metricsOf({ stats: undefined, problems: [problem] }), "prometheus");
  assert.match(text, /^sessioncast_up 0$/m);
  assert.match(
    text,
    /^sessioncast_warning\{code="SESSIONCAST_UNAVAILABLE",severity="critical"\} 1$/m,
  );
});

test("each series appears once, whatever names peers have", () => {
  const peer = { node: "b", address: "10.0.0.2:1", state: "down" } as const;
  const peers = [peer, peer, { ...peer, node: "c", state: "up" } as const].map(peerWith);
  const text = formatMetrics(
    metricsOf({ stats: statsWith({ peers }), problems: [] }),
    "prometheus",
  );
  const series = text.split("\n").map((line) => line.replace(/ \S+$/, ""));
  assert.equal(new Set(series).size, series.length, text);
});

test("waits are cumulative histograms in seconds, whose bounds are inclusive", { skip }, () => {
  const waits = new Waits();
  for (const waitMs of [0, 1, 1.5, 59_997.5]) waits.saves.add(waitMs);
  const report = { stats: statsWith({ waits: describeWaits(waits) }), problems: [] };
  const histograms = metricsOf(report).filter(({ type }) => type === "histogram");
  const text = formatMetrics(histograms, "prometheus");
  assert.equal(promtool(["check", "metrics"], text), "");
  const lines = text.split("\n");
  for (const [le, count] of Object.entries({ 0.0005: 1, 0.001: 2, 0.0025: 3, 5: 3, "+Inf": 4 })) {
    assert(lines.includes(`sessioncast_save_wait_seconds_bucket{le="${le}"} ${count}`), le);
  }
  assert(lines.includes("sessioncast_save_wait_seconds_count 4"));
  assert(lines.includes("sessioncast_save_wait_seconds_sum 60"));
  assert.equal(samplesOf("sessioncast_save_wait_seconds", {}), undefined);
});

function samplesOf(name: string, stats: Record<string, unknown>) {
  return metricsOf({ stats: statsWith(stats), problems: [] }).find((family) => family.name === name)
    ?.samples;
}

test("multicast arrives only from a live peer in multicast mode", () => {
  const peers = [
    { node: "a", state: "down" },
    { node: "b", state: "down", multicast: true },
    { node: "c", state: "up" },
    { node: "d", state: "up", multicast: false },
    { node: "e", state: "up", multicast: true },
  ].map((peer) => ({ ...peer, address: `${peer.node}:1` }));
  const values = samplesOf("sessioncast_peer_multicast", { peers })?.map(({ value }) => value);
  assert.deepEqual(values, [0, 0, 0, 0, 1]);
});

test("each unreachable member is one series, also if it never was a peer", () => {
  const member = { node: "b", address: "10.0.0.2:1" };
  assert.deepEqual(samplesOf("sessioncast_member_unreachable", { unreachable: [member, member] }), [
    { labels: { peer: "b", address: member.address }, value: 1 },
  ]);
  assert.deepEqual(samplesOf("sessioncast_member_unreachable", {}), []);
});

test("each rate of the dashboard spans four scrapes at the default interval of a minute", () => {
  const dashboard = JSON.parse(readFileSync(join(config, "grafana-dashboard.json"), "utf8"));
  const rates = textsUnder("expr", dashboard).filter((expr) => expr.includes("rate("));
  assert(rates.length > 0);
  for (const expr of rates) assert(Number(/\[(\d+)m\]/.exec(expr)?.[1]) >= 4, expr);
});

test("the dashboard's app requests include the commands of Redis clients", { skip }, (t) => {
  const local = { requests: 3, redis: { requests: 5 } };
  assert.deepEqual(samplesOf("sessioncast_requests", { local }), [{ value: 3 }]);
  assert.deepEqual(samplesOf("sessioncast_redis_commands", { local }), [{ value: 5 }]);

  const { panels } = JSON.parse(readFileSync(join(config, "grafana-dashboard.json"), "utf8"));
  const panel = panels.find(({ title }: { title: string }) => title === "App requests per second");
  // The instance "node" has no Redis socket, and so lacks that metric.
  const series = {
    'sessioncast_requests_total{instance="node"}': "0+60x10",
    'sessioncast_requests_total{instance="both"}': "0+120x10",
    'sessioncast_redis_commands_total{instance="both"}': "0+300x10",
  };
  const requests = {
    interval: "1m",
    input_series: Object.entries(series).map(([series, values]) => ({ series, values })),
    promql_expr_test: [
      {
        expr: panel.targets[0].expr.replaceAll("$instance", ".*"),
        eval_time: "10m",
        exp_samples: [
          { labels: '{instance="node"}', value: 1 },
          { labels: '{instance="both"}', value: 7 },
        ],
      },
    ],
  };
  const directory = mkdtempSync(join(tmpdir(), "sessioncast-board-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "test.json");
  writeFileSync(file, JSON.stringify({ tests: [requests] }));
  assert.equal(promtool(["test", "rules", file]), "");
});

test("a replaced pod raises no alarm, although it stays a peer that is down", { skip }, (t) => {
  const directory = mkdtempSync(join(tmpdir(), "sessioncast-rules-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const series = {
    'sessioncast_peer_up{peer="old"}': "1 0+0x30",
    'sessioncast_member_unreachable{peer="old"}': "_ 1 stale",
    'sessioncast_warning{code="members_unreachable",severity="critical"}': "_ 1 stale",
    'sessioncast_ready{instance="old"}': "1 0 stale",
    'up{job="sessioncast",instance="old"}': "1 1 0 stale",
  };
  const expr = 'count_over_time(ALERTS{alertstate="firing"}[30m])';
  const replaced = {
    interval: "1m",
    input_series: Object.entries(series).map(([series, values]) => ({ series, values })),
    promql_expr_test: [{ expr, eval_time: "30m", exp_samples: [] }],
  };
  const file = join(directory, "test.json");
  const rules = join(config, "prometheus-alerts.yaml");
  writeFileSync(file, JSON.stringify({ rule_files: [rules], tests: [replaced] }));
  assert.equal(promtool(["test", "rules", file]), "");
});

test("a warning that affects users keeps its series, and gets a critical one", async () => {
  const warningCodes = ["sessions_evicted", "no_key"] as const;
  const stats = statsWith({
    warnings: ["a", "b"],
    warningCodes: [...warningCodes],
    harmCodes: ["sessions_evicted"],
  });
  const text = formatMetrics(metricsOf(await askReport(async () => stats)), "prometheus");
  assert.deepEqual(text.match(/(?<=^sessioncast_warning).*/gm)?.sort(), [
    '{code="no_key",severity="warning"} 1',
    '{code="sessions_evicted",severity="critical"} 1',
    '{code="sessions_evicted",severity="warning"} 1',
  ]);
});

test("harm alerts at once, only while it lasts, and delays no other alert", { skip }, (t) => {
  const directory = mkdtempSync(join(tmpdir(), "sessioncast-rules-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const series = {
    'sessioncast_warning{code="commands_refused",severity="warning"}': "1+0x80",
    'sessioncast_warning{code="commands_refused",severity="critical"}': "_x8 1+0x12 stale",
  };
  const [harm, lesser] = ["SessioncastUsersAffected", "SessioncastWarning"];
  const firing = { "1m50s": [], "2m10s": [harm], "4m": [harm], "6m": [], "16m": [lesser] };
  const harmed = {
    interval: "15s",
    input_series: Object.entries(series).map(([series, values]) => ({ series, values })),
    promql_expr_test: Object.entries(firing).map(([time, names]) => ({
      expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
      eval_time: time,
      exp_samples: names.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
    })),
  };
  const file = join(directory, "test.json");
  const rules = join(config, "prometheus-alerts.yaml");
  const all = { rule_files: [rules], evaluation_interval: "10s", tests: [harmed] };
  writeFileSync(file, JSON.stringify(all));
  assert.equal(promtool(["test", "rules", file]), "");
});

/** Rules for a while in which something is wrong, and what Prometheus has to say then. */
const alarms = [
  ["sessioncast_up", "1 0 0 0 0", "SessioncastDown", "3m", "critical"],
  [
    'sessioncast_warning{code="isolated",severity="critical"}',
    "1x5",
    "SessioncastProblem",
    "2m",
    "",
  ],
  [
    'sessioncast_warning{code="no_key",severity="warning"}',
    "1x30",
    "SessioncastWarning",
    "20m",
    "",
  ],
  ["sessioncast_uptime_seconds", "60 5 3 8 2 1 1 1", "SessioncastRestarts", "6m", "critical"],
  ["sessioncast_replication_lag_seconds", "9x20", "SessioncastLate", "10m", "warning"],
] as const;

test("Prometheus accepts the alert rules, and they fire", { skip }, (t) => {
  const rules = join(config, "prometheus-alerts.yaml");
  assert.equal(promtool(["check", "rules", rules]), "");
  const directory = mkdtempSync(join(tmpdir(), "sessioncast-rules-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const tests = alarms.map(([series, values, alertname, evalTime]) => {
    const times = values.replace(/^(\d+)x(\d+)$/, "$1+0x$2");
    return {
      interval: "1m",
      input_series: [{ series, values: times }],
      promql_expr_test: [
        {
          expr: `count(ALERTS{alertname="${alertname}",alertstate="firing"})`,
          eval_time: evalTime,
          exp_samples: [{ labels: "{}", value: 1 }],
        },
      ],
    };
  });
  const file = join(directory, "test.json");
  writeFileSync(file, JSON.stringify({ rule_files: [rules], tests }));
  assert.equal(promtool(["test", "rules", file]), "");
});

test("the alarm rules and the dashboard name only metrics of a sidecar", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "sessioncast-names-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const socket = join(directory, "s");
  const environment = {
    SESSIONCAST_LOCAL_SOCKET: socket,
    SESSIONCAST_LOCAL_REDIS_SOCKET: `${socket}.redis`,
    SESSIONCAST_GOSSIP_PORT: `${await freeUdpPort()}`,
  };
  const { configuration } = loadConfiguration({ environment, flags: {} });
  const log = createLog({ level: "error", write: () => {}, now: Date.now });
  const sidecar = await startSidecar({
    configuration,
    entries: [],
    credentialsDirectory: undefined,
    log,
  });
  t.after(() => sidecar.close());
  const client = await connect({ socket, timeoutMs: 60_000 });
  t.after(() => client.close());
  const exported = metricsOf({ stats: await askStats(client), problems: [] });
  const names = new Set(
    exported.flatMap(({ name, type }) => {
      if (type === "histogram") return [`${name}_bucket`];
      return type === "counter" ? `${name}_total` : name;
    }),
  );
  for (const file of ["prometheus-alerts.yaml", "grafana-dashboard.json"]) {
    const text = readFileSync(join(config, file), "utf8");
    const named = text.match(/\bsessioncast_\w+/g) ?? [];
    assert(named.length > 4, file);
    const unknown = named.filter((name) => !names.has(name));
    assert.deepEqual(unknown, [], file);
  }
});

/** All texts under this key, at any depth. */
function textsUnder(key: string, value: unknown): string[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([name, inner]) => {
    return name === key && typeof inner === "string" ? [inner] : textsUnder(key, inner);
  });
}

test("Prometheus accepts every dashboard query", { skip }, (t) => {
  const dashboard = JSON.parse(readFileSync(join(config, "grafana-dashboard.json"), "utf8"));
  const questions = textsUnder("expr", dashboard).map((expr) => expr.replaceAll("$instance", ".*"));
  assert(questions.length > 10);
  const directory = mkdtempSync(join(tmpdir(), "sessioncast-board-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "rules.json");
  const rules = questions.map((expr, at) => ({ record: `question:${at}`, expr }));
  writeFileSync(file, JSON.stringify({ groups: [{ name: "dashboard", rules }] }));
  assert.equal(promtool(["check", "rules", file]), "");
});
