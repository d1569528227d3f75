import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { OperatorError } from "../../base/operator-error.ts";
import { type InheritedSockets, listenOn } from "./inherited-sockets.ts";
import { limits } from "./limits.ts";
import type { ListenerOptions, Listening } from "./listener.ts";

export interface PortAddress {
  /** A numeric loopback address, or "localhost" for both 127.0.0.1 and ::1. */
  readonly host: string;
  readonly port: number;
}

/** Errors that mean that this host has no IPv6. */
const withoutIpv6 = new Set(["EADDRNOTAVAIL", "EAFNOSUPPORT", "EPROTONOSUPPORT"]);

/**
 * Listens on a TCP port of loopback. Clients resolve "localhost" to either family, so that name
 * takes both: otherwise another user could listen on the free one, and be sent the password.
 * Rejects with an OperatorError if the port cannot be taken.
 */
export async function listenOnLoopback(
  { host, port }: PortAddress,
  { onConnection, onTakeover }: Pick<ListenerOptions, "onConnection" | "onTakeover">,
  onAcceptFailed: (code: string) => void,
  inherited?: InheritedSockets,
): Promise<Listening> {
  const servers: Server[] = [];
  const close = () => Promise.all(servers.map((server) => once(server.close(), "close")));
  const hosts = host === "localhost" ? ["127.0.0.1", "::1"] : [host];
  const held = inherited?.takePort(hosts, port) ?? [];
  for (const [at, address] of hosts.entries()) {
    // A client that has half-closed still gets its outstanding replies.
    const server = createServer({ allowHalfOpen: true, noDelay: true }, onConnection);
    try {
      const backlog = limits.localAcceptQueueMax;
      if (held[at] !== undefined) {
        onTakeover();
        await listenOn(server, held[at]);
      } else await once(server.listen({ host: address, port, backlog }), "listening");
    } catch (cause) {
      const { code = "unknown" } = cause as NodeJS.ErrnoException;
      if (servers.length > 0 && withoutIpv6.has(code)) continue;
      await close();
      if (cause instanceof OperatorError) throw cause;
      throw notTaken({ host: address, port }, code, cause);
    }
    server.on("error", ({ code = "unknown" }: NodeJS.ErrnoException) => onAcceptFailed(code));
    servers.push(server);
  }
  return { close };
}

function notTaken(at: PortAddress, code: string, cause: unknown): OperatorError {
  const key = "local.redisPort";
  const remedies: Readonly<Record<string, string>> = {
    EADDRINUSE: `Stop the program that listens there, perhaps Redis, or give ${key} another port`,
    EACCES: `Give ${key} a port above 1023`,
  };
  return new OperatorError(
    "E_PORT_UNUSABLE",
    `the sidecar cannot listen on TCP port ${at.port} of ${at.host} (${code})`,
    remedies[code] ?? `Give ${key} an address that this host has, or only a port`,
    { cause },
  );
}
