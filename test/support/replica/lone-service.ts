import { type ServiceHost, sessionService } from "../../../src/daemon/session-service.ts";
import type { SessionService } from "../../../src/local/service.ts";
import { statsWith } from "../sample-stats.ts";
import type { LoneReplica } from "./lone-replica.ts";

/** The daemon's service over a replica. It has stubs for what other parts of the daemon answer. */
export function serviceOf(host: ServiceHost): SessionService {
  const { replica, now } = host;
  return sessionService(
    host,
    {
      observe: (observer) => replica.announcer.observe(observer),
      hello: () => ({
        version: "0.1.0-test",
        node: "app-1",
        cluster: "test",
        state: replica.phase,
      }),
      stats: () => ({ ...statsWith({}), ...replica.counters, buffers: replica.buffers }),
      reloadKeys: () => "this sidecar was started without a key file",
      exportState: () => "this sidecar has no key",
      importState: (_job, _evenOld, _bytes, done) => done("this sidecar has no key"),
      call: (_name, _json, done) => done("callUnknown"),
    },
    { beginBatch: () => {}, now },
  );
}

export interface LoneService extends SessionService {
  /** The requests that wait for peers. */
  readonly waiting: (() => void)[];
  /** Nobody confirms, and nobody knows of a session that is not here. */
  endWaits(): void;
}

/** The service of a replica that nothing drives. Leases are granted at once, and the test ends waits. */
export function loneService(lone: LoneReplica): LoneService {
  const { replica } = lone;
  const real = serviceOf({ replica, now: () => lone.now, wake() {}, wakeForWrites() {} });
  const waiting: (() => void)[] = [];
  return {
    ...real,
    waiting,
    endWaits() {
      for (const end of waiting.splice(0)) end();
    },
    resolve(ids, need, done) {
      const doubt = ids.map((id) => real.check(id, need)).find(Boolean);
      if (doubt === undefined) done();
      else waiting.push(() => done(doubt));
    },
    replicate(ack, done) {
      if (ack.peers === "all") done(0, true);
      else if (!real.replicate(ack, () => {})) return false;
      else waiting.push(() => done(0, false));
      return true;
    },
    lease: (_scopes, done) => done({ isValid: () => true, release: (then) => then(true, 0) }),
    call: (_name, _json, done) => void waiting.push(() => done({ state: "unknown" })),
  };
}
