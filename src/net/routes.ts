import { createSocket } from "node:dgram";
import { once } from "node:events";
import { isIpv6, readHostPort } from "./address.ts";
import { isLoopback, type Route } from "./interface-choice.ts";
import { limits } from "./limits.ts";
import { systemLookup } from "./seed-resolver.ts";

/**
 * Asks the kernel for its routes to these peers. A name that does not resolve has none. Node runs
 * only two lookups at a time, so this leaves one to the search for peers, and gives up if they are
 * slow. It asks for IPv6 only if IPv4 leads nowhere, since some resolvers drop those queries.
 */
export async function routesTo(peers: readonly string[]): Promise<Route[]> {
  const names = new Set(peers.map((peer) => readHostPort(peer, 1)?.host ?? peer));
  const endMs = performance.now() + limits.routeLookMs;
  const routes: Route[] = [];
  for (const family of ["IPv4", "IPv6"] as const) {
    for (const name of names) {
      if (performance.now() >= endMs) return routes;
      const hosts = await systemLookup(name, family).catch(() => []);
      // /etc/hosts answers for this host's own name, and does not show what peers resolve it to.
      if (hosts.some(isLoopback)) names.delete(name);
      else for (const host of hosts) routes.push({ host, source: await sourceFor(host) });
    }
    if (routes.some(({ source }) => source !== undefined)) break;
  }
  return routes;
}

/** Connecting a UDP socket chooses its source address, and sends nothing. */
async function sourceFor(host: string): Promise<string | undefined> {
  await using socket = createSocket(isIpv6(host) ? "udp6" : "udp4");
  try {
    socket.connect(1, host);
    await once(socket, "connect");
    return socket.address().address;
  } catch {
    return undefined;
  }
}
