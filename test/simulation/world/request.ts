import { ackOfAll } from "../../../src/core/consistency/write-barrier.ts";
import type { Peer } from "../../../src/core/membership/peer.ts";
import { holdsMore } from "../../../src/core/peer-view.ts";
import type { Need, Resolved } from "../../../src/core/reads/doubts.ts";
import { resolveThenRun } from "../../../src/local/resolve-then-run.ts";
import { runAtomically } from "../../../src/local/run-atomically.ts";
import type { SessionService } from "../../../src/local/service.ts";
import type { Connection } from "../../../src/local/socket/connection.ts";
import type { BootId } from "../../../src/protocol/frames.ts";
import type { SimulationOptions } from "../options.ts";
import { refusedAtDrawnLimits } from "../reached-limits.ts";
import type { Life, SimNode } from "./sim-node.ts";

/** `refused`: nothing was done. `uncertain`: the connection was closed. */
export type Reply = "done" | "refused" | "uncertain";

const lifetime = { idleMs: 0, absoluteMs: 0 };
const lookMs = 100;

/** One request of an app to its sidecar, which takes the steps that the local sockets take. */
export class Request {
  readonly node: SimNode;
  readonly life: Life;
  readonly sentMs: number;
  /** The coordinator of leases that its node followed when this request was sent. */
  readonly coordinator: BootId | undefined;
  /** The peers that its node then knew to hold more than itself. */
  readonly fullerPeers: readonly Peer[];
  /** Whether its node has refused a request at a small limit since this one was sent. */
  readonly hasMetLimit: () => boolean;
  readonly #service: SessionService;
  readonly #connection: Connection;
  #onReply: ((reply: Reply) => void) | undefined;

  constructor(
    shell: {
      readonly nowMs: number;
      readonly options: SimulationOptions;
      at(atMs: number, run: () => void): void;
    },
    node: SimNode,
    onReply: (reply: Reply) => void,
  ) {
    if (node.life === undefined) throw new Error("a node that does not run takes no request");
    this.node = node;
    this.life = node.life;
    this.sentMs = shell.nowMs;
    this.coordinator = node.life.replica.leases.coordinator;
    this.fullerPeers = [...node.life.replica.peers.up()].filter(holdsMore);
    const refused = () => refusedAtDrawnLimits(this.life.replica.counters, shell.options.limits);
    const before = refused();
    this.hasMetLimit = () => refused() > before;
    this.#service = node.life.service;
    this.#onReply = onReply;
    const isOpen = () => this.#isOpen;
    const connection: Pick<Connection, "defer" | "reply" | "canReply"> = {
      defer: () => {},
      reply: (write) => void (isOpen() && write(false)),
      get canReply() {
        return isOpen();
      },
    };
    this.#connection = connection as Connection;
    const look = () => {
      if (!isOpen()) this.#reply("uncertain");
      if (this.#onReply !== undefined) shell.at(shell.nowMs + lookMs, look);
    };
    shell.at(shell.nowMs + lookMs, look);
  }

  /** Runs a plain command. The reply to one that writes waits for all peers. */
  plain(id: string, command: () => void, need: Need = "read"): void {
    const service = this.#service;
    const run: Resolved = (failure) => {
      if (failure !== undefined) return this.#reply("refused");
      const saves = service.saves();
      command();
      if (service.saves() === saves) this.#reply("done");
      else service.replicate(ackOfAll, () => this.#reply("done"));
    };
    this.#whenRead(() => resolveThenRun(service, this.#connection, [id], need, run));
  }

  /** As on the Redis socket, the keys are marked as in use during the wait, or loading one could evict another. */
  conditional(ids: readonly string[], command: () => void): void {
    this.#whenRead(() => {
      const inUse = this.#service.keys.markInUse();
      inUse.add(ids);
      runAtomically(this.#service, this.#connection, ids, (lease) => {
        if (typeof lease !== "string") this.#service.conditionally("values", command);
        inUse.release();
        if (typeof lease === "string") this.#reply("refused");
        else lease.release((isCertain) => this.#reply(isCertain ? "done" : "uncertain"));
      });
    });
  }

  get(id: string): string | undefined {
    return this.#service.get(id)?.attributes[0]?.value;
  }

  /** Undefined destroys the session. */
  put(id: string, value: string | undefined): void {
    const attributes = [{ name: "value", value: value ?? "" }];
    if (value === undefined) this.#service.destroy(id);
    else if (this.get(id) === undefined) this.#service.create(id, attributes, lifetime);
    else this.#service.patch(id, attributes, [], undefined);
  }

  get #isOpen(): boolean {
    return this.node.life === this.life && this.node.serving;
  }

  #whenRead(run: () => void): void {
    this.node.whenRunning(() => {
      this.node.chargeRequest();
      if (this.#isOpen) run();
    });
  }

  #reply(reply: Reply): void {
    const onReply = this.#onReply;
    this.#onReply = undefined;
    onReply?.(this.#isOpen ? reply : "uncertain");
  }
}
