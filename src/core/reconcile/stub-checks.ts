import { lru } from "../../base/lru.ts";
import { type Hash64, hashText } from "../../session/fingerprint.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { recordLevel } from "../store/digest/digest-trie.ts";
import { limits } from "./limits.ts";
import type { PullParts } from "./record-pull.ts";

type Parts = PullParts & Uses<"counters">;

/** One pass over the unchecked stubs, with one peer. */
interface Pass {
  readonly startMs: number;
  /** This node's digest and the peer's number of stubs when the pass began. */
  readonly holdings: string;
  /** The peer has answered for the stubs up to this serial number. */
  answered: number;
  state: "idle" | "asking";
}

/**
 * Pulls the records behind stubs that a pending destroy may apply to:
 *
 * 1. A client destroys a session that has not reached this node.
 * 2. This node is full, or its peer has evicted the session, so only a stub arrives.
 * 3. The stub does not tell when its session was created, so the destroy cannot be applied. And the
 *    stub makes the digests equal, so nothing else would bring the record to a full node.
 * 4. This class asks the peers for the whole record, which `Sessions.arrived` then judges.
 *
 * Each peer is asked once for each stub, and again after a minute if the record may have moved.
 */
export class StubChecks {
  readonly #parts: Parts;
  readonly #unchecked = lru<string, { idHash: Hash64; serial: number }>(limits.stubChecksMax);
  readonly #passes = new WeakMap<Peer, Pass>();
  #serial = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  add(idHash: Hash64): void {
    const key = hashText(idHash);
    if (this.#unchecked.size >= limits.stubChecksMax && !this.#unchecked.has(key))
      this.#parts.counters.store.earlyEndsDropped += 1;
    this.#serial += 1;
    this.#unchecked.set(key, { idHash, serial: this.#serial });
  }

  /** The whole record has arrived. */
  checked(idHash: Hash64): void {
    if (this.#unchecked.size > 0) this.#unchecked.delete(hashText(idHash));
  }

  /** Pulls the next records from the peer. Called on each of its heartbeats. */
  from(peer: Peer, nowMs: number): void {
    if (this.#unchecked.size === 0) return;
    if (peer.state !== "up") return;
    // A joining peer may not have the record yet, and its answer would count for a whole pass.
    if (peer.phase === "joining") return;
    const { store, puller } = this.#parts;
    const pass = this.#passWith(peer, nowMs);
    // A peer gets one question at a time.
    if (pass.state === "asking") return;
    // The peer has answered for every stub.
    if (pass.answered === this.#serial) return;
    const prefixes = new Set<number>();
    let last = this.#serial;
    for (const { idHash, serial } of [...this.#unchecked.values()].reverse()) {
      if (serial <= pass.answered) continue;
      // A stub that is gone has expired, was dropped, or has been replaced by its record.
      if (store.stubs.has(idHash)) prefixes.add(idHash.high >>> 0);
      else this.checked(idHash);
      if (prefixes.size < limits.readRepairBatchMax) continue;
      last = serial;
      break;
    }
    const ranges = [...prefixes].map((prefix) => ({ level: recordLevel, prefix }));
    const ended = (isComplete: boolean): void => {
      pass.state = "idle";
      if (isComplete) pass.answered = last;
    };
    pass.state = "asking";
    if (ranges.length === 0) ended(true);
    else puller.read(peer, ranges, nowMs, ended);
  }

  #passWith(peer: Peer, nowMs: number): Pass {
    const holdings = `${hashText(this.#parts.store.trie.root)} ${peer.stubs}`;
    const pass = this.#passes.get(peer);
    if (pass !== undefined) {
      // The pass has stubs left to ask for.
      if (pass.answered !== this.#serial) return pass;
      // A stub whose record no peer has stays unchecked, and must not cost a pull for each heartbeat.
      if (nowMs < pass.startMs + limits.roundEveryMsMax) return pass;
      // No record has moved, so the peer would give the same answers.
      if (pass.holdings === holdings) return pass;
    }
    const next: Pass = { startMs: nowMs, holdings, answered: 0, state: "idle" };
    this.#passes.set(peer, next);
    return next;
  }
}
