import { BlockList, isIP } from "node:net";

/** Whether a subnet, such as "10.0.1.0/24", has this address. An invalid subnet has none. */
export function isInSubnet(host: string, subnet: string): boolean {
  const [base = "", length] = subnet.split("/");
  const version = isIP(base);
  // BlockList would also find `::ffff:10.0.1.1` in a subnet of IPv4.
  if (version === 0 || isIP(host) !== version) return false;
  const [family, bitsMax] = version === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  if (!(Number(length) <= bitsMax)) return false;
  const list = new BlockList();
  list.addSubnet(base, Number(length), family);
  return list.check(host, family);
}
