import type { DeltaCodec, RecordReader } from "../../protocol/delta-codec.ts";
import { fingerprintOf, hashComponent, xorInto } from "../../session/fingerprint.ts";
import { type Attribute, neverUsed, unborn } from "../../session/record.ts";
import { zeroStamp } from "../../session/stamp.ts";
import { isPast } from "./expiry/expiry-wheel.ts";
import { dueAtMs, forgetAtMs } from "./expiry/lifetime.ts";
import type { Store } from "./store.ts";
import { StoredRecord } from "./stored-record.ts";

const noAttributes: Attribute[] = [];

/**
 * Copies the records of a snapshot into the store as they are, where it has nothing to merge them with.
 * They were packed by a store, so each is whole and has each attribute once.
 */
export class RecordCopier {
  readonly #store: Store;
  readonly #codec: DeltaCodec;

  constructor(store: Store, codec: DeltaCodec) {
    this.#store = store;
    this.#codec = codec;
  }

  /**
   * Takes the record that the reader has read. Returns false if it needs `Store.apply`. The caller
   * must enforce the limits, and nothing is journaled.
   */
  copy(reader: RecordReader, wallMs: number): boolean {
    const { records, stubs, trie, isCache, tombstoneRetentionMs: retentionMs } = this.#store;
    if (reader.lifeTime === 0 || isCache || !stubs.isEmpty) return false;
    const idHash = records.hashOfPacked(reader);
    if (idHash === undefined || records.holds(idHash)) return false;
    // After weeks tombstones outnumber the sessions, and they do without an id and its object.
    const head = {
      id: "",
      life: unborn,
      floor: zeroStamp,
      expiry: neverUsed,
      attributes: noAttributes,
      keepMs: 0,
    };
    reader.readHead(head);
    const fingerprint = fingerprintOf(head, idHash);
    reader.rewind();
    for (let left = reader.count; left > 0; left--) {
      reader.next();
      xorInto(fingerprint, hashComponent(idHash, "attribute", reader.name(), reader.stamp));
      head.keepMs = Math.max(head.keepMs, reader.keepMs());
    }
    const isDue = isPast(dueAtMs(head, retentionMs), wallMs);
    if (isDue && (reader.isAlive || isPast(forgetAtMs(head, retentionMs), wallMs))) return false;
    const content = this.#codec.asRecord(reader, head.life.stamp);
    trie.toggle(idHash.high >>> 16, fingerprint);
    if (!reader.isAlive) records.insertTombstone(head, idHash, fingerprint, content, isDue);
    else {
      const record = new StoredRecord(reader.id(), idHash);
      reader.rewind();
      record.read(records.sessions, reader);
      this.#store.insert(record, content, wallMs);
    }
    return true;
  }
}
