import { derive, fingerprintOfKey, keyBytes } from "../wire/keyring.ts";
import { RecordOpener, RecordSealer, type StorageKey } from "./record-seal.ts";

/** The keys of the cluster, as in its key file. */
export interface ClusterKeys {
  readonly use: Uint8Array;
  readonly open: readonly Uint8Array[];
  /** So many of the open keys, the first ones, were in use before. */
  readonly olderCount: number;
}

const fieldForm = /^key:([\da-f]{8}):[\da-f]{8}$/;

/**
 * Lets keys be rotated without sealing any record anew. The engine keeps each earlier storage key,
 * sealed under the one in use (envelope encryption). So a node that has only the newest key of the
 * cluster opens all records, and a retired key opens none that was written after it.
 */
export class KeyChain {
  readonly opener = new RecordOpener();
  #sealer: RecordSealer;
  /** The keys that are about to be used. An older key must not give these away. */
  #coming = new Set<number>();

  constructor(keys: ClusterKeys) {
    this.#sealer = this.rekey(keys);
  }

  get sealer(): RecordSealer {
    return this.#sealer;
  }

  rekey({ use, open, olderCount }: ClusterKeys): RecordSealer {
    const [inUse, others] = [storageKeyOf(use), open.map(storageKeyOf)];
    for (const { fingerprint, secret } of [inUse, ...others]) {
      this.opener.keys.set(fingerprint, secret);
    }
    this.#coming = new Set(others.slice(olderCount).map(({ fingerprint }) => fingerprint));
    this.#sealer = new RecordSealer(inUse);
    return this.#sealer;
  }

  /** Takes the keys out of the engine's fields, and returns the fields that it lacks. */
  exchange(fields: Readonly<Record<string, Buffer>>): Record<string, Buffer> {
    const { keys } = this.opener;
    for (let size = 0; size < keys.size; ) {
      size = keys.size;
      for (const [field, value] of Object.entries(fields)) {
        const fingerprint = Number.parseInt(fieldForm.exec(field)?.[1] ?? "", 16);
        if (Number.isNaN(fingerprint) || keys.has(fingerprint)) continue;
        const secret = this.opener.open(field, value);
        if (typeof secret !== "string") keys.set(fingerprint, secret);
      }
    }
    const { fingerprint: inUse } = this.#sealer.key;
    const lacking: Record<string, Buffer> = {};
    for (const [fingerprint, secret] of keys) {
      const field = `key:${hex(fingerprint)}:${hex(inUse)}`;
      if (fingerprint === inUse || this.#coming.has(fingerprint) || field in fields) continue;
      lacking[field] = this.#sealer.seal(field, secret);
    }
    return lacking;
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
