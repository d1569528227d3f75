import type { Configuration } from "../../configuration/configuration.ts";
import type { EvictedKeys } from "../../local/redis/key-facts.ts";
import type { Waits } from "../../local/waits.ts";
import { parseAddress } from "../../net/address.ts";
import type { Driver } from "../../net/driver.ts";
import { limits } from "../../net/limits.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { interfacesOrNone } from "../host-interfaces.ts";
import type { BackingLink } from "../storage/backing-link.ts";
import { uplinkWarnings } from "../uplink.ts";
import { BackingWarnings } from "./backing-warnings.ts";
import { BufferOverflows } from "./buffer-overflows.ts";
import { clockWarnings } from "./clock-warnings.ts";
import { ConsistencyWarnings } from "./consistency-warnings.ts";
import { CpuWarnings, sizeWarnings } from "./cpu-warnings.ts";
import { discoveryWarnings } from "./discovery-warnings.ts";
import { Growth } from "./growth.ts";
import { HoldUpWarnings } from "./large-sessions.ts";
import { MissingNodes } from "./missing-nodes.ts";
import { membershipWarnings } from "./peer-liveness.ts";
import { narrowWarnings, pathWarnings, unheardWarnings } from "./peer-reachability.ts";
import { peerWarnings } from "./peer-warnings.ts";
import { Restarts } from "./restarts.ts";
import { EvictionHarm, fullnessWarnings, tombstoneWarnings } from "./store-warnings.ts";
import { Strangers } from "./strangers.ts";
import type { Condition, Warning } from "./warnings.ts";

interface Examined {
  readonly node: string;
  readonly driver: Driver;
  readonly link: BackingLink | undefined;
  readonly evictedKeys: EvictedKeys;
}

/** Returns the health check of a running node's replica, peers, network and backing store. */
export function nodeCondition(
  { node, driver, link, evictedKeys }: Examined,
  { gossip, sessions, backing }: Configuration,
  waits: Waits | undefined,
): Condition {
  const { replica } = driver;
  const overflows = new BufferOverflows();
  const evictions = new EvictionHarm();
  const ofBacking = new BackingWarnings();
  const missing = new MissingNodes();
  const consistency = new ConsistencyWarnings(waits);
  const holdUps = new HoldUpWarnings();
  const restarts = new Restarts();
  const strangers = new Strangers();
  const sendErrors = new Growth();
  const cpu = new CpuWarnings();
  let pauses = 0;
  return (nowMs) => {
    const now = driver.now();
    const peers = [...replica.peers.all()];
    const members = peers.filter((peer) => !replica.discovery.isRetired(peer));
    const hasPeers = peers.some(({ wasUp }) => wasUp);
    const address = driver.transport?.address ?? "";
    const ports = [gossip.port, parseAddress(address).port];
    const all = [
      ...sizeWarnings(replica),
      ...uplinkWarnings(gossip, driver).map((each) => overflows.judge(each, ports, nowMs)),
      ...floodWarnings(driver, nowMs),
      ...clockWarnings(replica, now),
      ...joinWarnings(driver),
      ...discoveryWarnings(replica, gossip.nodesMin, nowMs),
      ...evictions.look(replica, evictedKeys.patterns, nowMs),
      ...tombstoneWarnings(replica, now.wallMs),
      ...(link === undefined ? fullnessWarnings(replica, sessions) : []),
      ...ofBacking.look(replica, link, backing.url, nowMs),
      ...membershipWarnings(replica, node),
      ...pathWarnings(peers),
      ...narrowWarnings(peers),
      ...(replica.mode === "multicast" ? unheardWarnings(peers, nowMs) : []),
      ...peerWarnings(peers, now),
      ...missing.look({ gossip, peers: members, address, interfaces: interfacesOrNone }, nowMs),
      ...consistency.look(replica, nowMs),
      ...holdUps.look(replica, now),
      ...restarts.look(peers, nowMs),
      ...strangers.look(driver, hasPeers, nowMs),
      ...sendWarnings(driver, sendErrors, nowMs),
    ];
    // A node that is starved for many seconds in a row notices only one long pause.
    const hasPaused = replica.counters.membership.ownPauses > pauses;
    pauses = replica.counters.membership.ownPauses;
    return cpu.look(hasPaused || replica.health.isLate(nowMs), all, nowMs);
  };
}

function joinWarnings({ replica: { join } }: Driver): Warning[] {
  if (join.stalledOn.length === 0) return [];
  const sessions = Math.max(...join.stalledOn.map(({ count, stubs }) => count + stubs));
  const names = join.stalledOn.map(({ name, source }) => `${name} (${source})`);
  const text =
    `not ready: ${names.join(", ")} have up to ${sessions} sessions that do not arrive here, so ` +
    "this node cannot tell whether a session exists: let UDP pass in both directions";
  return [{ code: "join_stalled", text, about: names }];
}

function sendWarnings({ transport }: Driver, errors: Growth, nowMs: number): Warning[] {
  const { sendErrors = 0, lastSendError = "" } = transport?.counters ?? {};
  if (!errors.lasts(sendErrors, nowMs)) return [];
  const text =
    `the system refuses to send datagrams (${lastSendError}): look at this host's addresses, ` +
    "routes and firewall";
  return [{ code: "send_errors", text }];
}

export function floodWarnings({ shield }: Pick<Driver, "shield">, nowMs: number): Warning[] {
  // The flood shield retries for as long as the flood lasts.
  if (nowMs < shield.refusedMs + 2 * limits.floodRetryMs) {
    const text =
      "the group is flooded, and the system cannot filter for its members: allow longer source " +
      `lists (sysctl -w net.ipv4.igmp_max_msf=${protocolLimits.peersMax}), and find who else sends there`;
    return [{ code: "group_limit_low", text }];
  }
  if (!shield.isFlooded) return [];
  const text =
    "the group is flooded: only members are heard by multicast; find who else sends to this " +
    "group, or give the cluster its own";
  return [{ code: "group_flooded", text }];
}
