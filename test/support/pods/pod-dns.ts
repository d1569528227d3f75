import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { headlessService } from "./kubernetes-manifest.ts";

/** The records of the headless Service, in a hosts file that only pods see. */
export class PodDns {
  /** How long a change of the pods takes to show in answers. */
  lagMs = 0;
  readonly #hosts: string;
  readonly #timers: NodeJS.Timeout[] = [];
  #addresses: readonly string[] = [];
  #shownVersion = 0;
  #isDown = false;

  constructor(directory: string) {
    this.#hosts = join(directory, "hosts");
    const resolver = join(directory, "resolv.conf");
    // No name server listens in a pod, so a name that the hosts file lacks fails.
    writeFileSync(resolver, "nameserver 127.0.0.1\n");
    writeFileSync(this.#hosts, "");
    for (const file of [resolver, this.#hosts]) chmodSync(file, 0o644);
  }

  publish(addresses: readonly string[]): void {
    const version = this.#timers.length;
    const show = () => {
      // When the lag gets shorter, newer records overtake older ones.
      if (version < this.#shownVersion) return;
      this.#shownVersion = version;
      this.#addresses = addresses;
      this.#write();
    };
    this.#timers.push(setTimeout(show, this.lagMs));
  }

  /** All lookups fail while DNS is down. */
  setDown(isDown: boolean): void {
    this.#isDown = isDown;
    this.#write();
  }

  close(): void {
    for (const timer of this.#timers) clearTimeout(timer);
  }

  /** A mounted file cannot be replaced, and truncating it would show readers an empty one. */
  #write(): void {
    const addresses = this.#isDown ? [] : this.#addresses;
    const lines = addresses.map((address) => `${address} ${headlessService.metadata.name}\n`);
    writeFileSync(this.#hosts, lines.join("").padEnd(4_000, "\n"), { flag: "r+" });
  }
}
