import type { NetworkInterfaceInfo } from "node:os";
import { OperatorError } from "../base/operator-error.ts";
import { canonicalHost, isIpv6 } from "./address.ts";
import { isInSubnet } from "./subnet.ts";

export interface ChosenInterface {
  readonly name: string;
  /**
   * The address to which sockets are bound. An IPv6 address that is valid only on its link ends in
   * "%" and the link.
   */
  readonly address: string;
  /**
   * Whether no other machine can have this address. It is not enough that the interface is
   * loopback.
   */
  readonly loopback: boolean;
}

interface Candidate extends ChosenInterface {
  /**
   * Whether this is the loopback interface, which may also have addresses of others, as of a
   * balancer.
   */
  readonly internal: boolean;
}

export type Family = "IPv4" | "IPv6";

export type Interfaces = NodeJS.Dict<NetworkInterfaceInfo[]>;

/** The interface that a node has used before, and an address that shows in which family. */
export interface Preference {
  readonly link: string;
  readonly host: string;
}

/** Hides the other networks from `auto`, as long as the preferred one exists. */
export function preferring(preference: Preference | undefined, interfaces: Interfaces): Interfaces {
  if (preference === undefined || !isNetwork(preference, interfaces)) return interfaces;
  const all = Object.entries(interfaces);
  return Object.fromEntries(all.filter(([name]) => linkOf(name) === preference.link));
}

/** A peer's address, and the address from which this host would send there, if it can. */
export interface Route {
  readonly host: string;
  readonly source: string | undefined;
}

/**
 * Hides the subnets that lead to no peer. If the list has this host itself, that entry decides,
 * since peers will send there. Without a route, it hides the links that have no routable address.
 */
export function alongRoutes(
  routes: readonly Route[],
  setting: string,
  interfaces: Interfaces,
  family: Family,
): Interfaces {
  const meant = meantBy(setting, interfaces, family);
  for (const some of [routes.filter(({ host, source }) => host === source), routes]) {
    const sources = meant.filter(({ address }) => some.some(({ source }) => source === address));
    if (sources.length === 0) continue;
    // An address that is a subnet of its own may float between hosts, so it shows only the link.
    const single = family === "IPv4" ? "/32" : "/128";
    const leadsThere = ({ cidr }: NetworkInterfaceInfo) =>
      cidr && !cidr.endsWith(single) && sources.some(({ address }) => isInSubnet(address, cidr));
    const near = meant.filter(({ name }) =>
      sources.some((each) => linkOf(each.name) === linkOf(name)),
    );
    const narrowed = near.flatMap(({ name }) =>
      interfaces[name]?.some(leadsThere) ? linkOf(name) : [],
    );
    const kept = (name: string) =>
      narrowed.includes(linkOf(name)) ? interfaces[name]?.filter(leadsThere) : interfaces[name];
    return Object.fromEntries(near.map(({ name }) => [name, kept(name)]));
  }
  const routable = meant.filter(({ address }) => isRoutable(address));
  if (routable.length === 0) return interfaces;
  return Object.fromEntries(routable.map(({ name }) => [name, interfaces[name]]));
}

/** The addresses that `auto` or the name of an interface may stand for. */
function meantBy(setting: string, interfaces: Interfaces, family: Family): Candidate[] {
  const links = linksOf(interfaces);
  return candidatesOf(interfaces, family).filter(({ name, internal }) =>
    setting === "auto" ? !internal && links.includes(linkOf(name)) : name === setting,
  );
}

/** Those of them, in both families, that are valid beyond their link. */
export function routableAddresses(setting: string, interfaces: Interfaces): string[] {
  const all = [...meantBy(setting, interfaces, "IPv4"), ...meantBy(setting, interfaces, "IPv6")];
  return all.map(({ address }) => address).filter(isRoutable);
}

/** Whether `auto` could choose this interface. */
export function isNetwork({ link, host }: Preference, interfaces: Interfaces): boolean {
  const choices = choicesOf(interfaces, isIpv6(host) ? "IPv6" : "IPv4");
  return choices.some(({ name }) => linkOf(name) === link);
}

/** The interface that has this address. */
export function linkAt(host: string, interfaces: Interfaces): string | undefined {
  const candidates = candidatesOf(interfaces, isIpv6(host) ? "IPv6" : "IPv4");
  const found = candidates.find(({ address }) => address === host);
  return found && linkOf(found.name);
}

/**
 * Chooses the interface. Multicast always leaves through one. The kernel would take the one with
 * the default route, which on a host with several networks is often wrong, and nobody notices. The
 * choices are `loopback`, `auto` (the only network, or an error that lists them), a name, a subnet
 * or an address. If an interface has several IPv6 addresses, one that is valid beyond its link goes
 * first.
 */
export function chooseInterface(
  setting: string,
  interfaces: Interfaces,
  family: Family = "IPv4",
): ChosenInterface {
  const candidates = candidatesOf(interfaces, family);
  const list = candidates.map(({ name, address }) => `${name} (${address})`).join(", ");
  const remedy = "Name one of them, or its subnet, in gossip.interface or with --interface";
  if (setting === "loopback") {
    const loopback = candidates.find((candidate) => candidate.loopback);
    const address = family === "IPv4" ? "127.0.0.1" : "::1";
    return loopback === undefined ? { name: "lo", address, loopback: true } : chosen(loopback);
  }
  if (setting === "auto") {
    const external = choicesOf(interfaces, family);
    if (external.length === 1 && external[0] !== undefined) return chosen(external[0]);
    throw new OperatorError(
      "E_INTERFACE",
      `gossip.interface is "auto", and ${external.length} of ${list} lead to a network`,
      remedy,
    );
  }
  const host = canonicalHost(setting);
  const named =
    candidates.find(({ name }) => name === setting) ??
    candidates.find(({ address }) => address === host || address.split("%")[0] === host) ??
    oldest(
      candidates.filter(
        ({ address, internal, loopback }) =>
          (!internal || loopback) && /\/\d+$/.test(setting) && isInSubnet(address, setting),
      ),
    );
  if (named !== undefined) return chosen(named);
  throw new OperatorError(
    "E_INTERFACE",
    `gossip.interface is "${setting}", and this host has only ${list}`,
    remedy,
  );
}

