import { Topic } from "../../../src/core/messages/questions.ts";
import { keyService } from "../../../src/daemon/session-service.ts";
import type { SessionService } from "../../../src/local/service.ts";
import type { LoneReplica } from "./lone-replica.ts";

/** The local API's service over one replica, as the daemon makes it; what waits ends at a word. */
export class ReplicaService {
  readonly #lone: LoneReplica;
  #waiting: (() => void)[] = [];

  constructor(lone: LoneReplica) {
    this.#lone = lone;
  }

  /** Nobody confirms, and nobody knows of a session that is not here. */
  endWaits(): void {
    for (const end of this.#waiting.splice(0)) end();
  }

  /** How much waits. */
  get waits(): number {
    return this.#waiting.length;
  }

  get service(): SessionService {
    const lone = this.#lone;
    const { replica } = lone;
    return {
      hello: () => ({ version: "0", node: "self", cluster: "c", state: replica.phase }),
      stats: () => ({ ...replica.counters, buffers: replica.buffers }),
      check: (id, need) => replica.reads.check(id, need),
      knowsAll: () => replica.phase !== "joining",
      reachesAll: () => !replica.separations.isAnySeparated,
      resolve: (ids, need, done) => {
        const doubt = ids.map((id) => replica.reads.check(id, need)).find(Boolean);
        if (doubt === undefined) done();
        else this.#waiting.push(() => done(doubt));
      },
      saves: () => replica.sessions.saves,
      undeferred: (run) => replica.renewals.suspend(run),
      conditionally: (condition, run) =>
        replica.renewals.suspend(() => replica.sessions.conditionally(condition, run)),
      flushRenewals: () => replica.renewals.flush(lone.now.wallMs),
      mark: () => replica.barrier.mark,
      replicate: (ack, done) => {
        if (ack.peers === "all") done(0, true);
        else if (!replica.barrier.wait(ack, lone.nowMs, () => {})) return false;
        else this.#waiting.push(() => done(0, false));
        return true;
      },
      lease: (_ids, done) => done({ isValid: () => true, release: (then) => then(true, 0) }),
      prefetch: (sought) => replica.store.prefetch(sought),
      get: (id) => replica.sessions.get(id, lone.now),
      read: (id, readsBack) => replica.sessions.read(id, lone.now, readsBack),
      create: (id, attributes, lifetime) =>
        replica.sessions.create(id, attributes, lifetime, lone.now),
      set: (id, attributes, lifetime) => replica.sessions.set(id, attributes, lifetime, lone.now),
      patch: (id, set, unset, ifStamp) => replica.sessions.patch(id, set, unset, lone.now, ifStamp),
      touch: (id, idleMs) => replica.sessions.touch(id, idleMs, lone.now),
      destroy: (id, ending) => replica.sessions.destroy(id, lone.now, ending),
      rotate: (id, newId) => replica.sessions.rotate(id, newId, lone.now),
      destroyAll: (owner, except) => replica.sessions.destroyAll(owner, except, lone.now),
      observe: (observer) => replica.store.observe(observer),
      publish: (channel, text, done) => replica.messages.publish(channel, text, lone.nowMs, done),
      subscribe: () => {},
      ask: (question, done) =>
        replica.messages.questions.ask(Topic.subscribers, question, lone.nowMs, done),
      answerWith: () => {},
      usage: () => ({ bytes: 0, sessionBytes: 0, bytesMax: 0, evicted: 0, expired: 0 }),
      list: (query) => replica.sessions.list(query, lone.now),
      count: () => replica.store.live.size,
      keys: keyService(
        { replica, wake: () => {}, wakeForWrites: () => {} },
        { now: () => lone.now },
      ),
      why: (_id, done) => this.#waiting.push(() => done({ state: "unknown" })),
      exportState: () => "this sidecar has no key",
      importState: () => "this sidecar has no key",
      preload: (_job, _mayLoad, done) => done({}),
      peerWarnings: (done) => done({}),
      survey: () => ({}),
      logRemoval: () => {},
      reloadKeys: () => "this sidecar was started without a key file",
    };
  }
}
