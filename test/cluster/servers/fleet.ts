/** Three booted PHP servers with the package, of which an operator makes some members of a cluster. */
import { strict as assert } from "node:assert";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { type BootedServer, Rack } from "../../support/servers/booted-server.ts";
import { eventually } from "../../support/until.ts";
import { recovered } from "./mishaps.ts";
import { balance } from "./server-site.ts";
import { fpm, php } from "./stacks.ts";

export const deb = "/opt/packages/*.deb";
export const mainPid = "$(systemctl show --value --property MainPID sessioncast)";
/** No sidecar starts while this file exists. */
export const brake = "/srv/brake";
const setup = "sessioncast setup --app-user www-data --redis-socket";
const keyFile = "/etc/sessioncast/key";

export const crowdPage = `<?php
if (isset($_GET["logout"])) exit(session_start() && session_destroy() ? "bye" : "failed");
if (isset($_GET["peek"])) exit(session_start(["read_and_close" => true]) && $_SESSION ? "in" : "out");
require "/opt/checkout/config/examples/php/index.php";
$_SESSION["profile"] ??= bin2hex(random_bytes(1000));`;

export class Fleet {
  readonly rack: Rack;
  readonly servers: BootedServer[] = [];
  readonly members = new Set<BootedServer>();
  /** The operator's commands that have not returned yet. */
  readonly #jobs = new Map<BootedServer, Promise<unknown>>();

  constructor(rack: Rack) {
    this.rack = rack;
  }

  static async open(serverBytesMax?: number): Promise<Fleet> {
    return new Fleet(await Rack.open(serverBytesMax));
  }

  async install(packages: string): Promise<void> {
    const { rack, servers } = this;
    servers.push(...(await Promise.all([1, 2, 3].map(() => rack.add({ packages })))));
    const waits = `[Service]\nExecStartPre=sh -c 'while [ -e ${brake} ]; do sleep 0.1; done'\n`;
    for (const server of servers) {
      server.write("/etc/systemd/system/sessioncast.service.d/brake.conf", waits);
      await server.run(`dpkg --force-unsafe-io --install ${deb}`);
      await php.install(server);
      await server.run(`systemctl disable --now nginx ${fpm}`);
      server.write("/srv/index.php", crowdPage);
    }
    const [first = assert.fail()] = servers;
    await first.run(`${setup}; systemctl enable --now nginx ${fpm}`);
    this.members.add(first);
    await balance(rack, servers);
  }

  get spare(): BootedServer {
    return this.servers.find((server) => !this.members.has(server)) ?? assert.fail();
  }

  /** Runs a command of the operator after those that still run on that server, without waiting for it. */
  begin(server: BootedServer, work: () => Promise<unknown>): void {
    const job = this.idle(server).then(work);
    job.catch(() => {});
    this.#jobs.set(server, job);
  }

  async idle(server: BootedServer): Promise<void> {
    await this.#jobs.get(server);
  }

  /** Resolves when the server's sidecar has started. It gets requests once `setup` has succeeded. */
  async add(server: BootedServer): Promise<void> {
    const host = [...this.members].find(({ isOn }) => isOn) ?? assert.fail();
    server.write("/srv/join", readFileSync(`${host.root}/etc/sessioncast/join`), 0o600);
    this.members.add(server);
    const join = `${setup} --join /srv/join`;
    // It tells the operator to repeat it if no peer answers, or if there are two networks at the first start.
    const twice = `${join} || ${join} --interface eth0`;
    this.begin(server, () => server.run(`${twice}; systemctl enable --now nginx ${fpm}`));
    await Promise.race([this.idle(server), server.until(`[ ${mainPid} != 0 ]`)]);
  }

  remove(server: BootedServer): void {
    this.begin(server, async () => {
      await server.run(`systemctl disable --now nginx ${fpm}`);
      // `drain` tells the operator to wait if the sidecar is still starting.
      await server.until("sessioncast stats");
      await server.run("sessioncast drain");
      this.members.delete(server);
      await server.run(`systemctl disable --now sessioncast.socket sessioncast
        rm -rf /etc/sessioncast /var/lib/sessioncast /var/cache/sessioncast`);
    });
  }

  /** Resolves when all commands have returned, and all members serve. */
  async settle(): Promise<void> {
    await Promise.all(this.#jobs.values());
    await Promise.all(Array.from(this.members, recovered));
  }

  async resize(size: number): Promise<void> {
    while (this.members.size !== size) {
      if (this.members.size < size) await this.add(this.spare);
      else this.remove([...this.members][0] ?? assert.fail());
      await this.settle();
    }
  }

  /** Takes the step of a key rotation that `sessioncast keys` proposes, as the manual says. */
  async changeKeys(step: "add" | "use" | "retire"): Promise<void> {
    const proposal = new RegExp(`sessioncast keygen --${step}( [0-9a-f]{8})?`);
    let text = "";
    await eventually(async () => {
      for (const server of this.members) {
        const said = server.isOn
          ? await server.run(`[ ${mainPid} != 0 ]; sessioncast keys`).catch(String)
          : "";
        const [command] = proposal.exec(said.replace(/\s+/g, " ")) ?? [];
        if (command)
          text = await server.run(`${command} >/dev/null; cat ${keyFile}`).catch(() => "");
        if (text !== "") return true;
      }
      return false;
    }, `keys proposes to ${step} a key`);
    const reload = `[ ${mainPid} = 0 ] || sessioncast keys reload`;
    for (const server of this.members) {
      if (existsSync(server.root + keyFile)) writeFileSync(server.root + keyFile, `${text}\n`);
      if (server.isOn) await server.until(reload);
    }
  }
}
