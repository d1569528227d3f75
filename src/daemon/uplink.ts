import { networkInterfaces } from "node:os";
import { OperatorError } from "../base/operator-error.ts";
import type { Configuration } from "../configuration/configuration.ts";
import { isIpv4Address } from "../configuration/numeric-address.ts";
import { isIpv6, parseAddress } from "../net/address.ts";
import type { Driver, DriverOptions } from "../net/driver.ts";
import {
  type ChosenInterface,
  chooseInterface,
  type Family,
  followInterface,
  type Interfaces,
  isIpv6Only,
  isLoopback,
  type Preference,
  preferring,
} from "../net/interface-choice.ts";
import type { Warning } from "./health/warnings.ts";
import { guardNetwork } from "./network-guard.ts";

type Gossip = Configuration["gossip"];
type Memory = { readonly preference: Preference | undefined };
type Sockets = Pick<Driver, "transport" | "networkTrouble">;

/** Returns the configured interface, or throws an OperatorError if it does not exist. */
export function chooseUplink(gossip: Gossip, { preference }: Memory): ChosenInterface {
  const interfaces = offered(gossip, preference, networkInterfaces());
  const family = familyOf(gossip, interfaces);
  try {
    return chooseInterface(gossip.interface, interfaces, family);
  } catch (error) {
    throw family === "IPv4" && isIpv6Only(gossip.interface, interfaces) ? lacksIpv4(gossip) : error;
  }
}

function offered(gossip: Gossip, preference: Memory["preference"], all: Interfaces): Interfaces {
  return gossip.interface === "auto" ? preferring(preference, all) : all;
}

function lacksIpv4(gossip: Gossip): OperatorError {
  const [conflict, remedy] =
    gossip.mode === "unicast"
      ? ["gossip.peers has IPv4 addresses", "List names or IPv6 addresses in gossip.peers"]
      : [
          `gossip.group ${gossip.group} is IPv4`,
          "Set gossip.group to an IPv6 group such as ff15::5343, or gossip.mode to unicast",
        ];
  const fact = `gossip.interface "${gossip.interface}" has only IPv6, and ${conflict}`;
  return new OperatorError("E_INTERFACE", fact, remedy);
}

/** Returns the driver's network options, starting on the chosen interface. */
export function uplinkOptions(
  gossip: Gossip,
  chosen: ChosenInterface,
  memory: Memory,
): DriverOptions["uplink"] {
  return {
    mode: gossip.mode,
    group: gossip.group,
    port: gossip.port,
    interface: chosen,
    ttl: gossip.ttl,
    receiveBufferBytes: gossip.receiveBufferBytes,
    faultDropRate: gossip.faultDropRate,
    interfaces: networkInterfaces,
    follow: (used, all) => {
      const interfaces = offered(gossip, memory.preference, all);
      // A node that loses its address for a while must stay in the family of its peers.
      const family = isIpv6(chosen.address) ? "IPv6" : "IPv4";
      const next = followInterface(used, gossip.interface, interfaces, family);
      // A node without a key must stay on loopback even when its interface changes.
      guardNetwork(gossip, next);
      return next;
    },
  };
}

/**
 * The address family with which a node starts: that of the multicast group, or else of the
 * interface. IPv4 is preferred. It is required if peers are listed by IPv4 address, so that a host
 * whose DHCP lease is late does not start where it can reach nobody.
 */
export function familyOf(
  gossip: Pick<Gossip, "mode" | "group" | "interface" | "peers">,
  interfaces: Interfaces,
): Family {
  if (gossip.mode !== "unicast") return isIpv6(gossip.group) ? "IPv6" : "IPv4";
  if (isIpv6(gossip.interface)) return "IPv6";
  const needsIpv4 = gossip.peers.some((peer) => isIpv4Address(peer.replace(/:\d+$/, "")));
  return !needsIpv4 && isIpv6Only(gossip.interface, interfaces) ? "IPv6" : "IPv4";
}

/** Warns of local network problems that keep this node and its peers apart. */
export function uplinkWarnings(gossip: Gossip, sockets: Sockets): Warning[] {
  const { networkTrouble } = sockets;
  if (networkTrouble !== undefined) {
    const { fact, remedy } = networkTrouble;
    const text = `no peer is reached until the network is back, as ${fact}. ${remedy}`;
    return [{ code: "network_lost", text }];
  }
  return [rangeWarnings, portWarnings, bufferWarnings].flatMap((look) => look(gossip, sockets));
}

function bufferWarnings({ receiveBufferBytes: asked }: Gossip, { transport }: Sockets): Warning[] {
  const granted = transport?.receiveBufferBytes ?? asked;
  if (granted >= asked) return [];
  // The limit of macOS and the BSDs includes the kernel's bookkeeping.
  const setting =
    process.platform === "linux"
      ? `net.core.rmem_max=${asked}`
      : `kern.ipc.maxsockbuf=${2 * asked}`;
  const text =
    `the kernel granted ${granted} of ${asked} bytes of receive buffer, so bursts may be lost; ` +
    `raise it with: sysctl -w ${setting}`;
  return [{ code: "receive_buffer_small", text, isRemark: true }];
}

function rangeWarnings({ ttl }: Gossip, { transport }: Sockets): Warning[] {
  const { host } = parseAddress(transport?.address ?? "");
  if (ttl > 0 || isLoopback(host)) return [];
  const text = "gossip.ttl is 0, so nothing leaves this machine: set it to 1 for a local network";
  return [{ code: "ttl_zero", text }];
}

function portWarnings(gossip: Gossip, { transport }: Sockets): Warning[] {
  const hasPeers = gossip.peers.length > 0;
  if (gossip.mode === "unicast" && !hasPeers) {
    const text = "gossip.peers is empty: this node joins only peers that contact it";
    return [{ code: "no_peers_configured", text }];
  }
  const { host, port } = parseAddress(transport?.address ?? "");
  if (port === gossip.port || (isLoopback(host) && !hasPeers)) return [];
  const text =
    `UDP port ${gossip.port} of ${host} is taken, so this node has ${port}: allow that port in ` +
    "firewalls too, and name it in the gossip.peers of others";
  return [{ code: "port_taken", text }];
}
