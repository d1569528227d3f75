import {
  isBoolean,
  isCount,
  isNumber,
  isText,
  objectWith,
  oneOf,
  type Shaped,
} from "../../base/shapes.ts";
import { limits as backingLimits } from "../../core/backing/limits.ts";
import type { ScanPage } from "../../core/backing/scans.ts";
import { Topic } from "../../core/messages/questions.ts";
import { forgetAtMs, isVisible } from "../../core/store/expiry/lifetime.ts";
import { measureBytes } from "../../core/store/stored-record.ts";
import type { Driver } from "../../net/driver.ts";
import { limits } from "../limits.ts";
import { askPeers } from "../stats/peer-questions.ts";

/** A new `job` begins anew. Without `mayLoad`, only the asked node scans, and it only measures the size. */
export type PreloadOrder = Shaped<typeof isPreloadOrder>;
export const isPreloadOrder = objectWith({ job: isCount, mayLoad: isBoolean });

export interface PreloadReport {
  readonly own: PreloadState;
  /** The number of peers that were asked, and the states of those that have answered. */
  readonly peers: number;
  readonly answers: readonly PreloadState[];
}

export type Amounts = Shaped<typeof isAmounts>;
const isAmounts = objectWith({
  bytes: isNumber,
  sessions: isNumber,
  tombstones: isNumber,
});

export type PreloadState = Shaped<typeof isState>;
const isState = objectWith({
  node: isText,
  room: isAmounts,
  /** `none` means that it has no backing store, and `full` that it evicts what it loads. */
  state: oneOf(["none", "scanning", "waiting", "done", "full"]),
  /** The first pass loads, and the others verify. */
  pass: isCount,
  /** The fraction of the backing store that this pass has scanned, and what it has found. */
  share: isNumber,
  found: isAmounts,
  unreadable: isCount,
});

interface Job {
  readonly name: string;
  readonly mayLoad: boolean;
  state: PreloadState["state"];
  pass: Pass;
}

interface Pass extends Record<keyof Amounts, number> {
  readonly number: number;
  /** The node's eviction count when the pass started. */
  readonly evicted: number;
  cursor: string;
  share: number;
  unreadable: number;
  missing: number;
}

/**
 * Loads the whole backing store onto each node, so that it can be turned off. Each node scans it
 * until a pass finds nothing that memory lacks. The command repeats its request, which restarts
 * failed scans and reaches nodes that join meanwhile.
 */
export class Preload {
  readonly #driver: Driver;
  readonly #node: string;
  readonly #tombstonesMax: number;
  #job: Job | undefined;

  constructor(driver: Driver, node: string, tombstonesMax: number) {
    this.#driver = driver;
    this.#node = node;
    this.#tombstonesMax = tombstonesMax;
    // A job's name is only compared, so the question need not be JSON.
    driver.replica.messages.questions.answerWith(Topic.preload, (question) => {
      const name = Buffer.from(question).toString("latin1");
      if (name !== "") this.#advance(name, true);
      return Buffer.from(JSON.stringify(this.#state()));
    });
  }

  async ask({ job, mayLoad }: PreloadOrder): Promise<PreloadReport> {
    const { replica } = this.#driver;
    const name = `${replica.boot} ${job}`;
    this.#advance(name, mayLoad);
    const peers = [...replica.peers.up()].length;
    // Any question but the empty one makes the peers load.
    const answers = await askPeers(
      this.#driver,
      Topic.preload,
      mayLoad ? name : undefined,
      isState,
    );
    return { own: this.#state(), peers, answers: [...answers.values()] };
  }

  #state(): PreloadState {
    const { store, backing } = this.#driver.replica;
    const { state = "waiting", pass = this.#newPass(0) } = this.#job ?? {};
    const { bytes, sessions, tombstones, share, unreadable } = pass;
    const { bytesMax, countMax } = store.memory;
    return {
      node: this.#node,
      room: { bytes: bytesMax, sessions: countMax, tombstones: this.#tombstonesMax },
      state: backing === undefined ? "none" : state,
      pass: pass.number,
      share,
      found: { bytes, sessions, tombstones },
      unreadable,
    };
  }

  #advance(name: string, mayLoad: boolean): void {
    const { backing, phase } = this.#driver.replica;
    if (this.#job?.name !== name || this.#job.mayLoad !== mayLoad) {
      this.#job = { name, mayLoad, state: "waiting", pass: this.#newPass(1) };
    }
    const job = this.#job;
    if (job.state === "done" && job.mayLoad && this.#hasEvicted(job.pass)) job.state = "full";
    if (job.state !== "waiting" || phase === "joining" || backing === undefined) return;
    job.state = "scanning";
    const step = () => {
      const { cursor } = job.pass;
      const query = { owner: undefined, cursor, count: backingLimits.backingScanCount };
      const now = () => this.#driver.now();
      backing.scans.scan({ ...query, isKept: mayLoad }, now, (page) => {
        if (typeof page === "string") job.state = "waiting";
        else this.#take(job, page);
        if (page === "cursorInvalid") job.pass = this.#newPass(job.pass.number);
        if (job === this.#job && job.state === "scanning") step();
      });
    };
    step();
  }

  #take(job: Job, { records, cursor, share, unreadable, missing }: ScanPage): void {
    const { store } = this.#driver.replica;
    const { wallMs } = this.#driver.now();
    const { pass } = job;
    for (const record of records) {
      const endMs = forgetAtMs(record, store.tombstoneRetentionMs);
      if (endMs > 0 && endMs <= wallMs) continue;
      const isLive = isVisible(record, wallMs);
      pass[isLive ? "sessions" : "tombstones"] += 1;
      if (isLive) pass.bytes += measureBytes(record);
    }
    pass.cursor = cursor;
    pass.share = cursor === "" ? 1 : Math.min(1, pass.share + share);
    pass.unreadable += unreadable;
    pass.missing += missing;
    // A measuring scan stops once the data cannot fit, and the rest is extrapolated.
    if (pass.bytes > store.memory.bytesMax) job.state = job.mayLoad ? "full" : "done";
    else if (cursor !== "") return;
    else if (!job.mayLoad) job.state = "done";
    else if (pass.number > 1 && pass.missing === 0 && !this.#hasEvicted(pass)) job.state = "done";
    else if (pass.number < limits.preloadPassesMax) job.pass = this.#newPass(pass.number + 1);
    else job.state = "full";
  }

  #hasEvicted({ evicted }: Pass): boolean {
    return this.#driver.replica.counters.backing.evicted > evicted;
  }

  #newPass(number: number): Pass {
    const { evicted } = this.#driver.replica.counters.backing;
    const none = { bytes: 0, sessions: 0, tombstones: 0, share: 0, unreadable: 0, missing: 0 };
    return { ...none, number, evicted, cursor: "" };
  }
}
