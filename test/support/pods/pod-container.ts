import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { LabHost } from "../processes/network-lab.ts";
import { TestProcess } from "../processes/test-process.ts";
import { type ContainerSpec, environmentOf, podSpec } from "./kubernetes-manifest.ts";

/** What the containers of one pod share. */
export interface Sandbox {
  readonly name: string;
  readonly host: LabHost;
  /** Holds a directory for each volume. */
  readonly directory: string;
  /** Holds the files that replace those of /etc. */
  readonly dnsDirectory: string;
}

/** Where a container sees its checkout, whose own path may be closed to the container's user. */
export const imagePath = "/run/image";
const enter = `mount -n -a -T "$0" && hostname "$HOSTNAME" && cd ${imagePath} && exec "$@"`;

/** Runs Node with the user, the variables and the mounts of one container of the manifest. */
export class Container {
  readonly #prefix: readonly string[];
  readonly #environment: Record<string, string>;
  readonly #processes: TestProcess[] = [];

  constructor(sandbox: Sandbox, spec: ContainerSpec, checkout: string) {
    const { name, host, directory, dnsDirectory } = sandbox;
    const fstab = join(directory, `${spec.name}.fstab`);
    const mounts = [
      "container /run tmpfs mode=755",
      bind(checkout, imagePath),
      ...["hosts", "resolv.conf"].map((file) => bind(join(dnsDirectory, file), `/etc/${file}`)),
      ...spec.volumeMounts.map((mount) =>
        bind(join(directory, mount.name), mount.mountPath, mount.readOnly ? "ro" : "rw"),
      ),
    ];
    writeFileSync(fstab, `${mounts.join("\n")}\n`);
    const { runAsUser, runAsGroup } = spec.securityContext;
    this.#prefix = [
      ...host.prefix,
      ...["unshare", "--mount", "--uts", "sh", "-c", enter, fstab],
      ...["setpriv", `--reuid=${runAsUser}`, `--regid=${runAsGroup}`, "--no-new-privs"],
      `--groups=${podSpec.securityContext.fsGroup}`,
      // A test that is killed leaves no process behind.
      "--pdeathsig=KILL",
    ];
    // Without RESOLV_MULTI a name in the hosts file may give only its first address.
    const system = { PATH: process.env.PATH ?? "", HOSTNAME: name, RESOLV_MULTI: "on" };
    this.#environment = { ...system, ...environmentOf(spec) };
  }

  run(...words: readonly string[]): TestProcess {
    const command = [...this.#prefix, process.execPath, ...words];
    const started = TestProcess.spawn(command, { env: this.#environment });
    this.#processes.push(started);
    return started;
  }

  async kill(): Promise<void> {
    await Promise.all(this.#processes.map((one) => one.stop("SIGKILL")));
  }
}

function bind(source: string, target: string, access = "ro"): string {
  return `${source.replaceAll(" ", "\\040")} ${target} none bind,X-mount.mkdir,${access}`;
}
