import { BlockList, isIP } from "node:net";

/** The families need separate lists, because an IPv4 rule also matches `::ffff:224.0.0.1`. */
const ipv4Groups = new BlockList();
ipv4Groups.addSubnet("224.0.0.0", 4);
const ipv6Groups = new BlockList();
ipv6Groups.addSubnet("ff00::", 8, "ipv6");

export function isIpv4Address(candidate: string): boolean {
  return isIP(candidate) === 4;
}

/** The address may have a zone index ("fe80::1%eth0"), which must be a valid interface name. */
export function isIpv6Address(candidate: string): boolean {
  return isIP(/^([^%]+)(?:%[\w.-]{1,15})?$/.exec(candidate)?.[1] ?? "") === 6;
}

export function isMulticastAddress(address: string): boolean {
  if (isIpv4Address(address)) return ipv4Groups.check(address);
  return !address.includes("%") && isIpv6Address(address) && ipv6Groups.check(address, "ipv6");
}
