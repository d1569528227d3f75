import { spawnSync } from "node:child_process";
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freeTcpPort } from "./free-port.ts";
import { TestProcess } from "./test-process.ts";

/** Why this machine cannot have an nginx of the test's own; false: it can. */
export function withoutNginx(): string | false {
  if (process.platform !== "linux") return "only on Linux do clients have several addresses";
  if (spawnSync(program, ["-v"], { env }).error === undefined) return false;
  return "nginx is not installed (apt-get install nginx-light)";
}

const program = "nginx";
/** Where packages put it, which is not in the path of everybody. */
const env = { PATH: `${process.env.PATH ?? ""}:/usr/sbin:/usr/local/sbin` };
const nobody = 65_534;

/** An nginx that runs an example of `config/`, without rights and in a folder of its own. */
export class NginxProcess {
  readonly port: number;
  readonly origin: string;
  readonly #directory: string;
  #process: TestProcess | undefined;

  private constructor(port: number) {
    this.port = port;
    this.origin = `http://127.0.0.1:${port}`;
    this.#directory = mkdtempSync(join(tmpdir(), "sessioncast-nginx-"));
    chmodSync(this.#directory, 0o777);
  }

  /** The example as it is, but for its addresses: these servers, and a free port to listen on. `edit` may change more. */
  static async start(
    example: string,
    servers: readonly string[],
    edit = (file: string) => file,
  ): Promise<NginxProcess> {
    const port = await freeTcpPort();
    const nginx = new NginxProcess(port);
    let filled = readFileSync(example, "utf8").replace("listen 80;", `listen 127.0.0.1:${port};`);
    for (const [index, server] of servers.entries()) {
      filled = filled.replace(`app-${index + 1}:3000`, server);
    }
    filled = filled.replaceAll(/^ *server app-\d+:.*\n/gm, "");
    try {
      await nginx.#start(edit(filled));
      return nginx;
    } catch (error) {
      await nginx.close();
      throw error;
    }
  }

  async #start(filled: string): Promise<void> {
    const configuration = join(this.#directory, "nginx.conf");
    writeFileSync(configuration, mainConfiguration(this.#directory, filled));
    const unprivileged = process.getuid?.() === 0 ? { uid: nobody, gid: nobody } : {};
    const command = [program, "-p", this.#directory, "-c", configuration];
    this.#process = TestProcess.spawn(command, { env, ...unprivileged });
    const answers = async () => (await fetch(this.origin, { method: "HEAD" })).status < 500;
    await this.#process.until(answers, "nginx answers");
  }

  /** What it logged, for the message of a failing test. */
  get log(): string {
    return this.#process?.output ?? "";
  }

  async close(): Promise<void> {
    await this.#process?.stop("SIGTERM");
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

/** Says with each response which server gave it: of several that were asked, the last. */
function mainConfiguration(directory: string, included: string): string {
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((kind) => `${kind}_temp_path ${directory}/${kind};`)
    .join("\n");
  return `
daemon off;
worker_processes 1;
pid ${directory}/nginx.pid;
error_log stderr error;
events {}
http {
access_log off;
${temporary}
add_header X-Upstream $upstream_addr always;
${included}
}
`;
}
