import { hexWord } from "../base/hex-word.ts";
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
  /** How many keys at the start of `open` were in use earlier. */
  readonly olderCount: number;
}

const fieldForm = /^key:([\da-f]{8}):([\da-f]{8})$/;

/**
 * Allows key rotation without re-encrypting any record. The engine keeps each earlier storage key,
 * encrypted under the current one (envelope encryption). So a node with only the newest cluster key
 * can read all records, and a retired key cannot read any record written after it.
 */
export class KeyChain {
  readonly opener = new RecordOpener();
  sealer: RecordSealer;
  /** Seals only from the next `exchange` on, so the engine lists it before a value needs it. */
  #inUse: StorageKey;
  /** The keys that will be used later. They must not be stored under an older key. */
  #upcoming = new Set<number>();
  /** The keys that have replaced one that this node knows. */
  readonly #successors = new Set<number>();
  #voidMs = 0;

  constructor(keys: ClusterKeys) {
    this.#inUse = this.rekey(keys);
    this.sealer = new RecordSealer(this.#inUse);
  }

  /** Values stored before this time are ignored. With 0, none are. */
  get voidMs(): number {
    return this.#voidMs;
  }

  set voidMs(wallMs: number) {
    if (wallMs !== this.#voidMs) this.#sealWith(this.sealer.key, wallMs);
  }

  rekey({ use, open, olderCount }: ClusterKeys): StorageKey {
    const [inUse, others] = [storageKeyOf(use), open.map(storageKeyOf)];
    for (const { fingerprint, secret } of [inUse, ...others]) {
      this.opener.keys.set(fingerprint, secret);
    }
    this.#upcoming = new Set(others.slice(olderCount).map(({ fingerprint }) => fingerprint));
    this.#inUse = inUse;
    return inUse;
  }

  /** Whether an unreadable value uses a lost earlier key, and not other nodes' newer key. */
  isRetired(value: Buffer): boolean {
    const fingerprint = value.readUInt32BE(1);
    const isLost = !this.#successors.has(fingerprint) && !this.opener.keys.has(fingerprint);
    return value[0] === formatVersion && isLost;
  }

  /** Decrypts the earlier keys that are stored in the fields of `meta`. */
  learn(fields: Readonly<Record<string, Buffer>>): void {
    const { keys } = this.opener;
    for (let size = 0; size < keys.size;) {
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

  /** Calls `learn`, switches to the active key, and returns the key fields that `meta` lacks. */
  exchange(fields: Readonly<Record<string, Buffer>>): Record<string, Buffer> {
    const { keys } = this.opener;
    const { fingerprint: inUse } = this.#inUse;
    this.learn(fields);
    if (inUse !== this.sealer.key.fingerprint) this.#sealWith(this.#inUse, this.#voidMs);
    const lacking: Record<string, Buffer> = {};
    for (const [fingerprint, secret] of keys) {
      const field = `key:${hexWord(fingerprint)}:${hexWord(inUse)}`;
      if (fingerprint === inUse || this.#upcoming.has(fingerprint) || field in fields) continue;
      lacking[field] = this.sealer.seal(field, secret);
    }
    return lacking;
  }

  #sealWith(key: StorageKey, voidMs: number): void {
    this.#voidMs = voidMs;
    this.sealer = new RecordSealer(key, () => saltAfter(voidMs));
  }
}

export function storageKeyOf(bytes: Uint8Array): StorageKey {
  const key = Buffer.from(bytes);
  const secret = derive(key, "sessioncast backing key", keyBytes);
  return { fingerprint: fingerprintOfKey(key), secret };
}
