import { isIP } from "node:net";

export function isIpv4Address(candidate: string): boolean {
  return isIP(candidate) === 4;
}

/** The address may have a zone index ("fe80::1%eth0"), which must be a valid interface name. */
export function isIpv6Address(candidate: string): boolean {
  return isIP(/^([^%]+)(?:%[\w.-]{1,15})?$/.exec(candidate)?.[1] ?? "") === 6;
}

/** Whether the address is in 224.0.0.0/4 or ff00::/8. */
export function isMulticastAddress(address: string): boolean {
  if (isIpv4Address(address)) return /^2(?:2[4-9]|3\d)\./.test(address);
  return isIpv6Address(address) && /^ff[\da-f]{2}:[^%]*$/i.test(address);
}
