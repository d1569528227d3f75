import { hash } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { join } from "node:path";
import { codeOf } from "../base/error-code.ts";
import { OperatorError } from "../base/operator-error.ts";
import { programRoot } from "../files/program-files.ts";
import { History } from "./history.ts";
import { limits } from "./limits.ts";
import { metricsOf } from "./metrics.ts";
import { contentTypes, formatMetrics } from "./open-metrics.ts";
import { askReport, type Report } from "./problems.ts";
import { statusOf } from "./status.ts";

export interface ExporterOptions {
  /** Asks the sidecar for its `stats`. */
  readonly ask: Parameters<typeof askReport>[0];
  readonly host: string;
  readonly port: number;
}

interface Answer {
  readonly type: string;
  readonly body: string;
  readonly code?: number;
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * Serves the metrics and the status page of one sidecar over HTTP, read-only. The exporter is a
 * separate process, so the sidecar needs no TCP port for it, and it keeps reporting when the
 * sidecar is down.
 */
export async function startExporter(options: ExporterOptions) {
  const { host, port } = options;
  const report = sharedReports(options.ask);
  const history = new History();
  const pages = pagesOf(report, history);
  const admit = limitPipelining();
  const server = createServer((request, response) => {
    if (!admit(request.socket, response)) return;
    void answer(request, host, pages).then((found) => send(response, request, found));
  });
  limitConnections(server);
  await listen(server, host, port);
  const sample = async () => history.add((await report()).stats, performance.now());
  const sampling = setInterval(() => void sample(), limits.historyEveryMs);
  void sample();
  return {
    port: (server.address() as AddressInfo).port,
    async close() {
      clearInterval(sampling);
      server.closeAllConnections();
      server.close();
      await once(server, "close");
    },
  };
}

/** The oldest connection gives way, or idle clients could fail the probes of a healthy sidecar. */
function limitConnections(server: Server): void {
  const open = new Set<Socket>();
  server.on("connection", (socket) => {
    open.add(socket.once("close", () => open.delete(socket)));
    const [oldest = socket] = open;
    if (open.size > limits.exporterConnectionsMax) open.delete(oldest.destroy());
  });
}

/** Node takes thousands of pipelined requests at once, whose answers would hold up the probes. */
function limitPipelining(): (socket: Socket, response: ServerResponse) => boolean {
  const unanswered = new WeakMap<Socket, Set<ServerResponse>>();
  return (socket, response) => {
    const open = unanswered.getOrInsert(socket, new Set());
    if (open.size >= limits.exporterPipelinedMax) socket.destroy();
    else open.add(response.once("close", () => open.delete(response)));
    return !socket.destroyed;
  };
}

async function listen(server: Server, host: string, port: number): Promise<void> {
  // Without a host, Node takes "::" too, but falls back to IPv4 on a kernel without IPv6.
  server.listen(port, host === "::" ? undefined : host);
  try {
    await once(server, "listening");
  } catch (cause) {
    const fact = `the exporter cannot listen at ${host} port ${port} (${codeOf(cause) ?? cause})`;
    throw new OperatorError("E_PORT", fact, "Name another --port, or --host", { cause });
  }
}

/** Wraps `ask`, so that requests that arrive at about the same time share one `stats` call. */
function sharedReports(ask: ExporterOptions["ask"]): () => Promise<Report> {
  let latest: Promise<Report> | undefined;
  let askedMs = Number.NEGATIVE_INFINITY;
  return () => {
    const nowMs = performance.now();
    if (latest === undefined || nowMs >= askedMs + limits.exporterFreshMs) {
      latest = askReport(ask);
      askedMs = nowMs;
    }
    return latest;
  };
}

type Page = (request: IncomingMessage) => Answer | Promise<Answer>;
type Pages = ReadonlyMap<string, Page>;

function pagesOf(report: () => Promise<Report>, { charts }: History): Pages {
  const page = statusPage();
  const probe = (of: (report: Report) => boolean) => async (): Promise<Answer> => {
    const passes = of(await report());
    return { type: "text/plain", body: passes ? "ok\n" : "no\n", code: passes ? 200 : 503 };
  };
  return new Map<string, Page>([
    ["/", () => page],
    ["/healthz", probe(({ stats }) => stats !== undefined)],
    ["/readyz", probe(({ stats }) => stats?.state === "ready")],
    [
      "/metrics",
      async ({ headers }) => {
        const wantsOpenMetrics = headers.accept?.includes("application/openmetrics-text") ?? false;
        const format = wantsOpenMetrics ? "openmetrics" : "prometheus";
        const body = formatMetrics(metricsOf(await report()), format);
        return { type: contentTypes[format], body };
      },
    ],
    [
      "/status.json",
      async () => {
        const status = statusOf(await report(), charts, limits.historyEveryMs);
        return { type: "application/json", body: JSON.stringify(status) };
      },
    ],
  ]);
}

/** Returns the status page. Its content security policy allows only its own script and style. */
function statusPage(): Answer {
  const file = join(programRoot, "src/monitor/status-page.html");
  // A browser turns CRLF into LF before it compares the hashes.
  const body = readFileSync(file, "utf8").replaceAll("\r\n", "\n");
  const hashOf = (tag: string) => {
    const [, content = ""] = new RegExp(`<${tag}>(.*?)</${tag}>`, "s").exec(body) ?? [];
    return `'sha256-${hash("sha256", content, "base64")}'`;
  };
  const policy = [
    "default-src 'none'",
    "connect-src 'self'",
    "img-src data:",
    `script-src ${hashOf("script")}`,
    `style-src ${hashOf("style")}`,
    "frame-ancestors 'none'",
  ].join("; ");
  return { type: "text/html; charset=utf-8", body, headers: { "content-security-policy": policy } };
}

const text = "text/plain; charset=utf-8";

async function answer(request: IncomingMessage, host: string, pages: Pages): Promise<Answer> {
  const { method = "", url = "" } = request;
  if (!["GET", "HEAD"].includes(method)) return { type: text, code: 405, body: "only GET\n" };
  if (!hasExpectedHost(request, host))
    return { type: text, code: 421, body: "the Host header must be localhost\n" };
  const page = pages.get(url.replace(/[?#].*/s, ""));
  if (page !== undefined) return await page(request);
  const body = `not found; the paths are ${[...pages.keys()].join(" ")}\n`;
  return { type: text, code: 404, body };
}

/**
 * Checks the `Host` header against DNS rebinding: an attacker can point a domain at loopback, and
 * read the exporter through a visitor's browser. Such requests carry the attacker's domain.
 */
function hasExpectedHost({ headers }: IncomingMessage, host: string): boolean {
  const isLocal = /^(?:localhost|127\.|::1$)/;
  const asked = (headers.host ?? "").replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
  return !isLocal.test(host) || /^(?:localhost|127\.[\d.]+|::1)$/.test(asked);
}

function send(response: ServerResponse, { method }: IncomingMessage, found: Answer): void {
  const { type, body, code = 200, headers = {} } = found;
  response.writeHead(code, {
    "content-type": type,
    "content-length": Buffer.byteLength(body),
    "cache-control": "no-store",
    "x-content-type-options": "nosniff",
    "referrer-policy": "no-referrer",
    ...headers,
  });
  response.end(method === "HEAD" ? undefined : body);
}
