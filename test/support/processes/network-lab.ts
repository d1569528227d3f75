import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually } from "../until.ts";

/** Why this machine cannot have networks of the test's own; false: it can. */
export function withoutLab(): string | false {
  if (process.platform !== "linux") return "network namespaces are a thing of Linux";
  if (process.getuid?.() !== 0) return "network namespaces need root";
  return refusalOf("make a network of its own", () => {});
}

/** Why its networks cannot be slow ones. */
export function withoutThrottle(): string | false {
  const slow = (lab: NetworkLab) => {
    for (const host of lab.hosts) lab.throttle(host, "10mbit");
  };
  return withoutLab() || refusalOf("hold back what leaves", slow);
}

/** Why its hosts cannot be far apart. */
export function withoutDelay(): string | false {
  const isMissing = (program: string) => spawnSync(program, ["--help"]).error !== undefined;
  const lack =
    ["vde_switch", "wirefilter"].some(isMissing) && "vde2 and vde-wirefilter are missing";
  return withoutLab() || lack;
}

function refusalOf(what: string, make: (lab: NetworkLab) => void): string | false {
  let lab: NetworkLab | undefined;
  try {
    lab = new NetworkLab(1);
    make(lab);
    return false;
  } catch (error) {
    const [reason] = String(error).split("\n");
    return `this machine cannot ${what}: ${reason}`;
  } finally {
    lab?.remove();
  }
}

/** One host of the lab: a network namespace with one interface on the common bridge. */
export interface LabHost {
  readonly namespace: string;
  readonly interface: string;
  readonly address: string;
  readonly address6: string;
  /** What to put before a command so that it runs there. */
  readonly prefix: readonly string[];
}

let labs = 0;
const acceptAddresses = "echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad";
/** Otherwise the first IPv4 address of a network takes the later ones with it when it goes. */
const keepAddresses = "echo 1 > /proc/sys/net/ipv4/conf/all/promote_secondaries";

/**
 * Hosts on a bridge, each in a network namespace, the bridge in one as well: nothing of it is seen
 * or changed on the machine's own network. Faults are rules of nftables on what arrives at a host.
 */
export class NetworkLab {
  readonly hosts: LabHost[] = [];
  readonly #name: string;
  readonly #wires: { readonly folder: string; readonly programs: ChildProcess[] }[] = [];

  constructor(hosts: number) {
    sweep();
    labs += 1;
    this.#name = `scl${process.pid}n${labs}`;
    const bridge = `${this.#name}b`;
    try {
      ip("netns", "add", bridge);
      ip("-n", bridge, "link", "add", "br0", "type", "bridge", "mcast_snooping", "0");
      ip("-n", bridge, "link", "set", "br0", "up");
      while (this.hosts.length < hosts) this.addHost();
    } catch (error) {
      this.remove();
      throw error;
    }
  }

  /** Adds a host with addresses that no host of this lab has had before. */
  addHost(): LabHost {
    const index = this.hosts.length;
    const namespace = `${this.#name}h${index}`;
    const host = {
      namespace,
      interface: "eth0",
      address: `198.18.83.${index + 1}`,
      address6: `fd00:5343::${index + 1}`,
      prefix: ["ip", "netns", "exec", namespace],
    };
    this.hosts.push(host);
    this.#add(host);
    return host;
  }

  /** This share of what arrives is lost. */
  lose(percent: number, hosts: readonly LabHost[] = this.hosts): void {
    const rule = `meta l4proto udp numgen random mod 100 <= ${percent - 1} drop`;
    for (const host of hosts) this.#drop(host, rule);
  }

  /** Delays all that passes between this host and the switch. Not every kernel has netem. */
  async delay(host: LabHost, ms: number): Promise<void> {
    const [space, index] = [`${this.#name}b`, this.hosts.indexOf(host)];
    const [far, near, bridge] = [`far${index}`, `near${index}`, `wire${index}`];
    const wire = { folder: mkdtempSync(join(tmpdir(), "wire-")), programs: [] as ChildProcess[] };
    this.#wires.push(wire);
    ip("-n", space, "link", "add", bridge, "up", "type", "bridge", "mcast_snooping", "0");
    for (const tap of [far, near]) ip("-n", space, "tuntap", "add", tap, "mode", "tap");
    ip("-n", space, "link", "set", far, "master", bridge, "up");
    ip("-n", space, "link", "set", near, "master", "br0", "up");
    const run = (...argv: string[]) =>
      wire.programs.push(
        spawn("ip", ["netns", "exec", space, ...argv], { stdio: ["pipe", "ignore", "ignore"] }),
      );
    const hub = join(wire.folder, "hub");
    run("vde_switch", "--hub", "--tap", far, "--sock", hub);
    await eventually(() => existsSync(join(hub, "ctl")), "the hub listens");
    run("wirefilter", "-v", `${hub}:tap://${near}`, "-d", String(ms));
    const forwards = (tap: string) =>
      ip("-d", "-n", space, "link", "show", tap).includes("state forwarding");
    await eventually(() => [far, near].every(forwards), "the wire is plugged in");
    ip("-n", space, "link", "set", `p${index}`, "master", bridge);
  }

