/** What happens to one of two servers. Each mishap leaves the site as it has found it. */
import { strict as assert } from "node:assert";
import type { BootedServer } from "../../support/servers/booted-server.ts";
import { type ServerSite, serving } from "./server-site.ts";

export interface Audience {
  /** Runs something that no user may notice. */
  planned(work: () => Promise<unknown>): Promise<void>;
  /** Runs something that may harm the requests which are under way at that moment. */
  sudden(work: () => Promise<unknown>): Promise<void>;
  /** Resolves when users have visited both servers. */
  browse(): Promise<void>;
}

export type Mishap = (site: ServerSite, audience: Audience) => Promise<void>;

export const restart = "systemctl restart sessioncast";
const mainPid = "systemctl show --value --property MainPID sessioncast";

export async function recovered(server: BootedServer): Promise<void> {
  await server.until("systemctl is-active sessioncast");
  await serving(server);
}

function failedStart(harm: string, mend: string): Mishap {
  return async ({ servers: [, server] }, audience) => {
    await server.run(harm);
    await assert.rejects(server.run(restart));
    await audience.browse();
    await server.run(mend);
    await recovered(server);
  };
}

function signalled(signal: string): Mishap {
  return async ({ servers: [, server] }, audience) => {
    const pid = await server.run(mainPid);
    await audience.sudden(() => server.run(`kill -${signal} ${pid}`));
    await audience.browse();
    await server.until(`[ $(${mainPid}) != ${pid} ]`);
    await recovered(server);
  };
}

export const mishaps: Readonly<Record<string, Mishap>> = {
  "the program is missing at a restart": failedStart(
    `for each in /usr/local/bin /usr/bin /usr/lib/sessioncast/bin; do
      [ ! -e $each/sessioncast ] || { mv $each/sessioncast $each/gone; echo $each; }
    done > moved`,
    "for each in $(cat moved); do mv $each/gone $each/sessioncast; done",
  ),
  "the settings have a typo": failedStart(
    "echo SESSIONCAST_GOSIP_PORT=1 >> /etc/sessioncast/environment",
    "sed -i /GOSIP/d /etc/sessioncast/environment",
  ),
  "the sidecar freezes": signalled("STOP"),
  "keepalived and Docker add addresses": async ({ servers: [, server] }, audience) => {
    await server.run(`ip addr add 10.78.0.50/32 dev eth0
      ip link add docker0 up type bridge; ip addr add 172.17.0.1/16 dev docker0
      ip link add veth0 up master docker0 type veth peer name veth1; ip link set veth1 up`);
    await server.until("ip link show docker0 | grep 'state UP'");
    await audience.planned(() => server.run(restart));
    assert.match(await server.run("ss -Huln"), new RegExp(`${server.address}:`));
  },
};

/** It needs listed peers and a disk. */
export const maintenance: Mishap = async ({ servers: [last, other] }, audience) => {
  await other.shutDown();
  await audience.browse();
  await audience.planned(() => last.run(restart));
  await recovered(await other.boot());
  await other.run("systemctl is-active sessioncast.socket");
};

export const crash = signalled("KILL");

export const rollingRestart: Mishap = ({ servers }, audience) =>
  audience.planned(async () => {
    for (const server of [...servers, ...servers]) await server.run(restart);
  });

export const rollingReboot: Mishap = async ({ servers }, audience) => {
  for (const server of servers) {
    await server.shutDown();
    await audience.browse();
    await recovered(await server.boot());
  }
};
