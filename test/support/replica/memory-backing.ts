import { ownerName } from "../../../src/base/stored-names.ts";
import type { BackingReply, BackingRequest } from "../../../src/core/backing/backing-store.ts";
import { mergeStored, stateOf } from "../../../src/core/backing/merge-stored.ts";
import { forgetAtMs } from "../../../src/core/store/expiry/lifetime.ts";
import { packedBytesMax } from "../../../src/core/store/stored-record.ts";
import { findAttribute, type SessionState, wholeDelta } from "../../../src/session/record.ts";
import { deltaCodec } from "../../../src/wire/delta-codec.ts";
import { limits } from "../limits.ts";

/** A backing store in a map. Whoever carries its requests decides when, and how often. */
export class MemoryBacking {
  readonly records = new Map<string, SessionState>();
  /** The ids whose values cannot be opened. A save replaces such a value. */
  readonly unreadable = new Set<string>();
  id = 1;
  /** Whether a node reaches it; replaced by tests. */
  reaches: (node: number) => boolean = () => true;
  /** Whether it fails for this id alone; replaced by tests. */
  fails: (id: string) => boolean = () => false;
  /** The time that a request takes each way. */
  delayMs = 0.2;
  reads = 0;
  writes = 0;
  #retentionMs = 0;

  idFor(node: number): number {
    return this.reaches(node) ? this.id : 0;
  }

  /** Returns a function that takes the store back to this moment. */
  snapshot(): () => void {
    const block = Uint8Array.from(pack([...this.records.values()]));
    return () => {
      this.records.clear();
      for (const delta of (block.length > 0 && deltaCodec.decode(block)) || []) {
        if (!this.unreadable.has(delta.id)) this.records.set(delta.id, stateOf(delta));
      }
    };
  }

  spoil(id: string): void {
    if (this.records.delete(id)) this.unreadable.add(id);
  }

  run(request: BackingRequest, wallMs: number): BackingReply {
    const { ticket } = request;
    if (request.kind === "load") {
      const failed = request.ids.filter((id) => this.fails(id) || this.unreadable.has(id));
      const found = request.ids.filter((id) => !this.fails(id)).map((id) => this.#get(id, wallMs));
      const isLeftOut = (state: SessionState | undefined): state is SessionState =>
        !request.takesLarge &&
        state !== undefined &&
        packedBytesMax(state) > limits.bridgeValueBytesMax;
      this.reads += request.ids.length;
      const large = found.filter(isLeftOut).map(({ id }) => id);
      return { ticket, failed, large, block: pack(found.filter((state) => !isLeftOut(state))) };
    }
    if (request.kind === "scan") {
      const { owner, cursor, count } = request;
      const isWanted = (state: SessionState) =>
        state.id > cursor &&
        (owner === undefined || findAttribute(state, ownerName)?.value === owner);
      const ids = [...this.records.values()]
        .filter(isWanted)
        .map(({ id }) => id)
        .sort();
      const page = ids.slice(0, count);
      const block = pack(page.map((id) => this.#get(id, wallMs)));
      const next = ids.length > count ? (page.at(-1) as string) : "";
      return {
        ticket,
        block,
        failed: [],
        cursor: next,
        scanned: page.length,
        total: this.records.size,
        unreadable: cursor === "" ? this.unreadable.size : 0,
      };
    }
    this.#retentionMs = request.tombstoneRetentionMs;
    const [failed, written] = [new Set<string>(), new Set<string>()];
    const more = new Map<string, SessionState | undefined>();
    for (const delta of deltaCodec.decode(request.block) ?? []) {
      const { id } = delta;
      if (this.fails(id)) {
        failed.add(id);
        continue;
      }
      const { state, isChanged } = mergeStored(this.#get(id, wallMs), delta);
      this.records.set(id, state);
      this.unreadable.delete(id);
      if (isChanged) written.add(id);
      more.set(id, mergeStored(stateOf(delta), wholeDelta(state)).isChanged ? state : undefined);
    }
    this.writes += written.size;
    return { ticket, failed: [...failed], written: [...written], block: pack([...more.values()]) };
  }

  #get(id: string, wallMs: number): SessionState | undefined {
    const state = this.records.get(id);
    const endMs = state === undefined ? 0 : forgetAtMs(state, this.#retentionMs);
    if (endMs > 0 && wallMs >= endMs + limits.backingGraceMs) this.records.delete(id);
    return this.records.get(id);
  }
}

function pack(states: readonly (SessionState | undefined)[]): Uint8Array {
  const packer = deltaCodec.packer();
  for (const state of states) if (state) packer.add(wholeDelta(state), Number.POSITIVE_INFINITY);
  return packer.count === 0 ? new Uint8Array(0) : packer.take();
}
