import { readFileSync } from "node:fs";
import { lru } from "../base/lru.ts";
import { OperatorError } from "../base/operator-error.ts";
import type { Via } from "../core/membership/reachability.ts";
import type { Address } from "../core/outbox.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import { parseAddress } from "./address.ts";
import { type ChosenInterface, type Interfaces, linkOf } from "./interface-choice.ts";
import { limits } from "./limits.ts";
import { Origins } from "./origins.ts";
import {
  canHavePort,
  openTransport,
  type Receive,
  TransportCounters,
  type TransportOptions,
  type UdpTransport,
} from "./udp-transport.ts";

export interface UplinkOptions extends TransportOptions {
  /** Returns the interfaces that the host has at present. */
  readonly interfaces: () => Interfaces;
  /** Chooses the interface to use after the last one; throws an OperatorError if there is none. */
  readonly follow: (
    used: ChosenInterface,
    interfaces: Interfaces,
    isAlone: boolean,
  ) => ChosenInterface;
  /** The sockets were opened anew, possibly at another address. */
  readonly onMoved: (address: Address) => void;
}

/**
 * The transport of a node whose network changes while it runs. An interface may get another
 * address, go away and come back, or be made anew under its old name. The last leaves sockets
 * behind that report no error and hear no multicast, and Node tells of no such change. So the node
 * checks its interfaces every second, and opens its sockets anew when anything has changed. Without
 * an interface it sends nothing.
 */
export class Uplink {
  readonly counters = new TransportCounters();
  address: Address = "";
  receiveBufferBytes = 0;
  /** Why there is no network at present. */
  trouble: OperatorError | undefined;
  readonly #options: UplinkOptions;
  readonly #receive: Receive;
  #interface: ChosenInterface;
  #index = "";
  #origins: Origins;
  #transport: UdpTransport | undefined;
  /** The hosts whose multicast is heard; undefined: all. */
  #hosts: ReadonlySet<string> | undefined;
  #lookDueMs = Number.NEGATIVE_INFINITY;
  #looking: Promise<void> | undefined;
  #isClosed = false;
  #mustLoopBack: boolean;
  readonly #heard = lru<Address, true>(limits.originsKeptMax);

  private constructor(options: UplinkOptions, receive: Receive) {
    this.#options = options;
    this.#receive = receive;
    this.#interface = options.interface;
    // A router on this host needs the copy, too, and other systems read the option differently.
    this.#mustLoopBack = options.ttl !== 1 || process.platform !== "linux";
    this.#origins = new Origins(options.interface, options.interfaces(), options.ttl);
  }

  /** Opens the sockets; rejects with an OperatorError if that is impossible now. */
  static async open(options: UplinkOptions, receive: Receive): Promise<Uplink> {
    const uplink = new Uplink(options, receive);
    await uplink.#open(options.interface, indexOf(options.interface));
    return uplink;
  }

  get datagramBytesMax(): number {
    return this.#transport?.datagramBytesMax ?? protocolLimits.datagramBytesUsual;
  }

  get queuedBytes(): number {
    return this.#transport?.queuedBytes ?? 0;
  }

  /** Whether a datagram from this address seems to have come by this node's network. */
  isOurs(source: Address, via: Via): boolean {
    return via === "multicast" ? this.#origins.hears(source) : this.#origins.reaches(source);
  }

  /** Another node of the cluster was heard from this address. */
  heard(source: Address): void {
    if (this.#mustLoopBack || this.#heard.has(source)) return;
    this.#heard.set(source, true);
    this.#mustLoopBack = this.#origins.isOfThisHost(source);
  }

  /**
   * To receive its own multicast makes large writes a tenth more expensive. So without
   * `isForAll` a datagram loops back only once another node of this host has been heard.
   */
  multicast(bytes: Buffer, isForAll = true): void {
    this.#transport?.multicast(bytes, isForAll || this.#mustLoopBack);
  }

  unicast(address: Address, bytes: Buffer): void {
    if (this.#origins.reaches(address)) this.#transport?.unicast(address, bytes);
  }

  rejoin(): void {
    this.#transport?.rejoin();
  }

  narrow(hosts: ReadonlySet<string>): boolean {
    const isDone = this.#transport?.narrow(hosts) ?? false;
    this.#hosts = isDone ? hosts : undefined;
    return isDone;
  }

  widen(): void {
    this.#hosts = undefined;
    this.#transport?.widen();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.looked();
    await this.#transport?.close();
  }

  /** `isAlone`: whether no peer is up, so that nothing is lost with the sockets. */
  tick(nowMs: number, isAlone: () => boolean): void {
    if (nowMs < this.#lookDueMs || this.#looking !== undefined || this.#isClosed) return;
    this.#lookDueMs = nowMs + limits.interfaceLookMs;
    this.#looking = this.#look(isAlone()).finally(() => {
      this.#looking = undefined;
    });
  }

  /** Resolves when the check that the last tick began has ended. */
  async looked(): Promise<void> {
    await this.#looking;
  }

  async #look(isAlone: boolean): Promise<void> {
    try {
      const interfaces = this.#options.interfaces();
      const next = this.#options.follow(this.#interface, interfaces, isAlone);
      this.#origins = new Origins(next, interfaces, this.#options.ttl);
      const index = indexOf(next);
      const isOpen = this.#transport !== undefined && index === this.#index;
      if (isOpen && (await this.#stays(next, isAlone))) return;
      await this.#open(next, index);
      this.#options.onMoved(this.address);
    } catch (error) {
      // If the system does not list its interfaces, that says nothing about them.
      if (!(error instanceof OperatorError)) return;
      this.trouble = error;
      await this.#transport?.close();
      this.#transport = undefined;
    }
  }

  /** Whether the open sockets are to be kept. */
  async #stays(next: ChosenInterface, isAlone: boolean): Promise<boolean> {
    if (next.address === this.#interface.address) return !(isAlone && (await this.#isDisplaced()));
    // An IPv6 address is listed but cannot be bound while the host checks that it is no duplicate,
    // and for good if it is one. An address that works is not given up for it.
    const anyPort = { ...this.#options, port: 0 };
    return !(await canHavePort(anyPort, next)) && (await canHavePort(anyPort, this.#interface));
  }

  /** Whether the port that peers and firewalls expect was taken at the start, and is free now. */
  async #isDisplaced(): Promise<boolean> {
    const { port } = parseAddress(this.address);
    if (this.#options.mode === "unicast" || port === this.#options.port) return false;
    return await canHavePort(this.#options, this.#interface);
  }

  async #open(next: ChosenInterface, index: string): Promise<void> {
    await this.#transport?.close();
    this.#transport = undefined;
    const options = { ...this.#options, interface: next };
    const transport = await openTransport(options, this.#receive, this.counters);
    if (this.#hosts !== undefined) transport.narrow(this.#hosts);
    this.#transport = transport;
    this.#interface = next;
    this.#index = index;
    this.address = transport.address;
    this.receiveBufferBytes = transport.receiveBufferBytes;
    this.trouble = undefined;
  }
}

/**
 * The index that Linux gave the interface, which changes when it is made anew. Elsewhere this is
 * empty: there an interface has to be away for a moment before its return is noticed.
 */
function indexOf({ name }: ChosenInterface): string {
  try {
    return readFileSync(`/sys/class/net/${linkOf(name)}/ifindex`, "latin1").trim();
  } catch {
    return "";
  }
}
