// `npm run shop`: three servers on this machine, each an app with its sidecar, behind a balancer.
import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { connect } from "sessioncast";
import { createBalancer } from "./balancer.mjs";

const sessioncast = fileURLToPath(new URL("../../../bin/sessioncast.js", import.meta.url));
const app = fileURLToPath(new URL("app.mjs", import.meta.url));
const say = (text) => process.stdout.write(`${text}\n`);

const directory = mkdtempSync(join(tmpdir(), "sessioncast-shop-"));
const children = new Set();
process.on("exit", () => {
  for (const child of children) child.kill("SIGKILL");
  rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
});
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit());

// Unicast works on every machine. Each sidecar then needs its own port, and a list of the others.
const ports = new Set();
while (ports.size < 3) ports.add(String(await freeUdpPort()));

// With its own key and ports, this cluster meets no other sidecar of the machine.
const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("SESSIONCAST_"));
const shared = {
  ...Object.fromEntries(inherited),
  SESSION_SECRET: randomBytes(32).toString("hex"),
  SESSIONCAST_CLUSTER: "shop",
  SESSIONCAST_GOSSIP_KEY_FILE: join(directory, "key"),
  SESSIONCAST_GOSSIP_MODE: "unicast",
  SESSIONCAST_GOSSIP_PEERS: [...ports].map((port) => `127.0.0.1:${port}`).join(),
  // These fit a laptop as it comes, so that the status page has nothing to warn of.
  SESSIONCAST_GOSSIP_RECEIVE_BUFFER_BYTES: "131072",
  SESSIONCAST_SESSIONS_BYTES_MAX: "16777216",
  SESSIONCAST_LOG_LEVEL: "error",
};

async function freeUdpPort() {
  const socket = createSocket("udp4");
  await once(socket.bind(0, "127.0.0.1"), "listening");
  const { port } = socket.address();
  socket.close();
  return port;
}

function run(words, settings) {
  const env = { ...shared, ...settings };
  const child = spawn(process.execPath, words, { env, stdio: ["ignore", "pipe", "inherit"] });
  children.add(child);
  child.once("exit", () => children.delete(child));
  return child;
}

/** Resolves with the first line that a child prints, which it does once it listens. */
async function firstLine(child) {
  for await (const line of createInterface({ input: child.stdout })) return line;
  throw new Error(`${child.spawnargs.slice(1).join(" ")} has exited`);
}

/** A sidecar is ready when it has the sessions of its peers. `sessioncast wait` does the same. */
async function untilReady(socket) {
  const client = await connect({ socket, timeoutMs: 60_000 });
  try {
    while ((await client.stats()).state !== "ready") await pause(50);
  } finally {
    await client.close();
  }
}

class Server {
  /** The app's address, while the server is up. */
  origin;
  processes = [];

  constructor(name, port) {
    this.port = port;
    this.name = name;
    this.socket = join(directory, `${name}.sock`);
  }

  async start(statusUrl) {
    const settings = { SESSIONCAST_SOCKET: this.socket, SERVER_NAME: this.name };
    this.processes = [
      run([sessioncast, "start", "--node", this.name, "--port", this.port], settings),
      run([app], { ...settings, PORT: "0", STATUS_URL: statusUrl }),
    ];
    // A server dies as a whole, also if you kill only one of its processes.
    const exits = this.processes.map((child) => once(child, "exit"));
    this.ended = Promise.race(exits).then(async () => {
      const wasUp = this.origin !== undefined;
      this.origin = undefined;
      for (const child of this.processes) child.kill("SIGKILL");
      await Promise.all(exits);
      showStatusOfSurvivor();
      if (wasUp)
        say(
          `Server ${this.name} is dead. Reload the shop, or type ${this.name} to start it again.`,
        );
    });
    const [, origin] = await Promise.all(this.processes.map(firstLine));
    await untilReady(this.socket);
    this.origin = origin;
    showStatusOfSurvivor();
    say(
      `Server ${this.name} is up: its sidecar has pid ${this.processes[0].pid}, its app ${this.processes[1].pid}.`,
    );
  }

  async toggle(statusUrl) {
    const isUp = this.origin !== undefined;
    for (const child of this.processes) child.kill("SIGKILL");
    await this.ended;
    if (!isUp) await this.start(statusUrl);
  }
}

const servers = ["a", "b", "c"].map((name, at) => new Server(name, [...ports][at]));
const serversUp = () => servers.filter(({ origin }) => origin !== undefined);
const statusSocket = join(directory, "status.sock");

/** The status page shows the view of one sidecar, so its socket is a link to one that lives. */
function showStatusOfSurvivor() {
  const [survivor] = serversUp();
  if (survivor === undefined) return;
  rmSync(statusSocket, { force: true });
  symlinkSync(survivor.socket, statusSocket);
}

async function listen(balancer, port) {
  try {
    await once(balancer.listen(port, "127.0.0.1"), "listening");
  } catch (error) {
    if (error.code !== "EADDRINUSE") throw error;
    await once(balancer.listen(0, "127.0.0.1"), "listening");
  }
  return `http://127.0.0.1:${balancer.address().port}`;
}

say("Starting three servers, each with the shop and a sidecar.");
execFileSync(process.execPath, [sessioncast, "keygen", shared.SESSIONCAST_GOSSIP_KEY_FILE], {
  env: shared,
});
const exporter = run([sessioncast, "exporter", "--socket", statusSocket, "--port", "0"]);
const [statusUrl] = (await firstLine(exporter)).split(" ");
await Promise.all(servers.map((server) => server.start(statusUrl)));
const balancer = createBalancer(() => serversUp().map(({ origin }) => origin));
say(`
  Shop    ${await listen(balancer, Number(process.env.PORT ?? 3000))}
  Status  ${statusUrl}

Type a, b or c and press Enter to kill that server with SIGKILL. Ctrl-C stops everything.`);

for await (const line of createInterface({ input: process.stdin })) {
  const server = servers.find(({ name }) => name === line.trim());
  if (server === undefined) say("Type a, b or c.");
  else await server.toggle(statusUrl).catch((error) => say(error.message));
}
