import type { Now } from "../../base/now.ts";
import { type Datagram, type Frame, Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { stampWallMs } from "../../session/stamp.ts";
import { type Peer, perPeer } from "../membership/peer.ts";
import { limits } from "./limits.ts";

/** How far the clock in a peer's datagrams is ahead of this node's time. */
interface Lead {
  /** When the peer came up, or undefined if the next datagram starts a new measurement. */
  upSinceMs: number | undefined;
  usualMs: number;
  highestMs: number;
  /** How much of the lead's growth is backed by enough datagrams to show that the peer was running. */
  runMs: number;
  counter: number;
}

const leadOf = perPeer(
  (): Lead => ({ upSinceMs: undefined, usualMs: 0, highestMs: 0, runMs: 0, counter: 0 }),
);

/**
 * Returns for how long this node's clocks have stood still, judging by a peer that is up, or 0. A
 * paused virtual machine can learn it in no other way: it wakes, and its peers' time has jumped ahead.
 *
 * A peer whose own clock was set forward looks the same, but it has not run for that time. A node
 * that runs sends heartbeats, and numbers its datagrams. So a jump counts only if the number has
 * grown accordingly.
 */
export function vmPauseMs(peer: Peer, { clock, counter }: Datagram, { wallMs }: Now): number {
  const lead = leadOf(peer);
  const leadMs = Math.max(0, stampWallMs(clock) - wallMs);
  const { upSinceMs } = peer;
  if (lead.upSinceMs !== upSinceMs) {
    Object.assign(lead, { upSinceMs, usualMs: leadMs, highestMs: leadMs, runMs: 0, counter });
  }
  const sent = Math.max(0, counter - lead.counter);
  lead.counter += sent;
  const grownMs = Math.max(0, leadMs - lead.highestMs);
  lead.runMs += Math.min(grownMs, sent * limits.runMsPerDatagramMax);
  lead.highestMs += grownMs;
  const jumpMs = leadMs - lead.usualMs;
  const hasSharedTime = lead.usualMs <= protocolLimits.clockDriftMsMax;
  const hasRun = lead.runMs >= jumpMs * limits.runShareMin;
  return hasSharedTime && hasRun && jumpMs >= protocolLimits.pauseMsMin ? jumpMs : 0;
}

/** Whether this is the first heartbeat of a boot that is ready already, and has a later time. */
export function isStrangerAhead({ name }: Peer, { frames }: Datagram, { wallMs }: Now): boolean {
  const leastMs = wallMs + protocolLimits.clockDriftMsMax;
  const isAhead = (frame: Frame) =>
    frame.tag === Tag.heartbeat && frame.phase === "ready" && frame.wallMs > leastMs;
  return name === "" && frames.some(isAhead);
}

/** Takes the peer's next datagram as the new reference, because one of the two times has changed. */
export function forgetLead(peer: Peer): void {
  leadOf(peer).upSinceMs = undefined;
}
