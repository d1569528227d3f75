import { canonicalHost } from "../net/address.ts";

/**
 * Checks the syntax of an IP address. It does not use node:net, because the import rules allow
 * that module only in the folders that open stream sockets.
 */
export function isIpv4Address(candidate: string): boolean {
  const octets = candidate.split(".");
  const isOctet = (octet: string) => /^(0|[1-9]\d{0,2})$/.test(octet) && Number(octet) <= 255;
  return octets.length === 4 && octets.every(isOctet);
}

/** The address may have a zone index ("fe80::1%eth0"). */
export function isIpv6Address(candidate: string): boolean {
  if (!/^[0-9a-fA-F:.]+(?:%[\w.-]{1,15})?$/.test(candidate) || !candidate.includes(":"))
    return false;
  const [plain = ""] = candidate.split("%");
  return URL.canParse(`http://[${plain}]/`);
}

export function isMulticastAddress(address: string): boolean {
  if (isIpv4Address(address)) return (Number.parseInt(address, 10) & 0xf0) === 224;
  return !address.includes("%") && isIpv6Address(address) && /^ff/.test(canonicalHost(address));
}
