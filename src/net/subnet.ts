import { BlockList, isIP } from "node:net";

/** Whether a subnet, such as "10.0.1.0/24", has this address. An invalid subnet has none. */
export function isInSubnet(host: string, subnet: string): boolean {
  const [, base = "", length] = /^(.+)\/(\d+)$/.exec(subnet) ?? [];
  const version = isIP(base);
  if (version === 0 || version !== isIP(host) || Number(length) > (version === 4 ? 32 : 128))
    return false;
  const [family, list] = [version === 4 ? "ipv4" : "ipv6", new BlockList()] as const;
  list.addSubnet(base, Number(length), family);
  return list.check(host, family);
}
