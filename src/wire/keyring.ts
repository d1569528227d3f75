import { createSecretKey, hash, hkdfSync, type KeyObject } from "node:crypto";
import { assert } from "../base/assert.ts";
import type { HashKey } from "../session/fingerprint.ts";

/** The secrets of a cluster, 32 bytes each. They are read from a file and never sent. */
export interface KeyMaterial {
  /** Identifies the cluster. It is the same on all nodes, never changes, and seals nothing. */
  readonly identity: Buffer;
  /** The key that encrypts and decrypts. */
  readonly use: Buffer;
  /** Keys that only decrypt: they are about to be used, or about to be retired. */
  readonly open: readonly Buffer[];
}

export const keyBytes = 32;

/** Values that tell clusters apart. The hash key also keeps outsiders from forging digests. */
export interface ClusterIdentity {
  readonly name: string;
  readonly clusterTag: number;
  readonly hashKey: HashKey;
  /** The eight-byte key of `HeaderCheck`, or undefined if datagrams are not sealed. */
  readonly checkKey: Buffer | undefined;
}

/**
 * Derives the identity from the cluster's name and identity secret. Deriving it from a key would
 * change all digests at each rotation. Without a secret, anybody who knows the name can derive it.
 */
export function clusterIdentity(name: string, secret?: Buffer): ClusterIdentity {
  const purpose = `sessioncast cluster ${name}`;
  const derived =
    secret === undefined ? hash("sha256", purpose, "buffer") : derive(secret, purpose, 18);
  return {
    name,
    clusterTag: derived.readUInt16BE(0),
    hashKey: { high: derived.readUInt32BE(2), low: derived.readUInt32BE(6) },
    checkKey: secret === undefined ? undefined : derived.subarray(10, 18),
  };
}

/** One key that this node holds. Printing it shows its fingerprint and nothing else. */
export interface Key {
  /** The name of the key for operators and in heartbeats: eight hex digits. */
  readonly fingerprint: number;
  readonly secret: KeyObject;
}

/** A node's current keys. One of them encrypts, and all decrypt. */
export class Keyring {
  readonly use: Key;
  readonly #byMark = new Map<number, Key>();

  constructor(material: KeyMaterial) {
    this.use = keyOf(material.use);
    for (const key of [this.use, ...material.open.map(keyOf)]) {
      assert(!this.#byMark.has(markOf(key)), "the keys of a ring have marks of their own");
      this.#byMark.set(markOf(key), key);
    }
  }

  /** The fingerprints of all keys, the one that seals first. */
  get fingerprints(): number[] {
    return [...this.#byMark.values()].map(({ fingerprint }) => fingerprint);
  }

  find(mark: number): Key | undefined {
    return this.#byMark.get(mark);
  }
}

/** The key mark identifies a key in a header. It is the upper half of the fingerprint. */
export function markOf({ fingerprint }: Pick<Key, "fingerprint">): number {
  return fingerprint >>> 16;
}

export function fingerprintOfKey(key: Buffer): number {
  return derive(key, "sessioncast key id 1", 4).readUInt32BE(0);
}

export function derive(
  secret: Buffer | KeyObject,
  purpose: string,
  length: number,
  salt: Uint8Array = Buffer.alloc(0),
): Buffer {
  return Buffer.from(hkdfSync("sha256", secret, salt, purpose, length));
}

function keyOf(key: Buffer): Key {
  return { fingerprint: fingerprintOfKey(key), secret: createSecretKey(key) };
}
