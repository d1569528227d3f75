import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { codeOf } from "../base/error-code.ts";
import { OperatorError } from "../base/operator-error.ts";
import type { GossipMode } from "../core/membership/group.ts";
import type { Via } from "../core/membership/reachability.ts";
import type { Address } from "../core/outbox.ts";
import { formatAddress, isIpv6, parseAddress, portMax, sourceOf } from "./address.ts";
import { GroupMembership } from "./group-membership.ts";
import type { ChosenInterface } from "./interface-choice.ts";
import { datagramBytesOf } from "./interface-size.ts";
import { limits } from "./limits.ts";

export interface TransportOptions {
  readonly mode: GossipMode;
  readonly group: string;
  /** The port of the group, and of this node if no other process of the host has it. */
  readonly port: number;
  /** The interface for everything. Its address says whether this is IPv4 or IPv6. */
  readonly interface: ChosenInterface;
  readonly ttl: number;
  readonly receiveBufferBytes: number;
  /** Fault injection: the share of arriving datagrams that is thrown away. */
  readonly faultDropRate: number;
}

export class TransportCounters {
  sent = 0;
  received = 0;
  bytesSent = 0;
  bytesReceived = 0;
  /** Datagrams that were not sent because the kernel's queue was full. Repair brings them. */
  queueDropped = 0;
  sendErrors = 0;
  /** The system's last error on sending. */
  declare lastSendError?: string;
  socketErrors = 0;
}

/** `source`: see `sourceOf`. */
export type Receive = (bytes: Buffer, source: Address | undefined, via: Via) => void;

/**
 * Opens two sockets on one port, so that a firewall has to let in only that one. The first is bound
 * to the group's address and only hears multicast. So it does not hear other groups on the same
 * port, and several sidecars of one host can share it. The second is bound to the interface, and
 * everything is sent through it, so receivers learn from the source where to answer by unicast.
 * Without multicast there is only the second.
 */
export async function openTransport(
  options: TransportOptions,
  receive: Receive,
  counters: TransportCounters = new TransportCounters(),
): Promise<UdpTransport> {
  const unicast = await bindUnicast(options);
  widenSendBuffer(unicast);
  const joined = options.mode === "unicast" ? undefined : await joinGroup(options, unicast);
  const listen = (socket: Socket, via: Via) => {
    socket.on("error", () => {
      counters.socketErrors += 1;
    });
    socket.on("message", (bytes, source) => {
      if (options.faultDropRate > 0 && Math.random() < options.faultDropRate) return;
      counters.received += 1;
      counters.bytesReceived += bytes.length;
      receive(bytes, sourceOf(source.address, source.port), via);
    });
  };
  listen(unicast, "unicast");
  if (joined !== undefined) listen(joined.socket, "multicast");
  return new UdpTransport(options, unicast, joined, counters);
}

/** The socket that hears the group. */
interface Joined {
  readonly socket: Socket;
  readonly membership: GroupMembership;
}

export class UdpTransport {
  readonly counters: TransportCounters;
  /** Where peers reach this node: the source address of all that it sends. */
  readonly address: Address;
  /** The size that the kernel granted of `receiveBufferBytes`. */
  readonly receiveBufferBytes: number;
  /** The largest datagram that the interface sends in one piece. */
  readonly datagramBytesMax: number;
  readonly #options: TransportOptions;
  readonly #unicast: Socket;
  readonly #joined: Joined | undefined;
  /** The host part of the group's address. */
  readonly #host: string;
  #loopsBack = true;
  #closing: Promise<void> | undefined;

  constructor(
    options: TransportOptions,
    unicast: Socket,
    joined: Joined | undefined,
    counters: TransportCounters,
  ) {
    this.#options = options;
    this.#unicast = unicast;
    this.#joined = joined;
    this.counters = counters;
    this.#host = scopedGroup(options);
    this.address = formatAddress(options.interface.address, unicast.address().port);
    this.receiveBufferBytes = grantedBytes(joined?.socket ?? unicast);
    this.datagramBytesMax = datagramBytesOf(options.interface.name);
  }

