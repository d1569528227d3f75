import { once } from "node:events";
import { fstatSync, readFileSync, realpathSync } from "node:fs";
import { type AddressInfo, createServer, type Server, Socket } from "node:net";
import { basename, dirname, join, resolve } from "node:path";
import { codeOf } from "../../base/error-code.ts";
import { OperatorError } from "../../base/operator-error.ts";
import { limits } from "./limits.ts";

/** The first descriptor that sd_listen_fds(3) passes. */
const firstDescriptor = 3;

/**
 * The listening sockets that a supervisor has passed to this process (systemd's socket activation).
 * The supervisor keeps them open, so connections wait in the kernel while no sidecar runs.
 *
 * They are matched to the configuration by address, since systemd gives all sockets of a unit the
 * same name. So a socket never gets another protocol than the configuration says.
 */
export class InheritedSockets {
  /** The unclaimed sockets, by path or by "host:port". They do not accept yet. */
  readonly #unclaimed = new Map<string, Socket>();
  readonly #refusing: Server[] = [];
  readonly #count: number;
  /** How many connections to the unused sockets were closed. */
  refusedCount = 0;
  /** The configured addresses that were not inherited, so the sidecar opened them itself. */
  readonly missing: string[] = [];

  /** Throws an OperatorError if a descriptor is not a stream socket. */
  constructor(descriptors: readonly number[] = []) {
    this.#count = descriptors.length;
    for (const descriptor of descriptors) this.#unclaimed.set(...examine(descriptor));
  }

  /** Takes the sockets that the environment names, if they are meant for this process. */
  static ofProcess(): InheritedSockets {
    const { env } = process;
    if (env.LISTEN_PID !== String(process.pid)) return new InheritedSockets();
    const count = Math.min(Number(env.LISTEN_FDS) || 0, limits.inheritedSocketsMax);
    for (const name of ["LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES"]) delete env[name];
    return new InheritedSockets(Array.from({ length: count }, (_, at) => firstDescriptor + at));
  }

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  get unused(): string[] {
    return [...this.#unclaimed.keys()];
  }

  /** Returns the socket at this path for `listenOn`, if there is one. */
  takePath(path: string): Socket | undefined {
    return this.#count === 0 ? undefined : this.#take([canonicalPath(path)])[0];
  }

  /** Returns each host's socket, if inherited. The port counts as missing only if none is. */
  takePort(hosts: readonly string[], port: number): (Socket | undefined)[] {
    const exposed = [hostPort("0.0.0.0", port), hostPort("::", port)];
    if (exposed.some((address) => this.#unclaimed.has(address))) {
      throw new OperatorError(
        "E_PORT_UNUSABLE",
        `the inherited TCP port ${port} is open to the network, and has no encryption`,
        `Write ListenStream=${hostPort(hosts[0] ?? "", port)} in sessioncast.socket`,
      );
    }
    return this.#count === 0 ? [] : this.#take(hosts.map((host) => hostPort(host, port)));
  }

  /** Closes every connection to the unused sockets, whose clients would otherwise wait forever. */
  refuseUnused(): void {
    if (this.#refusing.length > 0) return;
    for (const socket of this.#unclaimed.values()) {
      const server = createServer((client) => {
        this.refusedCount += 1;
        client.destroy();
      }).on("error", () => {});
      this.#refusing.push(server.listen(socket, limits.localAcceptQueueMax).unref());
    }
  }

  /** Keeps a process that cannot start alive for a moment, so that its clients fail at once. */
  refuseAfterFailure(): void {
    this.refuseUnused();
    if (this.#refusing.length > 0) setTimeout(() => {}, limits.inheritedRefusalMs);
  }

  #take(addresses: readonly string[]): (Socket | undefined)[] {
    const found = addresses.map((address) => this.#unclaimed.get(address));
    if (!found.some(Boolean)) this.missing.push(...addresses.slice(0, 1));
    for (const address of addresses) this.#unclaimed.delete(address);
    return found;
  }
}

/** Closing the server later closes only this process's descriptor, and removes no file. */
export async function listenOn(server: Server, inherited: Socket): Promise<void> {
  // Node's default would shorten the accept queue, in which clients wait during a restart.
  server.listen(inherited, limits.localAcceptQueueMax);
  await once(server, "listening").catch((cause) => {
    throw unfit("an inherited socket cannot listen", cause);
  });
}

function examine(fd: number): [address: string, socket: Socket] {
  try {
    const socket = new Socket({ fd, readable: false, writable: false });
    const { address, port } = socket.address() as Partial<AddressInfo>;
    if (address !== undefined && port !== undefined) return [hostPort(address, port), socket];
    return [pathOf(fd), socket];
  } catch (cause) {
    throw unfit(`descriptor ${fd} of LISTEN_FDS is no TCP or Unix stream socket`, cause);
  }
}

/** Node cannot ask a Unix socket for its name, but Linux lists the names by inode. */
function pathOf(descriptor: number): string {
  const row = new RegExp(`^(?:\\S+ +){6}${fstatSync(descriptor).ino} (.+)$`, "m");
  const [, path] = row.exec(readFileSync("/proc/self/net/unix", "utf8")) ?? [];
  if (path === undefined) throw new Error("the socket has no name in this network namespace");
  return path.startsWith("@") ? path : canonicalPath(path);
}

/** One directory may have two names, as /var/run and /run. */
function canonicalPath(path: string): string {
  try {
    return join(realpathSync(dirname(path)), basename(path));
  } catch {
    return resolve(path);
  }
}

function hostPort(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

function unfit(fact: string, cause: unknown): OperatorError {
  return new OperatorError(
    "E_SOCKET_INHERITED",
    `${fact} (${codeOf(cause) ?? "not in /proc/self/net/unix"})`,
    "Use only ListenStream= in sessioncast.socket, and neither Accept=yes nor PrivateNetwork=yes",
    { cause },
  );
}
