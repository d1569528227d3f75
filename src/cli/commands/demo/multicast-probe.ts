import { createSocket } from "node:dgram";
import { once } from "node:events";
import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";

/** Whether multicast works on loopback. macOS refuses it without the permission "Local Network". */
export async function canMulticast(): Promise<boolean> {
  const group = "239.255.83.67";
  await using socket = createSocket("udp4");
  try {
    await once(socket.bind(0, group), "listening");
    socket.addMembership(group, "127.0.0.1");
    socket.setMulticastInterface("127.0.0.1");
    socket.send("probe", socket.address().port, group, () => {});
    // After a stall of this process, the datagram is read before the verdict.
    const late = pause(1_000, undefined, { ref: false }).then(() => nextTurn(false));
    return await Promise.race([once(socket, "message").then(() => true), late]);
  } catch {
    return false;
  }
}
