import { createSecretKey, type KeyObject, randomBytes } from "node:crypto";
import { assert } from "../base/assert.ts";
import { wholeMs } from "../base/now.ts";
import type { ClusterTime } from "../core/time/cluster-time.ts";
import { decrypt, encrypt } from "../wire/gcm.ts";
import { type ClusterIdentity, derive, type Key, type Keyring, keyBytes } from "../wire/keyring.ts";
import {
  type BlockHead,
  bytesOfBlock,
  headBytes,
  saltBytes,
  saltMark,
  tagBytes,
  writeHead,
} from "./block-head.ts";

const nonceBytes = 12;
/** Block numbers have 32 bits. */
const blocksMax = 2 ** 32;

/**
 * Seals the blocks of one file with AES-256-GCM, under a key derived from the cluster key and a
 * salt. Each sealer has its own random salt, and the nonce is the block number. So a nonce is never
 * reused under one key, provided that nothing is appended to a file after a restart.
 */
export class BlockSealer {
  readonly #key: Key;
  readonly #secret: KeyObject;
  readonly #clusterTag: number;
  readonly #salt: Uint8Array;
  readonly #time: Pick<ClusterTime, "machineAheadMs">;
  #number = 0;

  /** `salt` must be one that was never used before; see `newSalt`. */
  constructor(
    key: Key,
    cluster: ClusterIdentity,
    salt: Uint8Array,
    time: Pick<ClusterTime, "machineAheadMs">,
  ) {
    this.#key = key;
    this.#clusterTag = cluster.clusterTag;
    this.#salt = salt;
    this.#time = time;
    this.#secret = fileKey(key, cluster, salt);
  }

  /** The fingerprint of the cluster key that is needed to read these blocks. */
  get key(): number {
    return this.#key.fingerprint;
  }

  /** Returns the next block, ready to be written. `isLast` marks the end of a snapshot. */
  seal(content: Uint8Array, wallMs: number, isLast = false): Buffer {
    assert(this.#number < blocksMax, "a file has fewer blocks than there are numbers");
    const block = Buffer.alloc(bytesOfBlock(content.length));
    writeHead(block, {
      key: this.#key.fingerprint,
      clusterTag: this.#clusterTag,
      isLast,
      number: this.#number,
      length: content.length,
      wallMs: wholeMs(wallMs),
      machineMs: wholeMs(wallMs + this.#time.machineAheadMs),
      salt: this.#salt,
    });
    const associated = block.subarray(0, headBytes);
    encrypt(this.#secret, nonceOf(this.#number), associated, content, block, headBytes);
    this.#number += 1;
    return block;
  }
}

/** Decrypts blocks with a node's keys, and caches the derived key of the last file. */
export class BlockOpener {
  readonly #ring: Keyring;
  readonly #cluster: ClusterIdentity;
  #name = "";
  #secret: KeyObject | undefined;

  constructor(ring: Keyring, cluster: ClusterIdentity) {
    this.#ring = ring;
    this.#cluster = cluster;
  }

  /** Whether the header names this cluster. */
  isOurs({ clusterTag }: BlockHead): boolean {
    return clusterTag === this.#cluster.clusterTag;
  }

  /** Whether this node holds the key that the block names. */
  holdsKey({ key }: BlockHead): boolean {
    return this.#ring.find(key >>> 16)?.fingerprint === key;
  }

  /** Returns the decrypted content in a new buffer, or undefined if authentication fails. */
  open(head: BlockHead, block: Buffer): Buffer | undefined {
    const associated = block.subarray(0, headBytes);
    const sealed = block.subarray(0, headBytes + head.length + tagBytes);
    return decrypt(this.#fileKey(head), nonceOf(head.number), associated, sealed, headBytes);
  }

  #fileKey({ key, salt }: BlockHead): KeyObject {
    const name = `${key} ${Buffer.from(salt).toString("hex")}`;
    const held = this.#ring.find(key >>> 16);
    assert(held !== undefined, "the caller has asked whether the key is held");
    if (this.#secret === undefined || name !== this.#name) {
      this.#secret = fileKey(held, this.#cluster, salt);
      this.#name = name;
    }
    return this.#secret;
  }
}

export function newSalt(): Buffer {
  return Buffer.concat([saltMark, randomBytes(saltBytes - saltMark.length)]);
}

function fileKey({ secret }: Key, { name }: ClusterIdentity, salt: Uint8Array): KeyObject {
  return createSecretKey(derive(secret, `sessioncast disk 1 ${name}`, keyBytes, salt));
}

function nonceOf(number: number): Buffer {
  const nonce = Buffer.alloc(nonceBytes);
  nonce.writeUInt32BE(number, nonceBytes - 4);
  return nonce;
}
