/** Runs a Compose file on the engine and with the images that `.ci/containers` provides. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";

const { COMPOSE = "", CONTAINERS_WORK = "", CONTAINERS_CGROUP } = process.env;
/** This only ends a command that hangs. */
const commandMsMax = 400_000;

export const withoutEngine = CONTAINERS_WORK === "" && ".ci/long containers runs it";
export const work = CONTAINERS_WORK;
export const sidecars = ["sidecar-1", "sidecar-2"] as const;

/** Runs the manual's lines for Docker in the checkout, with the engine that is there. */
export async function docker(lines: string, variables: object = {}): Promise<string> {
  const script = CONTAINERS_CGROUP === undefined ? lines : `docker() { podman "$@"; }\n${lines}`;
  // Podman reuses the layers that Compose has built only in their format.
  const env = { ...process.env, BUILDAH_FORMAT: "docker", ...variables };
  return (await promisify(execFile)("sh", ["-ec", script], { env, timeout: commandMsMax })).stdout;
}

export class ComposeProject {
  /** `old` is the image of the last release. */
  image: "old" | "new" = "new";
  readonly #file: string;
  readonly #others: readonly string[];
  readonly #changes: object;
  readonly #sidecars: readonly string[];

  /** `others` are the services besides the sidecars, and `changes` overrides other sections. */
  constructor(
    file: string,
    others: readonly string[],
    changes: object = {},
    ownSidecars: readonly string[] = sidecars,
  ) {
    this.#file = file;
    this.#others = others;
    this.#changes = changes;
    this.#sidecars = ownSidecars;
  }

  /** Resolves with the output of a Compose command, and rejects if it fails. */
  async run(line: string): Promise<string> {
    // Podman would ask for higher limits than a root without all capabilities may set.
    const common = { cgroup_parent: CONTAINERS_CGROUP, ulimits: { nofile: 4_096, nproc: 4_096 } };
    const services = Object.fromEntries([
      ...this.#others.map((name) => [name, common]),
      ...this.#sidecars.map((name) => [
        name,
        { ...common, image: `sessioncast-test:${this.image}` },
      ]),
    ]);
    const override = join(work, "override.json");
    writeFileSync(override, JSON.stringify({ services, ...this.#changes }));
    const script = `exec ${COMPOSE} --progress quiet --file "$0" --file "$1" ${line} </dev/null`;
    const words = ["-c", script, this.#file, override];
    return (await promisify(execFile)("sh", words, { timeout: commandMsMax })).stdout;
  }

  sessioncast(sidecar: string, line: string): Promise<string> {
    return this.run(`exec -T ${sidecar} sessioncast ${line}`);
  }
}