/**
 * Chooses the interface for a running node. It stays where it is as long as possible, and on the
 * same interface if only the address has gone, even if new interfaces would make `auto` ambiguous.
 * But it leaves a link-local address for a better one, unless the setting names it: that address is
 * all that an interface has between two others, it never goes, and no router passes it on.
 * Likewise `auto` leaves the bridge of a container engine for a network, and never moves to one.
 */
export function followInterface(
  used: ChosenInterface,
  setting: string,
  interfaces: Interfaces,
  family: Family,
): ChosenInterface {
  const own = withoutAdded(interfaces);
  const networks = choicesOf(own, family);
  const hasNetwork = networks.length === 1 && networks.every(({ address }) => isRoutable(address));
  const isOnAdded = used.name in interfaces ? !(used.name in own) : addedLink.test(used.name);
  const usable = setting === "auto" && (hasNetwork || !isOnAdded) ? own : interfaces;
  const onSame = candidatesOf(usable, family).filter(({ name }) => name === used.name);
  const same = onSame.find(({ address }) => address === used.address);
  const hasBetter = onSame.some(({ address }) => !isLinkLocal(address));
  const isStopgap =
    same && isLinkLocal(same.address) && hasBetter && ["auto", used.name].includes(setting);
  const next = isStopgap ? onSame[0] : (same ?? (setting === "auto" ? onSame[0] : undefined));
  return next === undefined ? chooseInterface(setting, usable, family) : chosen(next);
}

/**
 * Whether `auto` or the name of an interface leads to a network by IPv6 only. Link-local addresses
 * do not count: every interface has one of IPv6, and some IPv6 pods get one of IPv4 for egress.
 */
export function isIpv6Only(setting: string, interfaces: Interfaces): boolean {
  const all = routableAddresses(setting, interfaces);
  return all.length > 0 && all.every(isIpv6);
}

/** The interface of an address. Linux shows further addresses of one interface as "eth0:1". */
export function linkOf(name: string): string {
  return name.split(":")[0] ?? name;
}

/**
 * What container engines, hypervisors and keepalived add to a host. No peer is behind these. A
 * preference cannot replace this list, since a node has none at its first start or without a directory.
 */
const addedLink =
  /^(?:docker|br-[0-9a-f]{12}$|podman|cni|flannel|cali|veth[0-9a-f]{6}|virbr|lx[cd]br|incusbr|vrrp)/;
/** Both ends of a guest's link have such names, but only the guest's has a routable address. */
const guestLink = /^(?:veth|vnet)/;

function withoutAdded(interfaces: Interfaces): Interfaces {
  const own = Object.entries(interfaces).filter(([name, all = []]) => {
    const isHostEnd = guestLink.test(name) && !all.some(({ address }) => isRoutable(address));
    return !addedLink.test(linkOf(name)) && !isHostEnd;
  });
  return Object.fromEntries(own);
}

/** The addresses among which `auto` chooses, one for each interface. */
export function choicesOf(interfaces: Interfaces, family: Family): Candidate[] {
  const candidates = candidatesOf(interfaces, family);
  return linksOf(interfaces).flatMap(
    (link) => oldest(candidates.filter(({ name }) => linkOf(name) === link)) ?? [],
  );
}

/** The interfaces among which `auto` chooses. */
function linksOf(interfaces: Interfaces): string[] {
  const all = [...candidatesOf(interfaces, "IPv4"), ...candidatesOf(interfaces, "IPv6")];
  const links = [...new Set(all.flatMap(({ name, internal }) => (internal ? [] : linkOf(name))))];
  const names = Object.keys(withoutAdded(interfaces)).map(linkOf);
  const own = links.filter((link) => names.includes(link));
  return own.length > 0 ? own : links;
}

/**
 * The oldest address of an interface, since a later one may float between hosts. Linux lists it
 * first for IPv4, and last for IPv6.
 */
function oldest(all: Candidate[]): Candidate | undefined {
  if (all.some(({ address }) => isIpv6(address))) all.reverse();
  return all.find(({ address }) => isRoutable(address)) ?? all[0];
}

function isRoutable(address: string): boolean {
  return !isLinkLocal(address) && !address.startsWith("169.254.");
}

function chosen({ name, address, loopback }: Candidate): ChosenInterface {
  return { name, address, loopback };
}

function candidatesOf(interfaces: Interfaces, family: Family): Candidate[] {
  const candidates: Candidate[] = [];
  for (const [name, addresses] of Object.entries(interfaces)) {
    for (const info of addresses ?? []) {
      if (info.family !== family) continue;
      const onLink = isLinkLocal(info.address);
      const address = onLink ? `${info.address}%${name}` : info.address;
      const { internal } = info;
      candidates.push({ name, address, internal, loopback: internal && isLoopback(address) });
    }
  }
  const rank = ({ address, loopback }: Candidate) => (loopback ? -1 : isLinkLocal(address) ? 1 : 0);
  return candidates.sort((left, right) => rank(left) - rank(right));
}

export function isLoopback(address: string): boolean {
  return address.startsWith("127.") || address === "::1";
}

function isLinkLocal(address: string): boolean {
  return /^fe[89ab][0-9a-f]:/i.test(address);
}
