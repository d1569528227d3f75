/** SSH between booted servers, so that the manual's `ssh` and `scp` run as they are written. */
import { readFileSync } from "node:fs";
import type { BootedServer } from "./booted-server.ts";

/** Lets root on each of these servers log in to the others, also after a reboot. */
export async function connectBySsh(servers: readonly BootedServer[]): Promise<void> {
  const makeKey =
    "mkdir -m 700 .ssh /etc/dropbear; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519";
  await Promise.all(servers.map((server) => server.run(makeKey)));
  const keys = servers.map(({ root }) => readFileSync(`${root}/root/.ssh/id_ed25519.pub`));
  for (const server of servers) {
    server.write("/root/.ssh/authorized_keys", Buffer.concat(keys), 0o600);
    server.write("/root/.ssh/config", "StrictHostKeyChecking accept-new\nLogLevel error\n", 0o600);
    server.write(
      "/etc/systemd/system/ssh.service",
      "[Service]\nExecStart=dropbear -R -F -E -s\n[Install]\nWantedBy=multi-user.target\n",
    );
    await server.run("systemctl enable --now ssh");
    await server.until("ss -Hlnt | grep :22");
  }
}
