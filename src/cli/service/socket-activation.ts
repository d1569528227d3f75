/** A connection to a socket that systemd holds starts the service, which not every command may do. */
import { spawnSync } from "node:child_process";
import { existsSync, realpathSync } from "node:fs";
import { systemDirectory } from "../../local/socket/socket-path.ts";
import { hasSystemd, valuesIn } from "./systemd.ts";

const ask = (...words: string[]) => spawnSync("systemctl", words, { encoding: "utf8" });

/** Whether a connection to this existing socket could start a service of the system or the user. */
export function mayStartService(socket: string): boolean {
  if (!hasSystemd()) return false;
  const path = realpathSync(socket);
  return ["--system", "--user"].some((manager) => {
    const { status, stdout } = ask(manager, "list-sockets", "--full", "--no-legend");
    // Without D-Bus, systemd answers only root.
    if (status !== 0) return manager === "--system" && path.startsWith(`${systemDirectory}/`);
    return stdout
      .matchAll(/^(\/.*?) +\S+\.socket +(\S+)/gm)
      .some(
        ([, held = "", service = ""]) =>
          existsSync(held) && realpathSync(held) === path && !isRunning(manager, service),
      );
  });
}

/** A service that is stopping leaves new connections to its next start. */
function isRunning(manager: string, service: string): boolean {
  const { stdout } = ask(manager, "show", "--property=SubState", "--", service);
  return valuesIn(stdout, "SubState").some((state) => /^(?:running|start-post|reload)/.test(state));
}
