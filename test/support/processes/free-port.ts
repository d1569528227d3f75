/**
 * Ports of loopback for the servers of tests. They are below those that the system hands out, so no
 * other socket takes one while its server restarts. A process reserves a number until it ends by
 * holding it in the other protocol, so tests that run side by side never get the same.
 */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";

type Bind = (port: number) => Promise<{ unref(): unknown; close(done?: () => void): unknown }>;

const bindTcp: Bind = async (port) => {
  const server = createServer().listen({ port, host: "127.0.0.1", exclusive: true });
  await once(server, "listening");
  return server;
};

const bindUdp: Bind = async (port) => {
  const socket = createSocket("udp4").bind({ port, address: "127.0.0.1", exclusive: true });
  await once(socket, "listening").catch((error) => {
    socket.close();
    throw error;
  });
  return socket;
};

export function freeTcpPort(): Promise<number> {
  // Browsers and `fetch` refuse port 10080.
  return reserve(10_081, 1, bindTcp, bindUdp);
}

/** The ports after it are free too, since further sidecars of one host take those. */
export function freeUdpPort(): Promise<number> {
  return reserve(20_000, 20, bindUdp, bindTcp);
}

async function reserve(first: number, step: number, wanted: Bind, other: Bind): Promise<number> {
  for (let port = first; port < first + 10_000; port += step) {
    try {
      (await other(port)).unref();
      const probe = await wanted(port);
      await new Promise<void>((resolve) => probe.close(resolve));
      return port;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    }
  }
  throw new Error(`no port from ${first} on is free`);
}
