/** SSH between booted servers, so that the manual's `ssh` and `scp` run as they are written. */
import type { BootedServer } from "./booted-server.ts";

/** Lets root on each of these servers log in to the others, also after a reboot. */
export async function connectBySsh(servers: readonly BootedServer[]): Promise<void> {
  const makeKey =
    "mkdir -m 700 .ssh /etc/dropbear; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519";
  await Promise.all(servers.map((server) => server.run(makeKey)));
  const keys = await Promise.all(servers.map((server) => server.run("cat .ssh/id_ed25519.pub")));
  for (const server of servers) {
    await server.run(`echo '${keys.join("\n")}' > .ssh/authorized_keys
      printf 'StrictHostKeyChecking accept-new\\nLogLevel error\\n' > .ssh/config`);
    server.write(
      "/etc/systemd/system/ssh.service",
      "[Service]\nExecStart=dropbear -R -F -E -s\n[Install]\nWantedBy=multi-user.target\n",
    );
    await server.run("systemctl enable --now ssh");
    await server.until("ss -Hlnt | grep :22");
  }
}
