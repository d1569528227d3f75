import { lru } from "../../../base/lru.ts";
import { stampTimeOf } from "../../../session/stamp.ts";
import type { SessionService } from "../../service.ts";
import type { Log } from "../keyspace/databases.ts";
import { limits } from "../limits.ts";
import { DroppedWrites } from "./dropped-writes.ts";
import { EndedByOperator } from "./ended-by-operator.ts";
import { HeldLocks } from "./held-locks.ts";
import { LateSaves } from "./late-saves.ts";
import { LogoutRules } from "./logout-rules.ts";
import { LostLocks } from "./lost-locks.ts";
import type { SharedReads } from "./read-set.ts";
import { WriteJudge } from "./write-judge.ts";

export interface SessionOptions {
  readonly service: SessionService;
  /** Whether commands neither wait for peers nor take leases. Default: false. */
  readonly isLocal?: boolean;
  /** Entries of the form `rule=pattern`; see logout-rules.ts. */
  readonly logoutRules?: readonly string[];
  readonly log?: Log | undefined;
}

/** What a server knows of its clients' sessions and session locks. All databases share it. */
export class Sessions {
  readonly rules: LogoutRules;
  readonly judge: WriteJudge;
  readonly lateSaves: LateSaves;
  readonly reads: SharedReads;
  readonly dropped: DroppedWrites;
  readonly endedByOperator: EndedByOperator;
  readonly locks: HeldLocks;
  readonly lostLocks: LostLocks;

  constructor(options: SessionOptions, counters: { lateWrites: number }) {
    const { service, isLocal = false } = options;
    const rules = new LogoutRules(options.logoutRules);
    const dropped = new DroppedWrites(counters);
    const misses = lru<string, true>(limits.redisMissesMax);
    const sinceTime = stampTimeOf(service.keys.nowMs());
    this.rules = rules;
    this.dropped = dropped;
    this.reads = { rules, misses, dropped, sinceTime };
    this.endedByOperator = new EndedByOperator(service.keys, dropped);
    this.lateSaves = new LateSaves(rules, dropped);
    this.judge = new WriteJudge(rules, this.lateSaves, this.endedByOperator, isLocal);
    this.locks = new HeldLocks(service);
    this.lostLocks = new LostLocks(sinceTime, options.log);
  }
}
