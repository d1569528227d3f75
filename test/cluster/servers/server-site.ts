/** Two booted servers behind the shipped nginx file. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { binPath } from "../../support/processes/sidecar-process.ts";
import { type BootedServer, Rack } from "../../support/servers/booted-server.ts";
import { eventually } from "../../support/until.ts";
import type { Stack } from "./stacks.ts";

export interface ServerSite {
  readonly servers: readonly [BootedServer, BootedServer];
  readonly directory: string;
}

export async function withServers(
  t: TestContext,
  shared: Readonly<Record<string, string>>,
  work: (site: ServerSite) => Promise<void>,
  release = ".",
): Promise<void> {
  const rack = await Rack.open();
  t.after(() => rack.close());
  const servers = await Promise.all([rack.add(shared), rack.add(shared)]);
  await balance(rack, servers, { release });
  await work({ servers, directory: rack.directory });
}

/** Puts the nginx file of a release, by default this one, in front of two or three servers. */
export async function balance(
  rack: Rack,
  servers: readonly BootedServer[],
  { directory = rack.directory, port = 3000, release = "." } = {},
): Promise<void> {
  const shipped = readFileSync(join(release, "config/nginx-round-robin.conf"), "utf8")
    .replace(/server app-3.*/, (line) => (servers.length > 2 ? line : ""))
    .replace(/app-(\d):3000/g, (_, number) => `${servers[number - 1]?.address}:${port}`)
    .replace("listen 80", `listen unix:${directory}/front`);
  const main = `daemon off; master_process off; pid ${directory}/pid; events {}`;
  writeFileSync(join(directory, "nginx.conf"), `${main} http { access_log off; ${shipped} }`);
  rack.spawn(`exec nsenter -n -t ${rack.switchPid} nginx -e $0/log -c $0/nginx.conf`, directory);
  await eventually(() => existsSync(join(directory, "pid")), "nginx listens");
}

/** Resolves when the server itself answers a new visitor. */
export function serving(server: BootedServer, port = 3000): Promise<void> {
  const get = `exec 3<>/dev/tcp/127.0.0.1/${port}; printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3`;
  return server.until(`bash -ec "${get}; grep 'visit 1' <&3"`);
}

export async function installApps({ servers }: ServerSite, stack: Stack): Promise<void> {
  await Promise.all(servers.map((server) => stack.install(server).then(() => serving(server))));
}

/** Has the effect of `npm install --global`, and copies the units of that release. */
export const installRelease = (release: string): string =>
  `ln -sf ${release}/bin/sessioncast.js /usr/local/bin/sessioncast
  cp ${release}/config/sessioncast.s* /etc/systemd/system/; systemctl daemon-reload`;

/** Installs a release as configuration management would, with listed peers and a disk. */
export async function installByHand(site: ServerSite, release: string): Promise<void> {
  const key = join(site.directory, "key");
  execFileSync(process.execPath, [binPath, "keygen", key]);
  const settings = `GOSSIP_KEY_FILE=/etc/sessioncast/key GOSSIP_INTERFACE=auto GOSSIP_MODE=unicast
    GOSSIP_PEERS=app-1,app-2 SESSIONS_DIRECTORY=/var/lib/sessioncast LOCAL_REDIS_PORT=6379
    LOCAL_REDIS_SOCKET=/run/sessioncast/redis.sock
    LOCAL_REDIS_PASSWORD_FILE=/etc/sessioncast/redis-password`;
  const install = (server: BootedServer) => {
    server.write("/etc/sessioncast/key", readFileSync(key), 0o400);
    server.write("/etc/sessioncast/redis-password", "0123456789abcdef".repeat(4), 0o640);
    server.write("/etc/sessioncast/environment", settings.replace(/(\S+)\s*/g, "SESSIONCAST_$1\n"));
    server.write(
      "/etc/systemd/system/sessioncast.socket.d/redis.conf",
      "[Socket]\nListenStream=/run/sessioncast/redis.sock\nListenStream=127.0.0.1:6379\n",
    );
    server.write(
      "/etc/systemd/system/sessioncast.service.d/override.conf",
      "[Service]\nStateDirectory=sessioncast\nStateDirectoryMode=0700\n",
    );
    return server.run(`useradd --system --user-group --no-create-home sessioncast
      usermod --append --groups sessioncast www-data
      chown sessioncast: /etc/sessioncast/key /etc/sessioncast/redis-password
      ${installRelease(release)}; systemctl enable --now sessioncast`);
  };
  await Promise.all(site.servers.map(install));
}

/** Runs `work`, and adds the servers' logs to the report if it fails. */
export async function withLogs(t: TestContext, site: ServerSite, work: () => Promise<void>) {
  try {
    await work();
  } catch (error) {
    const logs = "journalctl -n 40 -o short-precise; tail /var/log/nginx/error.log || true";
    for (const server of site.servers) t.diagnostic(await server.run(logs).catch(String));
    throw error;
  }
}

/** A browser whose count of visits shows whether it has kept its session. */
export class User {
  wasLoggedOut = false;
  readonly #socketPath: string;
  readonly #cookies = new Map<string, string>();
  #visits = 0;

  constructor({ directory }: Pick<ServerSite, "directory">) {
    this.#socketPath = join(directory, "front");
  }

  static async logIn(site: ServerSite): Promise<User> {
    const user = new User(site);
    await eventually(() => user.visit("GET").then(() => user.#visits > 2), "a user has a session");
    user.wasLoggedOut = false;
    return user;
  }

  /** Returns "ok", "logged out", "write lost", or the status of a failure. */
  async visit(method: "GET" | "POST"): Promise<string> {
    const page = await this.load(method).catch(String);
    const visits = Number(/^visit (\d+)/.exec(page)?.[1]);
    if (Number.isNaN(visits)) return page;
    const before = this.#visits;
    this.#visits = visits;
    if (visits > before) return "ok";
    this.wasLoggedOut ||= visits === 1;
    return visits === 1 ? "logged out" : "write lost";
  }

  /** Returns the page, or the status of a failure. With `keepsCookies`, it takes no new ones. */
  load(method: string, path = "/", keepsCookies = false): Promise<string> {
    const headers = { cookie: [...this.#cookies.values()].join("; ") };
    return new Promise((done, fail) => {
      const sent = request({ socketPath: this.#socketPath, path, method, headers, agent: false });
      sent.on("error", fail).on("response", (response) => {
        for (const line of keepsCookies ? [] : (response.headers["set-cookie"] ?? []))
          this.#cookies.set(line.replace(/=.*/, ""), line.replace(/;.*/, ""));
        const { statusCode } = response;
        text(response).then((page) => done(statusCode === 200 ? page : String(statusCode)), fail);
      });
      sent.end();
    });
  }
}
