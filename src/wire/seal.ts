import { createSecretKey, type KeyObject } from "node:crypto";
import { lru } from "../base/lru.ts";
import type { BootId } from "../protocol/frames.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import { BootTrials } from "./boot-trials.ts";
import { decrypt, encrypt } from "./gcm.ts";
import type { Header } from "./header.ts";
import { derive, type Key, type Keyring, keyBytes, markOf } from "./keyring.ts";
import { limits } from "./limits.ts";

const { headerBytes, sealBytes } = protocolLimits;
const counterOffset = 20;
const counterBytes = 6;
const nonceBytes = 12;

export type SealReject = "wrong_key" | "bad_seal" | "boots_throttled";

/**
 * Seals datagrams with AES-256-GCM: the header is associated data, and the rest is encrypted. Each
 * boot has its own sub-key, derived by HKDF-SHA256 from the cluster's key with the boot id as salt.
 * The nonce is the datagram's counter. So no nonce is reused under a sub-key as long as boot ids
 * are unique, without any state on disk (WireGuard's scheme, with pre-shared keys).
 *
 * All nodes share the keys, so any member can impersonate any other; see SECURITY.md.
 */
export class Seal {
  readonly #boot: BootId;
  readonly #purpose: string;
  readonly #nonce = Buffer.alloc(nonceBytes);
  /**
   * An LRU cache of sub-keys by boot and key mark. Only those that have authenticated a datagram
   * enter it, so outsiders cannot fill it. A boot has several during a key rotation; with only one,
   * a replay under the old key would evict the sub-key in use.
   */
  readonly #known = lru<string, SubKey>(limits.subKeysMax);
  readonly #trials = new BootTrials();
  #ring: Keyring;
  #own: SubKey;

  constructor(boot: BootId, cluster: string, ring: Keyring) {
    this.#boot = boot;
    this.#purpose = `sessioncast seal 1 ${cluster}`;
    this.#ring = ring;
    this.#own = this.#subKey(ring.use, Buffer.from(boot, "hex"));
  }

  /** The key mark for the header of the next datagram. */
  get mark(): number {
    return markOf(this.#own.key);
  }

  /** Sizes of what is kept about other nodes. */
  get buffers(): { readonly subKeys: number; readonly failedHosts: number } {
    return { subKeys: this.#known.size, failedHosts: this.#trials.failedHosts };
  }

  /** Switches keys. The counter is not reset, so going back to an old key reuses no nonce. */
  rekey(ring: Keyring): void {
    this.#ring = ring;
    this.#own = this.#subKey(ring.use, Buffer.from(this.#boot, "hex"));
    for (const [name, { key }] of [...this.#known]) {
      if (ring.find(markOf(key))?.fingerprint !== key.fingerprint) this.#known.delete(name);
    }
  }

  /** Seals a datagram in place. Its header is complete, and its last bytes are free for the tag. */
  seal(datagram: Buffer): void {
    const header = datagram.subarray(0, headerBytes);
    const content = datagram.subarray(headerBytes, -sealBytes);
    encrypt(this.#own.secret, this.#nonceOf(datagram), header, content, datagram, headerBytes);
  }

  /** Decrypts a datagram into a new buffer. `source` is the sender's address. */
  open(
    datagram: Buffer,
    { boot, keyMark }: Header,
    source: string,
    nowMs: number,
  ): Buffer | SealReject {
    const key = this.#ring.find(keyMark);
    if (key === undefined) return "wrong_key";
    const name = `${boot}${keyMark}`;
    const isOwn = boot === this.#boot && keyMark === this.mark;
    const known = isOwn ? this.#own : this.#known.peek(name);
    if (known === undefined && !this.#trials.take(source, nowMs)) {
      return "boots_throttled";
    }
    const subKey = known ?? this.#subKey(key, datagram.subarray(8, 20));
    const header = datagram.subarray(0, headerBytes);
    const opened = decrypt(subKey.secret, this.#nonceOf(datagram), header, datagram, headerBytes);
    if (opened === undefined) {
      if (known === undefined) this.#trials.failed(source, nowMs);
      return "bad_seal";
    }
    // A use is recorded, so that replays do not evict live boots. Doing so for every datagram would
    // cost more than the lookup.
    if (!isOwn && nowMs >= subKey.placedMs + limits.subKeyMoveMs) {
      subKey.placedMs = nowMs;
      this.#known.set(name, subKey);
    }
    return opened;
  }

  #nonceOf(datagram: Buffer): Buffer {
    const at = nonceBytes - counterBytes;
    datagram.copy(this.#nonce, at, counterOffset, counterOffset + counterBytes);
    return this.#nonce;
  }

  #subKey(key: Key, boot: Uint8Array): SubKey {
    const derived = derive(key.secret, this.#purpose, keyBytes, boot);
    return { key, secret: createSecretKey(derived), placedMs: Number.NEGATIVE_INFINITY };
  }
}

interface SubKey {
  /** The key from which it is derived. */
  readonly key: Key;
  readonly secret: KeyObject;
  /** When it was last moved to the end. */
  placedMs: number;
}
