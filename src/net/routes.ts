import { createSocket } from "node:dgram";
import { once } from "node:events";
import { isIpv6, readHostPort } from "./address.ts";
import { isLoopback, type Route } from "./interface-choice.ts";
import { limits } from "./limits.ts";
import { systemLookup } from "./seed-resolver.ts";

/** Asks the kernel for its routes to these peers. A name that does not resolve has none. */
export async function routesTo(peers: readonly string[]): Promise<Route[]> {
  const names = peers.slice(0, limits.routesMax).map((peer) => readHostPort(peer, 1)?.host ?? peer);
  const found = await Promise.all(names.map((name) => systemLookup(name).catch(() => [])));
  const routes: Route[] = [];
  for (const host of new Set(found.flat())) {
    if (!isLoopback(host)) routes.push({ host, source: await sourceFor(host) });
  }
  return routes;
}

/** Connecting a UDP socket chooses its source address, and sends nothing. */
async function sourceFor(host: string): Promise<string | undefined> {
  const socket = createSocket(isIpv6(host) ? "udp6" : "udp4");
  try {
    socket.connect(1, host);
    await once(socket, "connect");
    return socket.address().address;
  } catch {
    return undefined;
  } finally {
    socket.close();
  }
}
