import type { Connections } from "../../socket/connections.ts";
import type { SocketCounters } from "../../socket/socket-counters.ts";
import { limits } from "../limits.ts";
import type { RefusalCounters } from "../resp/refusals.ts";

/** The calls of one command. Only some are timed, since reading the clock would slow a GET. */
export class Calls {
  count = 0;
  #timed = 0;
  #timedMs = 0;

  /** Returns the start time if this call is sampled. */
  begin(): number | undefined {
    return this.count % limits.redisTimedEvery === 0 ? performance.now() : undefined;
  }

  end(startMs: number | undefined): void {
    this.count += 1;
    if (startMs === undefined) return;
    this.#timed += 1;
    this.#timedMs += performance.now() - startMs;
  }

  get meanMicros(): number {
    return (1_000 * this.#timedMs) / Math.max(1, this.#timed);
  }
}

interface Totals {
  readonly commands: number;
  readonly bytesRead: number;
  readonly bytesWritten: number;
}

interface Server {
  readonly connections: Connections;
  readonly clientsMax: number;
  readonly counters: SocketCounters & { readonly refusals: RefusalCounters };
}

/** The statistics that INFO shows. */
export class Activity {
  readonly server: Server;
  /** The TCP port, or 0 if there is none. */
  readonly port: number;
  /** The number of clients in WAIT. */
  blocked = 0;
  readonly calls = new Map<string, Calls>();
  #sample = { atMs: performance.now(), commands: 0, bytesRead: 0, bytesWritten: 0 };
  #rates: Totals = { commands: 0, bytesRead: 0, bytesWritten: 0 };

  constructor(server: Server, port: number) {
    this.server = server;
    this.port = port;
  }

  callsOf(command: string): Calls {
    return this.calls.get(command) ?? this.calls.getOrInsert(command, new Calls());
  }

  get totals(): Totals {
    return { commands: this.server.counters.requests, ...this.server.connections.traffic };
  }

  /** Returns the rates per second since an earlier call, so that an idle node needs no timer. */
  rates(totals: Totals): Totals {
    const [before, atMs] = [this.#sample, performance.now()];
    if (atMs < before.atMs + limits.redisRateMsMin) return this.#rates;
    const rate = (name: keyof Totals) =>
      (1_000 * (totals[name] - before[name])) / (atMs - before.atMs);
    this.#sample = { atMs, ...totals };
    this.#rates = {
      commands: rate("commands"),
      bytesRead: rate("bytesRead"),
      bytesWritten: rate("bytesWritten"),
    };
    return this.#rates;
  }
}
