import { latencyOf } from "../../../src/core/latency/peer-latency.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { stampWallMs } from "../../../src/session/stamp.ts";
import type { Life, SimNode } from "../world/sim-node.ts";
import { lifeKey } from "./model.ts";
import type { PeerWaits } from "./peer-waits.ts";
import { hold } from "./violation.ts";

/**
 * For so long a new session may be on its way if its write has waited for nobody, or was made out of
 * reach: repair, and copies where multicast is lost.
 */
const underWayMs = 8_000;
/** Who was heard so long ago counts as heard. */
const heardMs = 2 * limits.heartbeatMs;

interface TruthShell {
  readonly nodes: readonly SimNode[];
  readonly waits: PeerWaits;
}

/**
 * A node that is ready does not say that there is no session while another has it, whom it hears.
 * To be asked when a client finds nothing and did not have to wait for peers.
 */
export function checkDenied({ nodes, waits }: TruthShell, node: SimNode, id: string): void {
  waits.checkAnswered(node, id);
  const { life } = node;
  if (life?.replica.phase !== "ready" || node.foreign || life.replica.reads.check(id) !== undefined)
    return;
  // It has ended here, as far as this node knows.
  if (life.replica.store.has(id)) return;
  for (const other of nodes) {
    if (other === node || other.life === undefined || other.foreign) continue;
    if (!isHeard(life, other.life, node.now.monotonicMs)) continue;
    const { wallMs } = other.now;
    const { must } = other.life.stores?.visibility(id, wallMs + 2 * limits.expirySlotMs) ?? {};
    const created = other.life.stores?.known(id)?.cells.get(lifeKey);
    if (must !== true || created === undefined) continue;
    if (stampWallMs(created.time) > wallMs - underWayMs) continue;
    const fact = () => `${node.label} denies ${id}, which ${other.label} has had for long`;
    hold(false, "ready-means-it", fact);
  }
}

function isHeard({ replica }: Life, other: Life, nowMs: number): boolean {
  const peer = replica.peers.get(other.boot);
  // The manual says that a slow node is asked for unknown ids only once it is known to hold more.
  return peer?.state === "up" && !latencyOf(peer).isImpaired && nowMs < peer.heartbeatMs + heardMs;
}
