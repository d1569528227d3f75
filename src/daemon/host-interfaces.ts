/** The system refuses to list its interfaces in a sandbox without netlink, or with no file descriptor left. */
import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";
import { OperatorError } from "../base/operator-error.ts";
import type { Interfaces } from "../net/interface-choice.ts";

const onlyLoopback = {
  lo: [
    { address: "127.0.0.1", family: "IPv4", internal: true },
    { address: "::1", family: "IPv6", internal: true },
  ] as NetworkInterfaceInfo[],
};

/** Returns what lists the interfaces from now on. Only a node on loopback can start without a list. */
export function interfaceLister(setting: string): () => Interfaces {
  try {
    networkInterfaces();
    return networkInterfaces;
  } catch {
    if (["loopback", "lo", "127.0.0.1", "::1"].includes(setting)) return () => onlyLoopback;
    throw new OperatorError(
      "E_INTERFACE",
      `gossip.interface is "${setting}", and this process cannot list the host's interfaces, which takes a netlink socket`,
      "Allow netlink in its sandbox. In a systemd unit, add AF_NETLINK to RestrictAddressFamilies",
    );
  }
}

/** For a caller that can do without the list. */
export function interfacesOrNone(): Interfaces {
  try {
    return networkInterfaces();
  } catch {
    return {};
  }
}