  /** Hosts of one group hear nothing from those of the other. */
  part(one: readonly LabHost[], other: readonly LabHost[]): void {
    for (const host of one) for (const { address } of other) this.#drop(host, from(address));
    for (const host of other) for (const { address } of one) this.#drop(host, from(address));
  }

  /** As some clouds and firewalls do, this host drops IP fragments. */
  dropFragments(host: LabHost): void {
    nft(host, "add chain inet lab early { type filter hook prerouting priority -450; }");
    nft(host, "add rule inet lab early ip frag-off & 0x3fff != 0 drop");
  }

  /** No multicast arrives at this host any more. */
  deafen(host: LabHost): void {
    this.#drop(host, "ip daddr 224.0.0.0/4 drop");
  }

  /** A firewall that lets in what is sent to this UDP port, and no answers to others. */
  admitOnly(port: number, host: LabHost): void {
    this.#drop(host, `udp dport != ${port} drop`);
  }

  /** A stateful firewall without a rule for the sidecar: only answers come in. */
  admitAnswers(host: LabHost): void {
    this.#drop(host, "iifname != lo ct state != { established, related } drop");
  }

  /** Gives the host a further network, on which there is no peer. */
  addVpn({ namespace }: LabHost): void {
    ip("-n", namespace, "link", "add", "tailscale0", "up", "type", "veth", "peer", "name", "far0");
    ip("-n", namespace, "link", "set", "far0", "up");
    ip("-n", namespace, "addr", "add", "100.64.0.1/32", "dev", "tailscale0");
  }

  /** Drops datagrams to this UDP port of the host, so that senders get no refusal. */
  block(port: number, host: LabHost): void {
    this.#drop(host, `udp dport ${port} drop`);
  }

  /** Packets of more bytes are lost on their way to this host and from it, and nobody is told. */
  narrow(host: LabHost, mtu: number): void {
    const port = `p${this.hosts.indexOf(host)}`;
    ip("-n", `${this.#name}b`, "link", "set", port, "mtu", String(mtu));
  }

  /** Gives a host jumbo frames, up to the switch. */
  widen(host: LabHost): void {
    ip("-n", host.namespace, "link", "set", "eth0", "mtu", "9000");
    this.narrow(host, 9_000);
  }

  /** So much leaves this host, as in "10mbit"; the rest waits there. */
  throttle({ prefix }: LabHost, rate: string): void {
    const [program = "", ...argv] = [...prefix, "tc", "qdisc", "replace", "dev", "eth0", "root"];
    const bucket = ["tbf", "rate", rate, "burst", "16kb", "limit", "8mb"];
    execFileSync(program, [...argv, ...bucket], { stdio: "pipe" });
  }

  /** What leaves this host by UDP claims to come from port 0, which no socket can have. */
  portless(host: LabHost): void {
    nft(host, "add chain inet lab leaving { type filter hook output priority 0; }");
    nft(host, "add rule inet lab leaving udp sport set 0");
  }

  /** As masquerading may do, the host gives each UDP flow that it begins a random source port. */
  remapPorts(host: LabHost): void {
    nft(host, "add chain inet lab nat { type nat hook postrouting priority 100; }");
    nft(host, "add rule inet lab nat oifname eth0 meta l4proto udp masquerade fully-random");
  }

  /** How often the host has found the send buffer of a UDP socket full. */
  fullSendBuffersOf({ prefix }: LabHost): number {
    const [program = "", ...argv] = [...prefix, "grep", "^Udp:", "/proc/net/snmp"];
    const lines = execFileSync(program, argv, { encoding: "utf8" }).split("\n");
    const [names = [], values = []] = lines.map((line) => line.split(" "));
    return Number(values[names.indexOf("SndbufErrors")]);
  }