  /** Bytes that the kernel has not taken yet. */
  get queuedBytes(): number {
    return this.#closing === undefined ? this.#unicast.getSendQueueSize() : 0;
  }

  /** `loopsBack`: whether the programs of this host get it, too. */
  multicast(bytes: Buffer, loopsBack = true): void {
    if (this.#joined === undefined) return;
    // The option would also apply to datagrams that wait in the queue, so it stays on for them.
    const isOn = loopsBack || (this.#loopsBack && this.queuedBytes > 0);
    if (isOn !== this.#loopsBack && this.#change(() => this.#unicast.setMulticastLoopback(isOn))) {
      this.#loopsBack = isOn;
    }
    this.#send(bytes, this.#options.port, this.#host);
  }

  unicast(address: Address, bytes: Buffer): void {
    const { host, port } = parseAddress(address);
    this.#send(bytes, port, host);
  }

  /** Leaves the group and joins it again, so that switches notice it. */
  rejoin(): void {
    this.#change((membership) => membership.rejoin());
  }

  narrow(hosts: ReadonlySet<string>): boolean {
    return this.#change((membership) => membership.narrow(hosts));
  }

  widen(): void {
    this.#change((membership) => membership.widen());
  }

  close(): Promise<void> {
    const { socket } = this.#joined ?? {};
    const sockets = socket === undefined ? [this.#unicast] : [this.#unicast, socket];
    this.#closing ??= Promise.all(sockets.map(closed)).then(() => {});
    return this.#closing;
  }

  /** False: there is no group, or the system cannot do that. */
  #change(how: (membership: GroupMembership) => void): boolean {
    if (this.#joined === undefined || this.#closing !== undefined) return false;
    try {
      how(this.#joined.membership);
      return true;
    } catch {
      this.counters.socketErrors += 1;
      return false;
    }
  }

  #send(bytes: Buffer, port: number, host: string): void {
    if (this.#closing !== undefined) return;
    // Without this bound a network that takes nothing would fill the memory.
    if (this.queuedBytes > limits.sendQueueBytesMax) {
      this.counters.queueDropped += 1;
      return;
    }
    this.counters.sent += 1;
    this.counters.bytesSent += bytes.length;
    try {
      this.#unicast.send(bytes, port, host, this.#onSent);
    } catch (error) {
      // No datagram can go to this address. Peers and name servers must not be able to stop a node
      // with one.
      this.#failed(error);
    }
  }

  readonly #onSent = (error: Error | null): void => {
    if (error !== null) this.#failed(error);
  };

  #failed(error: unknown): void {
    this.counters.sendErrors += 1;
    this.counters.lastSendError = codeOf(error) ?? "unknown error";
  }
}

/**
 * Binds the node's own socket. Further sidecars of one host take the next ports, so that it is
 * known beforehand which ones a firewall has to let in. Without multicast peers know this node only
 * by its port, so it has to get that one.
 */
async function bindUnicast(options: TransportOptions): Promise<Socket> {
  const { address } = options.interface;
  const bindTo = (port: number) => bind(options, { port, address, shared: false });
  const others = options.mode === "unicast" ? 0 : limits.neighbourPortsMax;
  for (let port = options.port; port < options.port + others && port < portMax; port++) {
    const socket = await bindTo(port).catch(undefinedIfTaken);
    if (socket !== undefined) return socket;
  }
  return await bindTo(options.mode === "unicast" ? options.port : 0);
}

/** Whether `openTransport` would get the port of the group on this interface. */
export async function canHavePort(
  options: TransportOptions,
  on: ChosenInterface,
): Promise<boolean> {
  const place = { port: options.port, address: on.address, shared: false };
  await using socket = await bind({ ...options, interface: on }, place).catch(() => undefined);
  return socket !== undefined;
}

function undefinedIfTaken(error: Error): undefined {
  if (codeOf(error.cause) === "EADDRINUSE") return undefined;
  throw error;
}

async function joinGroup(options: TransportOptions, unicast: Socket): Promise<Joined> {
  const { port } = options;
  try {
    const socket = await bind(options, { port, address: scopedGroup(options), shared: true });
    return { socket, membership: configure(unicast, socket, options) };
  } catch (error) {
    await closed(unicast);
    throw error;
  }
}

interface Place {
  readonly port: number;
  readonly address: string;
  /** Whether several sidecars of one host use it, as the group's port. */
  readonly shared: boolean;
}

async function bind(options: TransportOptions, { port, address, shared }: Place): Promise<Socket> {
  const family = isIpv6(options.interface.address) ? 6 : 4;
  const socket = createSocket({
    type: family === 6 ? "udp6" : "udp4",
    ipv6Only: family === 6,
    reuseAddr: shared,
    // Addresses are numeric already. The default would ask the resolver for each datagram.
    lookup: (host, _options, callback) => callback(null, host, family),
  });
  try {
    // With that lookup, the outcome is reported before `bind` returns.
    await Promise.all([once(socket, "listening"), socket.bind({ port, address, exclusive: true })]);
  } catch (cause) {
    socket.close();
    const fact = `cannot bind UDP ${formatAddress(address, port)} (${(cause as Error).message})`;
    const remedy = "Check gossip.interface, gossip.group and gossip.port";
    throw new OperatorError("E_BIND", fact, remedy, { cause });
  }
  askForBuffer(socket, options.receiveBufferBytes);
  return socket;
}

/** Linux grants what it can. macOS and the BSDs refuse too large a size, so it is halved. */
function askForBuffer(socket: Socket, wantedBytes: number): void {
  let bytes = wantedBytes;
  do {
    try {
      socket.setRecvBufferSize(bytes);
      return;
    } catch {
      bytes = Math.floor(bytes / 2);
    }
  } while (bytes > grantedBytes(socket));
}

/** Makes room for greetings to absent hosts, beside other datagrams; see `GreetingBudget`. */
function widenSendBuffer(socket: Socket): void {
  if (process.platform !== "linux" || socket.getSendBufferSize() >= 2 * limits.sendBufferBytes)
    return;
  socket.setSendBufferSize(limits.sendBufferBytes);
}

function configure(unicast: Socket, group: Socket, options: TransportOptions): GroupMembership {
  try {
    const leavesBy = multicastInterface(options.interface);
    const membership = new GroupMembership(group, scopedGroup(options), leavesBy);
    unicast.setMulticastInterface(leavesBy);
    unicast.setMulticastTTL(options.ttl);
    // Other sidecars of this host must hear us. We know our own echo by what we have sent.
    unicast.setMulticastLoopback(true);
    return membership;
  } catch (error) {
    group.close();
    throw new OperatorError(
      "E_MULTICAST",
      `the interface ${options.interface.address} refuses the multicast group ${options.group}`,
      "Choose another interface, or enable multicast on it",
      { cause: error },
    );
  }
}

/** The group with its link, if it is valid on one link only. */
function scopedGroup({ group, interface: { name } }: TransportOptions): string {
  return /^ff.2:/i.test(group) ? `${group}%${name}` : group;
}

/** The name that the system expects for an interface: its address, or with IPv6 its scope. */
function multicastInterface({ name, address }: ChosenInterface): string {
  return isIpv6(address) ? `::%${name}` : address;
}

/** The size of the receive buffer. Linux reports twice what it grants, with its own bookkeeping. */
function grantedBytes(socket: Socket): number {
  const bytes = socket.getRecvBufferSize();
  return process.platform === "linux" ? bytes / 2 : bytes;
}

function closed(socket: Socket): Promise<void> {
  return new Promise((resolve) => socket.close(() => resolve()));
}
