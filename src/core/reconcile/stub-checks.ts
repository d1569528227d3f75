import { lru } from "../../base/lru.ts";
import { type Hash64, hashText } from "../../session/fingerprint.ts";
import type { Counters } from "../counters.ts";
import type { Peer } from "../membership/peer.ts";
import { recordLevel } from "../store/digest/digest-trie.ts";
import { limits } from "./limits.ts";
import type { PullParts } from "./record-pull.ts";

/** One pass over the unchecked stubs, with one peer. */
interface Pass {
  readonly startMs: number;
  /** The state of both nodes when the pass began. */
  readonly state: string;
  /** The peer has answered for the stubs up to this serial number. */
  answered: number;
  isAsking: boolean;
}

/**
 * Pulls the records behind stubs that a pending destroy may apply to. A stub does not tell when its
 * session was created, and it makes the digests equal, so nothing else brings the record to a full
 * node. Each peer is asked once, and again after a minute if the record may have moved.
 */
export class StubChecks {
  readonly #parts: PullParts;
  readonly #counters: Counters;
  readonly #unchecked = lru<string, { idHash: Hash64; serial: number }>(limits.stubChecksMax);
  readonly #passes = new WeakMap<Peer, Pass>();
  #serial = 0;

  constructor(parts: PullParts, counters: Counters) {
    this.#parts = parts;
    this.#counters = counters;
  }

  add(idHash: Hash64): void {
    const key = hashText(idHash);
    if (this.#unchecked.size >= limits.stubChecksMax && !this.#unchecked.has(key))
      this.#counters.store.earlyEndsDropped += 1;
    this.#serial += 1;
    this.#unchecked.set(key, { idHash, serial: this.#serial });
  }

  /** The whole record has arrived. */
  checked(idHash: Hash64): void {
    if (this.#unchecked.size > 0) this.#unchecked.delete(hashText(idHash));
  }

  /** Pulls the next records from the peer. Called on each of its heartbeats. */
  from(peer: Peer, nowMs: number): void {
    if (this.#unchecked.size === 0 || peer.state !== "up" || peer.phase === "joining") return;
    const { store, puller } = this.#parts;
    const pass = this.#passWith(peer, nowMs);
    if (pass.isAsking || pass.answered === this.#serial) return;
    const prefixes = new Set<number>();
    let last = this.#serial;
    for (const { idHash, serial } of [...this.#unchecked.values()].reverse()) {
      if (serial <= pass.answered) continue;
      if (store.stubs.has(idHash)) prefixes.add(idHash.high >>> 0);
      else this.checked(idHash);
      if (prefixes.size < limits.readRepairBatchMax) continue;
      last = serial;
      break;
    }
    const ranges = [...prefixes].map((prefix) => ({ level: recordLevel, prefix }));
    const ended = (isComplete: boolean): void => {
      pass.isAsking = false;
      if (isComplete) pass.answered = last;
    };
    pass.isAsking = true;
    if (ranges.length === 0) ended(true);
    else puller.read(peer, ranges, nowMs, ended);
  }

  #passWith(peer: Peer, nowMs: number): Pass {
    const state = `${hashText(this.#parts.store.trie.root)} ${peer.stubs}`;
    const pass = this.#passes.get(peer);
    if (pass !== undefined) {
      const isOver =
        pass.answered === this.#serial && nowMs >= pass.startMs + limits.roundEveryMsMax;
      if (!isOver || pass.state === state) return pass;
    }
    const next = { startMs: nowMs, state, answered: 0, isAsking: false };
    this.#passes.set(peer, next);
    return next;
  }
}