  /**
   * As DHCP may do: the host's addresses end, and it has this one instead, "10.0.0.9/24". The new
   * one is usable before the others go, so a node sees one change, whenever it looks.
   */
  renumber({ namespace }: LabHost, address: string): void {
    const shown = ip("-n", namespace, "-o", "addr", "show", "dev", "eth0", "scope", "global");
    const flags = address.includes(":") ? ["nodad"] : [];
    ip("-n", namespace, "addr", "replace", address, "dev", "eth0", ...flags);
    for (const [old] of shown.matchAll(/(?<= inet6? )\S+/g)) {
      if (old !== address) ip("-n", namespace, "addr", "del", old, "dev", "eth0");
    }
  }

  /** The host's addresses end, all but the link-local one of IPv6. */
  unnumber({ namespace }: LabHost): void {
    ip("-n", namespace, "addr", "flush", "dev", "eth0", "scope", "global");
  }

  /** As container engines do: the interface is gone, not just down. */
  unplug({ namespace }: LabHost): void {
    ip("-n", namespace, "link", "del", "eth0");
  }

  /** Makes it anew, with the same name and addresses. */
  plug(host: LabHost): void {
    const { namespace, address, address6 } = host;
    const port = `p${this.hosts.indexOf(host)}`;
    const bridge = `${this.#name}b`;
    const peer = ["peer", "name", port, "netns", bridge];
    ip("-n", namespace, "link", "add", "eth0", "type", "veth", ...peer);
    ip("-n", bridge, "link", "set", port, "master", "br0", "up");
    ip("-n", namespace, "addr", "add", `${address}/24`, "dev", "eth0");
    ip("-n", namespace, "addr", "add", `${address6}/64`, "dev", "eth0", "nodad");
    ip("-n", namespace, "link", "set", "eth0", "up");
  }

  /** A program that names no interface needs this route to join a multicast group. */
  routeMulticast({ namespace }: LabHost): void {
    ip("-n", namespace, "route", "add", "224.0.0.0/4", "dev", "eth0");
  }

  /** The ids of all processes on this host. */
  processesOf({ namespace }: LabHost): number[] {
    return (ip("netns", "pids", namespace).match(/\d+/g) ?? []).map(Number);
  }

  heal(): void {
    for (const host of this.hosts) nft(host, "flush chain inet lab arriving");
  }

  /** The IPv6 address that is valid on the host's interface only, without it. */
  linkLocalOf({ prefix }: LabHost): string {
    const [program = "", ...argv] = [...prefix, "ip", "-6", "-o", "addr", "show", "scope", "link"];
    const shown = execFileSync(program, [...argv, "dev", "eth0"], { encoding: "utf8" });
    return /inet6 ([0-9a-f:]+)/.exec(shown)?.[1] ?? "";
  }

  remove(): void {
    for (const { folder, programs } of this.#wires.splice(0)) {
      for (const program of programs) program.kill("SIGKILL");
      rmSync(folder, { recursive: true, force: true });
    }
    const names = [`${this.#name}b`, ...this.hosts.map(({ namespace }) => namespace)];
    for (const name of names) {
      try {
        ip("netns", "del", name);
      } catch {
        // It was not made.
      }
    }
  }

  #add(host: LabHost): void {
    const { namespace, prefix } = host;
    ip("netns", "add", namespace);
    // Nobody else could have an address already: all are usable at once.
    const [program = "", ...argv] = [
      ...prefix,
      "sh",
      "-c",
      `${acceptAddresses} && ${keepAddresses}`,
    ];
    execFileSync(program, argv, { stdio: "pipe" });
    ip("-n", namespace, "link", "set", "lo", "up");
    this.plug(host);
    nft(host, "add table inet lab");
    nft(host, "add chain inet lab arriving { type filter hook input priority 0; }");
  }

  #drop(host: LabHost, rule: string): void {
    nft(host, `add rule inet lab arriving ${rule}`);
  }
}

/** Namespaces of test runs that were killed. */
function sweep(): void {
  const names = execFileSync("ip", ["netns", "list"], { encoding: "utf8" });
  for (const [name, pid] of names.matchAll(/^scl(\d+)n\w+/gm)) {
    if (!isRunning(Number(pid))) ip("netns", "del", name);
  }
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return error instanceof Error && "code" in error && error.code === "EPERM";
  }
}

function from(address: string): string {
  return `ip saddr ${address} drop`;
}

function ip(...argv: string[]): string {
  return execFileSync("ip", argv, { stdio: "pipe", encoding: "utf8" });
}

function nft(host: LabHost, command: string): void {
  const [program = "", ...argv] = [...host.prefix, "nft", command];
  execFileSync(program, argv, { stdio: "pipe" });
}
