/** Names and seals the records of the backing store; see FORMAT.md. */

import { createHmac, createSecretKey, type KeyObject, randomBytes } from "node:crypto";
import { lru } from "../base/lru.ts";
import type { Value } from "../session/record.ts";
import { decrypt, encrypt, tagBytes } from "../wire/gcm.ts";
import { derive, keyBytes } from "../wire/keyring.ts";
import { limits } from "./limits.ts";

export const formatVersion = 1;

const saltAt = 5;
const counterAt = 21;
/** Every value has a unique header, so comparing headers shows whether a value has changed. */
export const headBytes = 27;
/** After this many values, the sealer switches to a new salt. */
const counterMax = 2 ** 32;

/** Builds the names of all keys that a cluster stores in an engine. */
export class KeyNames {
  readonly meta: string;
  readonly records: string;
  readonly marks: string;
  /** Distinguishes clusters that have the same name but different key files. */
  readonly identity: string;
  readonly #prefix: string;
  readonly #secret: KeyObject;

  constructor(cluster: string, identity: Buffer) {
    this.#prefix = `sc:${cluster}:`;
    this.meta = `${this.#prefix}meta`;
    this.records = `${this.#prefix}r:`;
    this.marks = `${this.#prefix}marks:`;
    this.#secret = createSecretKey(derive(identity, `sessioncast backing names ${cluster}`, 32));
    this.identity = derive(identity, "sessioncast backing identity", 8).toString("hex");
  }

  record(id: string): string {
    return this.records + this.#hash(`r${id}`, "utf8");
  }

  owner(owner: Value): string {
    return `${this.#prefix}o:${this.#hash(`o${owner}`, "latin1")}`;
  }

  #hash(text: string, encoding: BufferEncoding): string {
    return createHmac("sha256", this.#secret)
      .update(text, encoding)
      .digest("base64url")
      .slice(0, 22);
  }
}

/** A key that encrypts values. It is derived from a cluster key, and has that key's fingerprint. */
export interface StorageKey {
  readonly fingerprint: number;
  readonly secret: Buffer;
}

/** Seals values under one key. Each sealer has its own salt, so no nonce is reused. */
export class RecordSealer {
  readonly key: StorageKey;
  readonly #drawSalt: () => Buffer;
  readonly #head = Buffer.alloc(headBytes);
  #secret: KeyObject | undefined;
  #counter = 0;

  constructor(key: StorageKey, drawSalt = () => saltAfter(0)) {
    this.key = key;
    this.#drawSalt = drawSalt;
    this.#head[0] = formatVersion;
    this.#head.writeUInt32BE(key.fingerprint, 1);
  }

  /** Encrypts a value. `name` is authenticated, so the value is unreadable under any other name. */
  seal(name: string, content: Uint8Array): Buffer {
    const head = this.#head;
    if (this.#secret === undefined || this.#counter === counterMax) {
      this.#drawSalt().copy(head, saltAt);
      this.#secret = saltedKey(this.key.secret, head);
      this.#counter = 0;
    }
    head.writeUIntBE(this.#counter++, counterAt, headBytes - counterAt);
    const value = Buffer.concat([head], headBytes + content.length + tagBytes);
    encrypt(this.#secret, nonceOf(head), associated(head, name), content, value, headBytes);
    return value;
  }
}

/** Returns a random salt. After a voiding it starts with that time, which marks values as new. */
export function saltAfter(voidMs: number): Buffer {
  const salt = randomBytes(counterAt - saltAt);
  if (voidMs > 0) salt.writeUInt32BE(secondOf(voidMs));
  return salt;
}

export function isSealedAfter(voidMs: number, value: Buffer): boolean {
  return value.length >= headBytes && value.readUInt32BE(saltAt) === secondOf(voidMs);
}

function secondOf(wallMs: number): number {
  return Math.floor(wallMs / 1_000) >>> 0;
}

export class RecordOpener {
  /** The secrets of all keys that are known, by their fingerprints. */
  readonly keys = new Map<number, Buffer>();
  /** Caches derived keys by fingerprint and salt. */
  readonly #salted = lru<string, KeyObject>(limits.bridgeSaltsMax);

  /** Decrypts a value, and never throws. `foreign` means a later format or an unknown key. */
  open(name: string, value: Buffer): Buffer | "foreign" | "damaged" {
    if (value.length < headBytes + tagBytes) return "damaged";
    const secret = value[0] === formatVersion ? this.#secretOf(value) : undefined;
    if (secret === undefined) return "foreign";
    return decrypt(secret, nonceOf(value), associated(value, name), value, headBytes) ?? "damaged";
  }

  #secretOf(value: Buffer): KeyObject | undefined {
    const name = value.toString("latin1", 1, counterAt);
    let secret = this.#salted.peek(name);
    const key = secret === undefined ? this.keys.get(value.readUInt32BE(1)) : undefined;
    if (key === undefined) return secret;
    secret = saltedKey(key, value);
    this.#salted.set(name, secret);
    return secret;
  }
}

function saltedKey(key: Buffer, head: Buffer): KeyObject {
  const salt = head.subarray(saltAt, counterAt);
  return createSecretKey(derive(key, "sessioncast backing value", keyBytes, salt));
}

function nonceOf(head: Buffer): Buffer {
  return head.subarray(headBytes - 12, headBytes);
}

function associated(head: Buffer, name: string): Buffer {
  const bytes = Buffer.allocUnsafe(headBytes + name.length);
  head.copy(bytes, 0, 0, headBytes);
  bytes.write(name, headBytes, "latin1");
  return bytes;
}
