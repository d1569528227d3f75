/** A PHP site on booted servers, which an operator installs and changes with the manual's own text. */
import { strict as assert } from "node:assert";
import { cpSync, existsSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { Prng } from "../../../src/base/prng.ts";
import { codeIn, procedure } from "../../support/procedures.ts";
import { type BootedServer, Rack, withoutServers } from "../../support/servers/booted-server.ts";
import { connectBySsh } from "../../support/servers/ssh.ts";
import { eventually } from "../../support/until.ts";
import { built } from "../redis-apps/app-builds.ts";
import { Crowd } from "./crowd.ts";
import { buildDeb } from "./deb.ts";
import { crowdPage } from "./fleet.ts";
import { serving } from "./server-site.ts";
import { fpm, pastedPhp, php } from "./stacks.ts";

export const onRequest = { skip: !process.env.TEST_APPS && "TEST_APPS=1 runs whole apps" };

const systemd = procedure("config/manual/deploying.md", "systemd", [2, 0]);
const settings = procedure("config/manual/deploying.md", "Settings", [0, 0]);
const nginx = procedure("config/manual/deploying.md", "nginx", [1, 0]);
const stopping = procedure("config/manual/operating.md", "Stop a sidecar", [0, 0]);

export const settingsFile = codeIn(settings.text, "/environment");
export const applySettings = codeIn(settings.text, "restart");
export const stopSidecar = codeIn(stopping.text, "systemctl stop");

/** Changes one setting of a server, or removes it, and leaves the sidecar running. */
export function writeSetting(server: BootedServer, name: string, value?: string): Promise<string> {
  const line = value === undefined ? "" : `echo 'SESSIONCAST_${name}=${value}' >> ${settingsFile}`;
  return server.run(`sed -i /^SESSIONCAST_${name}=/d ${settingsFile}; ${line}`);
}

/** Returns what a command prints, whatever its exit code is. */
export const outputOf = (server: BootedServer, command: string): Promise<string> =>
  server.run(`{ ${command}\n} || true`);

/** Resolves when a command prints this, and fails with its last output if it never does. */
export async function prints(server: BootedServer, command: string, pattern: RegExp) {
  let output = "";
  await eventually(async () => {
    output = await outputOf(server, command);
    return pattern.test(output);
  }, command).catch(() => assert.fail(`${command} does not print ${pattern}, but:\n${output}`));
}

/** Boots servers that have this checkout's .deb in root's home, and reach each other by SSH. */
export async function bootServers(
  t: TestContext,
  count: number,
  shared: Readonly<Record<string, string>> = {},
): Promise<BootedServer[]> {
  // These tests run only on request, so what is missing fails them.
  assert.equal(withoutServers() || php.prepare(), undefined);
  const packages = join(built, "packages");
  if (!existsSync(packages)) buildDeb(packages);
  const rack = await Rack.open();
  t.after(() => rack.close());
  const servers = await Promise.all(
    Array.from({ length: count }, () => rack.add({ packages, ...shared })),
  );
  for (const server of servers) {
    server.write("/etc/apt/apt.conf.d/yes", 'APT::Get::Assume-Yes "true";');
    server.write("/etc/dpkg/dpkg.cfg.d/quick", "force-unsafe-io\n");
    await server.run(`ln -s /opt/${"previous" in shared ? "previous" : "packages"}/*.deb .`);
  }
  await connectBySsh(servers);
  return servers;
}

/** Takes steps 1 to 3 of the guide for systemd. `options` replaces those of the first server's `setup`. */
export async function installSidecars(
  [first, second]: readonly BootedServer[],
  options = (own: string) => own,
): Promise<void> {
  assert(first && second);
  const [ofFirst = ""] = systemd.shellBlocks;
  await first.run(ofFirst.replace(/(?<=sessioncast setup ).*/, options));
  await joinCluster(second);
}

/** Takes steps 2 and 3 on a server that has got the join file. */
export async function joinCluster(server: BootedServer): Promise<void> {
  await server.run(`${systemd.shellBlocks[1]}\nrm ~/join`);
}

export async function connectPhp(server: BootedServer): Promise<void> {
  await pastedPhp.install(server);
  server.write("/srv/index.php", crowdPage);
  // No timeout may strike on a slow machine, and a changed page applies at once.
  await server.run(`cd /etc/php/*/fpm; sed -i s/read_timeout=7/read_timeout=3600/ sessioncast-www.conf
    echo opcache.enable=0 >> php.ini; systemctl restart ${fpm}`);
  await serving(server);
}

export class ManualSite {
  readonly first: BootedServer;
  readonly second: BootedServer;
  /** It has nothing installed. */
  readonly spare: BootedServer;
  readonly balancer: BootedServer;
  /** Where this host finds the balancer's socket. */
  readonly directory: string;
  readonly #t: TestContext;
  readonly #inRotation = new Set<BootedServer>();
  #crowd: Crowd | undefined;

  private constructor(t: TestContext, [first, second, spare, balancer]: readonly BootedServer[]) {
    assert(first && second && spare && balancer);
    [this.first, this.second, this.spare, this.balancer] = [first, second, spare, balancer];
    this.directory = `${balancer.root}/srv`;
    this.#t = t;
  }

  /** If `shared` has a folder `previous`, the site gets the package from there. */
  static async open(t: TestContext, shared: Readonly<Record<string, string>> = {}) {
    let site: ManualSite | undefined;
    // The users leave before the servers do.
    t.after(() => site?.sendUsersHome());
    site = new ManualSite(t, await bootServers(t, 4, shared));
    await site.#install();
    return site;
  }

  get servers(): readonly [BootedServer, BootedServer] {
    return [this.first, this.second];
  }

  async #install(): Promise<void> {
    const { servers, balancer } = this;
    await installSidecars(servers);
    await Promise.all(servers.map(connectPhp));
    const expected = codeIn(systemd.text, "NODES_EXPECTED");
    for (const server of servers) {
      await server.run(`echo ${expected} >> ${settingsFile}; ${applySettings}`);
      this.#inRotation.add(server);
    }
    cpSync("/etc/nginx", `${balancer.root}/etc/nginx`, { recursive: true });
    await balancer.run(
      `dpkg --install ./*.deb; systemctl enable --now nginx\n${nginx.shellBlocks[0]}`,
    );
    await prints(balancer, "curl -s localhost", /^visit 1$/);
    // Here too, no timeout may strike on a slow machine.
    await this.editBalancer("s,listen 80;,& listen unix:/srv/front;,; s,250ms,60s,");
  }

  /** Edits the balancer's file with `sed`, and resolves when no request follows the old file any more. */
  async editBalancer(edit: string): Promise<void> {
    const workers = await this.balancer.run(`pgrep -d , -f '^nginx: worker'`);
    await this.balancer.run(`sed -i '${edit}' /etc/nginx/conf.d/shop.conf; systemctl reload nginx`);
    await this.balancer.until(`! ps -p ${workers}`);
  }

  async takeOut(server: BootedServer): Promise<void> {
    await this.editBalancer(`/server ${server.name}:/d`);
    this.#inRotation.delete(server);
  }

  async putIn(server: BootedServer): Promise<void> {
    await this.editBalancer(`/^upstream/a server ${server.name}:3000 max_fails=0;`);
    this.#inRotation.add(server);
  }

  /** Resolves when a user has logged out, and all cookies have been tried since. */
  async browse(): Promise<void> {
    this.#crowd ??= new Crowd(this, new Prng(1));
    await this.#crowd.nextLogout();
    await this.#crowd.tryAll(this.#inRotation.size);
  }

  async sendUsersHome(): Promise<void> {
    await this.#crowd?.end();
    this.#crowd = undefined;
  }

  /** Runs `work` as a subtest among users. Nobody may be logged out or in again, and no page may fail. */
  async unnoticed(name: string, work: () => Promise<unknown>): Promise<void> {
    let isDone = false;
    await this.#t.test(name, async (row) => {
      if (this.#crowd === undefined) await this.browse();
      const crowd = this.#crowd ?? assert.fail();
      crowd.report();
      await work();
      await this.browse();
      isDone = true;
      const { harms, figures } = crowd.report();
      row.diagnostic(JSON.stringify(figures));
      if (figures.failed > 0)
        for (const server of [this.balancer, ...this.#inRotation])
          row.diagnostic(await outputOf(server, "tail -n 5 /var/log/nginx/error.log"));
      assert.deepEqual(
        { harms, failed: figures.failed, writesLost: figures.writesLost },
        { harms: [], failed: 0, writesLost: 0 },
      );
    });
    assert(isDone, "the next steps need a site that is in order");
  }
}
