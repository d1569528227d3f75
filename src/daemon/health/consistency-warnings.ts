import type { Replica } from "../../core/replica.ts";
import { progressOf } from "../../core/stream/peer-progress.ts";
import type { WaitHistogram, Waits } from "../../local/waits.ts";
import { limits } from "../limits.ts";
import { Growth } from "./growth.ts";
import { Harm } from "./harm.ts";
import { latencyWarnings } from "./latency-warnings.ts";
import type { Warning } from "./warnings.ts";

type Node = Pick<Replica, "boot" | "counters" | "peers" | "slowPeers">;

/** Warns of lasting consistency problems. A node's crash is too brief to trigger these warnings. */
export class ConsistencyWarnings {
  readonly #unconfirmed = new Growth();
  readonly #remoteReads = new Growth();
  readonly #messages = new Growth();
  readonly #slowRequests = new Harm();
  readonly #waits: readonly WaitHistogram[];
  readonly #failures = new Harm(limits.growthMs);

  constructor(waits?: Waits) {
    this.#waits = waits ? [waits.reads, waits.saves, waits.leases] : [];
  }

  look(node: Node, nowMs: number): Warning[] {
    const { consistency, leases, messages } = node.counters;
    const late = this.#waits.reduce((sum, each) => sum + each.countAbove(limits.harmWaitMs), 0);
    this.#slowRequests.note(late + consistency.remoteReadsFailed, nowMs);
    const warnings = latencyWarnings(node, this.#slowRequests.goesOn(nowMs));
    if (this.#unconfirmed.lasts(consistency.unconfirmed, nowMs)) {
      warnings.push(unconfirmedWrites(node, nowMs));
    }
    if (this.#remoteReads.lasts(consistency.remoteReads, nowMs)) {
      const text =
        `${consistency.remoteReads} commands had to ask peers first, since this node may have ` +
        "missed writes: look for a node that is short of CPU, or loses datagrams";
      warnings.push({ code: "reads_remote", text });
    }
    if (this.#messages.lasts(messages.givenUp, nowMs)) {
      const text =
        `${messages.givenUp} times a peer may have missed a published message: look for a node ` +
        "that is slow or loses datagrams";
      warnings.push({ code: "messages_lost", text });
    }
    const failures = leases.refused + leases.timedOut + leases.uncertain;
    if (this.#failures.lasts(failures, nowMs)) {
      const text =
        `${failures} conditional commands (locks, counters) got no lease or outlasted it: see ` +
        "that all nodes reach the one that stats --all names as coordinator, and that none stalls";
      warnings.push({ code: "leases_failing", text });
    }
    return warnings;
  }
}

function unconfirmedWrites({ counters, peers }: Node, nowMs: number): Warning {
  const about = [...peers.up()].flatMap((peer) => {
    const { state, timedOutMs } = progressOf(peer);
    return state === "left_out" || nowMs < timedOutMs + limits.growthMs ? [peer.name] : [];
  });
  const cause =
    about.length === 0
      ? "all peers had them: see whether this node writes more than it can send (pacing.lagMs)"
      : `${about.join(", ")} had them: check the CPU and the network there`;
  const text = `${counters.consistency.unconfirmed} writes were answered before ${cause}`;
  return { code: "writes_unconfirmed", text, about };
}
