import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually } from "../until.ts";
import { KeyFiles } from "./key-files.ts";
import { ProcessCluster, type SidecarProcess, type Stats } from "./sidecar-process.ts";

interface DiskStats {
  readonly isKeeping: boolean;
  readonly fault?: string;
  readonly bytes: number;
  readonly snapshotBytes: number;
  readonly files: number;
  readonly pendingBytes: number;
  readonly pendingMs: number;
}

/** Real sidecars with a key, each with a directory for its sessions. */
export class DiskSite {
  readonly cluster: ProcessCluster;
  readonly keys: KeyFiles;
  readonly #mounted: string[] = [];

  private constructor(cluster: ProcessCluster) {
    this.cluster = cluster;
    this.keys = new KeyFiles(cluster.directory);
  }

  static async open(): Promise<DiskSite> {
    return new DiskSite(await ProcessCluster.open());
  }

  directoryOf(node: string): string {
    return join(this.cluster.directory, `${node}-sessions`);
  }

  /** The names of a node's finished files. One that is being written is renamed at any moment. */
  filesOf(node: string): string[] {
    return readdirSync(this.directoryOf(node)).filter((name) => !/^lock$|\.part$/.test(name));
  }

  add(node: string, more: Record<string, string> = {}, prefix?: readonly string[]): SidecarProcess {
    const environment = {
      ...this.keys.environment(node),
      SESSIONCAST_SESSIONS_DIRECTORY: this.directoryOf(node),
      SESSIONCAST_SESSIONS_FLUSH_MS: "20",
      ...more,
    };
    return this.cluster.add(node, environment, prefix);
  }

  /** Resolves when the device has all that clients were told until now. */
  async written(node: SidecarProcess): Promise<void> {
    await eventually(async () => {
      const { isKeeping, pendingBytes, pendingMs } = diskOf(await node.stats());
      return isKeeping && pendingBytes === 0 && pendingMs === 0;
    }, `${node.node} has written all`);
  }

  /** Gives a node a small file system for its files; returns what changes its options. */
  mount(node: string, size: string): (options: string) => void {
    const directory = this.directoryOf(node);
    mkdirSync(directory, { mode: 0o700 });
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${size},mode=700`, "tmpfs", directory]);
    this.#mounted.push(directory);
    return (options) => execFileSync("mount", ["-o", `remount,${options}`, directory]);
  }

  async close(): Promise<void> {
    await Promise.all(this.cluster.nodes.map((node) => node.kill("SIGKILL")));
    for (const directory of this.#mounted) execFileSync("umount", [directory]);
    await this.cluster.close();
  }
}

/** Why this machine lets nobody mount a file system; false: it does. */
export function withoutMounts(): string | false {
  if (process.platform !== "linux") return "tmpfs is a thing of Linux";
  const directory = mkdtempSync(join(tmpdir(), "sessioncast-mount-"));
  try {
    execFileSync("mount", ["-t", "tmpfs", "tmpfs", directory], { stdio: "pipe" });
    execFileSync("umount", [directory]);
    return false;
  } catch {
    return "this machine lets nobody mount a file system";
  } finally {
    rmdirSync(directory);
  }
}

export function diskOf(stats: Stats): DiskStats {
  return (stats as unknown as { readonly disk: DiskStats }).disk;
}
