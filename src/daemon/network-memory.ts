import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Configuration } from "../configuration/configuration.ts";
import { BlockOpener, BlockSealer, newSalt } from "../disk/block-seal.ts";
import { Directory } from "../disk/directory.ts";
import { networkFileName, type Place, readPlace, writePlace } from "../disk/network-file.ts";
import { SmallFile } from "../disk/small-file.ts";
import { isIpv6, parseAddress } from "../net/address.ts";
import type { Driver } from "../net/driver.ts";
import { choicesOf, isNetwork, linkAt, type Preference } from "../net/interface-choice.ts";
import { type ClusterIdentity, clusterIdentity, Keyring } from "../wire/keyring.ts";
import { interfacesOrNone } from "./host-interfaces.ts";
import { limits } from "./limits.ts";
import type { NodeKeys } from "./node-keys.ts";

interface Store {
  readonly path: string;
  readonly file: SmallFile;
  /** Whether it is the sessions' directory, to which only the holder of its lock may write. */
  readonly isLocked: boolean;
}

interface Running {
  readonly node: string;
  readonly port: number;
  readonly driver: Pick<Driver, "replica" | "transport" | "wake">;
  holdsLock(): boolean;
}

/**
 * Carries a node's interface and its members' addresses over a restart. The service has a cache
 * directory for that, so that a server without sessions on disk remembers them too. Other nodes use
 * the sessions' directory. Without either, or without a key to seal the file, nothing is written.
 */
export class NetworkMemory {
  /** The interface that `auto` takes while it exists. */
  preference: Preference | undefined;
  readonly #isAuto: boolean;
  #store: Store | undefined;
  #before: Place | undefined;
  #running: Running | undefined;

  private constructor(isAuto: boolean) {
    this.#isAuto = isAuto;
  }

  static async read(
    { cluster, gossip, sessions }: Configuration,
    cacheDirectory: string | undefined,
    keys: NodeKeys | undefined,
  ): Promise<NetworkMemory> {
    const memory = new NetworkMemory(gossip.interface === "auto");
    const path = cacheDirectory ?? sessions.directory;
    if (path === "" || keys === undefined) return memory;
    const identity = clusterIdentity(cluster, keys.material.identity);
    const sealFile = (content: Buffer) => seal(content, keys, identity);
    const file = new SmallFile(new Directory(path), networkFileName, sealFile);
    memory.#store = { path, file, isLocked: path === sessions.directory };
    memory.#before = await Promise.race([
      readPlace(file, new BlockOpener(new Keyring(keys.material), identity)),
      delay(limits.networkReadMsMax, undefined, { ref: false }),
    ]);
    if (memory.#isAuto && memory.#before?.link) memory.preference = memory.#before;
    return memory;
  }

  /**
   * Call it once the sockets are open. A file with another name, address or port may have been copied
   * with an image. Its members are ignored, since that copy may be meant to stay apart from them. And
   * if the original was alone, that does not show that the copy is.
   */
  start(running: Running): void {
    const { node, port, driver } = running;
    const own = driver.transport?.address ?? "";
    this.#running = running;
    const before = this.#before;
    if (before?.node === node && before.host === this.#host() && before.port === port) {
      const { roster, evidence } = driver.replica;
      roster.recall(before.members.filter(({ address }) => address !== own));
      evidence.startsInPlace(!before.members.some(({ isLeftRunning }) => isLeftRunning));
      driver.wake();
    }
    // Among several networks, `auto` has only guessed by the routes, until a peer confirms it.
    const networks = choicesOf(interfacesOrNone(), isIpv6(this.#host()) ? "IPv6" : "IPv4");
    if (this.preference === undefined && !(this.#isAuto && networks.length > 1)) this.met();
  }

  /**
   * Call it when a peer has come up. Only that replaces an interface which is gone, so that a node
   * returns from a stopgap, such as a VPN that is up before DHCP has answered.
   */
  met(): void {
    const host = this.#host();
    const interfaces = interfacesOrNone();
    if (this.#isAuto && this.preference && isNetwork(this.preference, interfaces)) return;
    const link = linkAt(host, interfaces);
    if (link !== undefined) this.preference = { link, host };
  }

  /** Checks that the file is still there. Call it every few seconds. */
  look(): void {
    const store = this.#store;
    if (store && !existsSync(join(store.path, networkFileName))) store.file.invalidate();
    void this.save();
  }

  /** Call it when the key that seals may have changed. */
  rekey(): void {
    this.#store?.file.invalidate();
    void this.save();
  }

  /** Writes the file if its content has changed. */
  async save(): Promise<void> {
    if (!this.#store || !this.#running) return;
    const { node, port, driver, holdsLock } = this.#running;
    if (this.#store.isLocked && !holdsLock()) return;
    const members = driver.replica.roster.members();
    // A node that has only guessed its interface needs the file too, to know its place again.
    const link = this.preference?.link ?? "";
    await writePlace(this.#store.file, { node, host: this.#host(), port, link, members });
  }

  async close(): Promise<void> {
    const saved = this.save();
    this.#running = undefined;
    await saved;
  }

  #host(): string {
    return parseAddress(this.#running?.driver.transport?.address ?? "").host;
  }
}

function seal(content: Buffer, keys: NodeKeys, cluster: ClusterIdentity): Buffer {
  const { use } = new Keyring(keys.material);
  const sealer = new BlockSealer(use, cluster, newSalt(), { machineAheadMs: 0 });
  return sealer.seal(content, Date.now(), true);
}
