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
import { discoveryWarnings, missedWarnings } from "./discovery-warnings.ts";
import { Growth } from "./growth.ts";
import { HoldUpWarnings } from "./large-sessions.ts";
import { MissingNodes } from "./missing-nodes.ts";
import { membershipWarnings } from "./peer-liveness.ts";
import { narrowWarnings, pathWarnings, unheardWarnings } from "./peer-reachability.ts";
import { peerWarnings } from "./peer-warnings.ts";
import { Restarts } from "./restarts.ts";
import { EvictionHarm, fullnessWarnings, tombstoneWarnings } from "./store-warnings.ts";
import { Strangers } from "./strangers.ts";
import type { Condition, Warning, Warnings } from "./warnings.ts";

/** Registers the health checks of a running node. `node` is its name. */
export function watchConditions(
  warnings: Warnings,
  driver: Driver,
  node: string,
  { gossip, sessions, backing }: Configuration,
  { link, evictedKeys }: { link: BackingLink | undefined; evictedKeys: EvictedKeys },
  waits: Waits | undefined,
): void {
  const { replica } = driver;
  const conditions: Condition[] = [() => sizeWarnings(replica)];
  const overflows = new BufferOverflows();
  conditions.push((nowMs) => {
    const ports = [gossip.port, parseAddress(driver.transport?.address ?? "").port];
    return uplinkWarnings(gossip, driver).map((each) => overflows.judge(each, ports, nowMs));
  });
  conditions.push((nowMs) => floodWarnings(driver, nowMs));
  conditions.push(() => clockWarnings(replica, driver.now()));
  conditions.push(() => joinWarnings(driver));
  conditions.push((nowMs) => discoveryWarnings(replica, gossip.nodesMin, nowMs));
  conditions.push(() => missedWarnings(replica, gossip.nodesExpected));
  const evictions = new EvictionHarm();
  conditions.push((nowMs) => evictions.look(replica, evictedKeys.patterns, nowMs));
  conditions.push(() => tombstoneWarnings(replica, driver.now().wallMs));
  if (link === undefined) conditions.push(() => fullnessWarnings(replica, sessions));
  const ofBacking = new BackingWarnings();
  conditions.push((nowMs) => ofBacking.look(replica, link, backing.url, nowMs));
  conditions.push(() => membershipWarnings(replica, node));
  conditions.push(() => pathWarnings(replica.peers.all()));
  conditions.push(() => narrowWarnings(replica.peers.all()));
  if (replica.mode === "multicast") {
    conditions.push((nowMs) => unheardWarnings(replica.peers.all(), nowMs));
  }
  conditions.push(() => peerWarnings(replica.peers.all(), driver.now()));
  const missing = new MissingNodes();
  conditions.push((nowMs) => {
    const address = driver.transport?.address ?? "";
    const peers = [...replica.peers.all()].filter((peer) => !replica.discovery.isRetired(peer));
    const there = { gossip, peers, address, interfaces: interfacesOrNone };
    return missing.look(there, nowMs);
  });
  const consistency = new ConsistencyWarnings(waits);
  conditions.push((nowMs) => consistency.look(replica, nowMs));
  const holdUps = new HoldUpWarnings();
  conditions.push(() => holdUps.look(replica, driver.now()));
  const restarts = new Restarts();
  conditions.push((nowMs) => restarts.look(replica.peers.all(), nowMs));
  const strangers = new Strangers();
  conditions.push((nowMs) => strangers.look(driver, hasPeers(driver), nowMs));
  const sendErrors = new Growth();
  conditions.push((nowMs) => sendWarnings(driver, sendErrors, nowMs));
  const cpu = new CpuWarnings();
  let pauses = 0;
  warnings.watch((nowMs) => {
    const all = conditions.flatMap((condition) => condition(nowMs));
    // A node that is starved for many seconds in a row notices only one long pause.
    const hasPaused = replica.counters.membership.ownPauses > pauses;
    pauses = replica.counters.membership.ownPauses;
    return cpu.look(hasPaused || replica.health.isLate(nowMs), all, nowMs);
  });
}

/** Whether any known peer is up, or was up and may come back. */
function hasPeers({ replica }: Driver): boolean {
  return replica.peers.all().some(({ wasUp }) => wasUp);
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
