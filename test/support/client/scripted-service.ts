import { strict as assert } from "node:assert";
import type { Doubt } from "../../../src/core/reads/doubts.ts";
import type { ReplicaOptions } from "../../../src/core/replica.ts";
import type { Change, Observer } from "../../../src/core/store/change.ts";
import { touchMarginMs } from "../../../src/core/store/expiry/lifetime.ts";
import { createLog } from "../../../src/daemon/log/log.ts";
import { type CallParts, runCall } from "../../../src/daemon/operator-calls.ts";
import { originOf } from "../../../src/local/redis/sessions/record-origins.ts";
import type { SessionService } from "../../../src/local/service.ts";
import { LoneReplica, settleMs, startWallMs } from "../replica/lone-replica.ts";
import { loneService } from "../replica/lone-service.ts";
import { storyWith, surveyWith } from "../sample-reports.ts";

interface Script {
  /** The commands so far. */
  readonly calls: string[];
  /** Sessions that have to be fetched first. Once one is asked for, its entry ends the fetch. */
  readonly unknown: Map<string, (isKnown: boolean) => void>;
  /** The writes that wait for peers. The test says how many have confirmed. */
  readonly confirming: ((peers: number) => void)[];
  confirmationsMax: number;
  /** What answers the calls of operators. A test replaces the part that it needs. */
  readonly callParts: { -readonly [Name in Exclude<keyof CallParts, "service">]: CallParts[Name] };
  state: string;
  /** The wall clock, which only the test moves. */
  nowMs: number;
  readonly isObserved: boolean;
  /** Reports a change as if it came from a peer. */
  tell(id: string, change: Change): void;
}

export type ScriptedService = SessionService & Script;

/** How long an unused session lives. A node adds the time by which the others' touches may lag. */
export const lifeMs = (idleMs: number) => idleMs + touchMarginMs(idleMs);

const commands = [
  "get",
  "read",
  "create",
  "set",
  "update",
  "patch",
  "touch",
  "replace",
  "destroy",
  "logOut",
  "destroyAll",
  "rotate",
  "reloadKeys",
] as const;

/** The real service of one node. It records commands, and the test plays the peers and the clock. */
export function scriptedService(
  startMs = Date.now(),
  options: Partial<ReplicaOptions> = {},
): ScriptedService {
  const lone = new LoneReplica({ originOf, ...options }, startMs - startWallMs - settleMs);
  lone.settle();
  const real = loneService(lone);
  let observer: Observer | undefined;
  const service: ScriptedService = {
    ...real,
    calls: [],
    unknown: new Map(),
    confirming: [],
    confirmationsMax: 4,
    state: "ready",
    get nowMs() {
      return lone.now.wallMs;
    },
    set nowMs(ms) {
      lone.nowMs += ms - this.nowMs;
      lone.tick();
    },
    get isObserved() {
      return observer !== undefined;
    },
    tell: (id, change) => observer?.(id, change),
    observe(next) {
      observer = next;
      real.observe(next);
    },
    hello: () => ({ ...real.hello(), state: service.state }),
    knowsAll: () => service.state !== "joining",
    needsOwnerSearch: () => !service.knowsAll() || real.needsOwnerSearch(),
    searchOwner: (query, visit, done) =>
      service.knowsAll() ? real.searchOwner(query, visit, done) : done("unknown"),
    callParts: {
      teller: { tell: async () => storyWith({}), tellOfOwner: () => assert.fail() },
      preload: { ask: () => assert.fail() },
      log: createLog({ level: "error", write: () => {}, now: Date.now }),
      survey: () => surveyWith({}),
      askPeerWarnings: async () => [],
      logOutAll: async () => undefined,
    },
    call: (name, json, done) =>
      void runCall({ ...service.callParts, service }, name, json).then(done),
    check: (id, need) => (service.unknown.has(id) ? "joining" : real.check(id, need)),
    resolve: (ids, _need, done) => fetch(service.unknown, ids, done),
    replicate(ack, done) {
      if (ack.peers === "all") return real.replicate(ack, done);
      if (service.confirming.length >= service.confirmationsMax) return false;
      service.confirming.push((holders) => done(holders, false));
      return true;
    },
  };
  for (const name of commands) record(service, name);
  return service;
}

function record(service: ScriptedService, name: (typeof commands)[number]): void {
  const run = service[name];
  const recorded = (...words: unknown[]) => {
    service.calls.push(name === "read" ? "get" : name);
    return Reflect.apply(run, service, words);
  };
  Object.assign(service, { [name]: recorded });
}

function fetch(
  unknown: Script["unknown"],
  ids: readonly string[],
  done: (failure?: Doubt) => void,
): void {
  const open = new Set(ids.filter((id) => unknown.has(id)));
  let failure: Doubt | undefined;
  if (open.size === 0) done();
  for (const id of open) {
    unknown.set(id, (isKnown) => {
      if (!isKnown) failure = "joining";
      if (open.delete(id) && open.size === 0) done(failure);
    });
  }
}
