import { derive, fingerprintOfKey, keyBytes } from "../wire/keyring.ts";
import {
  formatVersion,
  RecordOpener,
  RecordSealer,
  type StorageKey,
  saltAfter,
} from "./record-seal.ts";

/** The keys of the cluster, as in its key file. */
export interface ClusterKeys {
  readonly use: Uint8Array;
  readonly open: readonly Uint8Array[];
  /** So many of the open keys, the first ones, were in use before. */
  readonly olderCount: number;
}

const fieldForm = /^key:([\da-f]{8}):([\da-f]{8})$/;

/**
 * Lets keys be rotated without sealing any record anew. The engine keeps each earlier storage key,
 * sealed under the one in use (envelope encryption). So a node that has only the newest key of the
 * cluster opens all records, and a retired key opens none that was written after it.
 */
export class KeyChain {
  readonly opener = new RecordOpener();
  #sealer: RecordSealer;
  /** It seals from the next `exchange` on, so that the engine names it before any value has it. */
  #inUse: StorageKey;
  /** The keys that are about to be used. An older key must not give these away. */
  #coming = new Set<number>();
  /** The keys that have followed one of ours. */
  readonly #successors = new Set<number>();
  #voidMs = 0;

  constructor(keys: ClusterKeys) {
    this.#inUse = this.rekey(keys);
    this.#sealer = new RecordSealer(this.#inUse);
  }

  get sealer(): RecordSealer {
    return this.#sealer;
  }

  /** What was stored before this time is ignored; 0: nothing is. */
  get voidMs(): number {
    return this.#voidMs;
  }

  set voidMs(wallMs: number) {
    if (wallMs !== this.#voidMs) this.#sealWith(this.#sealer.key, wallMs);
  }

  rekey({ use, open, olderCount }: ClusterKeys): StorageKey {
    const [inUse, others] = [storageKeyOf(use), open.map(storageKeyOf)];
    for (const { fingerprint, secret } of [inUse, ...others]) {
      this.opener.keys.set(fingerprint, secret);
    }
    this.#coming = new Set(others.slice(olderCount).map(({ fingerprint }) => fingerprint));
    this.#inUse = inUse;
    return inUse;
  }

  /** Whether a value that cannot be opened is of an earlier key, and not of nodes that are ahead. */
  isRetired(value: Buffer): boolean {
    const fingerprint = value.readUInt32BE(1);
    const isLost = !this.#successors.has(fingerprint) && !this.opener.keys.has(fingerprint);
    return value[0] === formatVersion && isLost;
  }

  /** Takes the keys out of the engine's fields. */
  learn(fields: Readonly<Record<string, Buffer>>): void {
    const { keys } = this.opener;
    for (let size = 0; size < keys.size; ) {
      size = keys.size;
      for (const [field, value] of Object.entries(fields)) {
        const [, older, newer] = fieldForm.exec(field)?.map((text) => Number(`0x${text}`)) ?? [];
        if (older === undefined || newer === undefined) continue;
        const secret = keys.get(older) ?? this.opener.open(field, value);
        if (typeof secret === "string") continue;
        keys.set(older, secret);
        this.#successors.add(newer);
      }
    }
  }

  /** The same, and returns the fields that the engine lacks. */
  exchange(fields: Readonly<Record<string, Buffer>>): Record<string, Buffer> {
    const { keys } = this.opener;
    const { fingerprint: inUse } = this.#inUse;
    this.learn(fields);
    if (inUse !== this.#sealer.key.fingerprint) this.#sealWith(this.#inUse, this.#voidMs);
    const lacking: Record<string, Buffer> = {};
    for (const [fingerprint, secret] of keys) {
      const field = `key:${hex(fingerprint)}:${hex(inUse)}`;
      if (fingerprint === inUse || this.#coming.has(fingerprint) || field in fields) continue;
      lacking[field] = this.#sealer.seal(field, secret);
    }
    return lacking;
  }

  #sealWith(key: StorageKey, voidMs: number): void {
    this.#voidMs = voidMs;
    this.#sealer = new RecordSealer(key, () => saltAfter(voidMs));
  }
}

export function storageKeyOf(bytes: Uint8Array): StorageKey {
  const key = Buffer.from(bytes);
  const secret = derive(key, "sessioncast backing key", keyBytes);
  return { fingerprint: fingerprintOfKey(key), secret };
}

function hex(fingerprint: number): string {
  return fingerprint.toString(16).padStart(8, "0");
}
