import type { Blockers, Doubts } from "../../core/membership/evidence.ts";
import { limits } from "../../core/membership/limits.ts";
import type { Replica } from "../../core/replica.ts";
import type { Member } from "../../protocol/frames.ts";
import { tagOf } from "../../session/stamp.ts";
import type { Warning } from "./warnings.ts";

/** Warns of nodes that should be reachable but are not, and of the resulting missing data. */
export function discoveryWarnings(replica: Replica, nodesMin: number, nowMs: number): Warning[] {
  return [
    ...searchWarnings(replica, nowMs),
    ...shortfallWarnings(replica),
    ...unreachableWarnings(replica),
    ...formerWarnings(replica),
    ...minimumWarnings(replica, nodesMin, nowMs),
    ...silenceWarnings(replica, nowMs),
  ];
}

/** Says what a node that is not ready waits for, or returns undefined if it waits for no member. */
export function describeSearch({ evidence, join, reads }: Replica): string | undefined {
  if (!reads.hasMinimum) return "fewer nodes than gossip.nodesMin are in reach";
  if (join.phase !== "joining") return undefined;
  const doubts = evidence.doubts();
  if (doubts !== undefined) return describeDoubts(doubts);
  const peers = evidence.searchingPeers();
  return peers.length === 0 ? undefined : `${peers.join(", ")} may know of further members`;
}

function describeDoubts({ names, addresses, survivors }: Doubts): string {
  const clauses = [
    names.length > 0 && `${names.join(", ")} cannot be resolved`,
    addresses.length > 0 && `nobody answers at ${someOf(addresses)}`,
    survivors.length > 0 && `${survivors.join(", ")} still ran when this node stopped`,
  ];
  return clauses.filter(Boolean).join("; ");
}

const remedy = "start the other nodes, or check gossip.peers, DNS, and that firewalls pass UDP";

function searchWarnings(replica: Replica, nowMs: number): Warning[] {
  const { evidence, join } = replica;
  if (join.phase === "joining") {
    const search = join.isStalled(nowMs) && evidence.hasMinimum && describeSearch(replica);
    if (!search) return [];
    const blockers = evidence.blockers();
    if (blockers !== undefined) return [blockedWarning(blockers)];
    const text =
      `not ready until gossip.discoveryMs is over, as other nodes may have sessions (${search}): ` +
      remedy;
    return [{ code: "join_stalled", text }];
  }
  const doubts = evidence.doubts();
  if (doubts === undefined) return [];
  const text =
    "this node serves without the logins and logouts that other nodes may have " +
    `(${describeDoubts(doubts)}): ${remedy}`;
  return [{ code: "discovery_timeout", text }];
}

/** Each kind of blocker has causes of its own. A new blocker is logged, as it may be the lasting one. */
function blockedWarning({ names, readyAddresses }: Blockers): Warning {
  const clauses = [
    names.length > 0 &&
      `${names.join(", ")} cannot be resolved: check that its Service has not been deleted and ` +
        "selects this pod, that firewalls and NetworkPolicies pass DNS, and that no service " +
        "mesh keeps DNS from init containers",
    readyAddresses.length > 0 &&
      `nobody answers at ${readyAddresses.join(", ")}, which gossip.readyPeers lists as ready: ` +
        "check that no pod without a sidecar has the label that the Service selects, that " +
        "firewalls and NetworkPolicies pass UDP, and that this node's key (the Secret) and cluster " +
        "name are those of the running nodes",
  ];
  const text = `not ready, and waits without a time limit, because ${clauses.filter(Boolean).join("; and ")}`;
  return { code: "join_stalled", text, about: ["gossip.readyPeers", ...names, ...readyAddresses] };
}

function shortfallWarnings({ join: { shortfall } }: Replica): Warning[] {
  if (shortfall === undefined) return [];
  const { donor, missing, expected } = shortfall;
  const text =
    `about ${missing} of ${expected} sessions and logouts are missing, as ${donor.name} went ` +
    "away while this node fetched them: bring it back, and let new nodes get ready before old " +
    "ones are killed";
  return [{ code: "join_incomplete", text }];
}

function unreachableWarnings({ discovery, membership, peers, histories }: Replica): Warning[] {
  const former = membership.former.unreachable();
  const members = discovery.unreachable().filter((member) => !former.includes(member));
  if (members.length === 0) return [];
  // A node that runs on a member's disk is no proof of that member's end, but too likely for an alarm.
  const runs = [histories, ...peers.up()].flatMap(({ formerRuns }) => formerRuns ?? []);
  const isRemark = members.every(({ boot }) => runs.some(({ tag }) => tag === tagOf(boot)));
  const cause = isRemark
    ? "its disk is in use at another address, as after a crash and a move. That could be a clone, so " +
      "logouts count as incomplete for up to an hour"
    : "either dead or serving other logins and logouts behind a partition: check the hosts and the network";
  const text = `${describeMembers(members)}: unreachable, ${cause}`;
  return [{ code: "members_unreachable", text, about: members.map(({ name }) => name), isRemark }];
}

/** Warns of the members that this node misses from its last run, unless `searchWarnings` names them. */
function formerWarnings({ membership, evidence }: Replica): Warning[] {
  const { survivors = [], addresses = [] } = evidence.doubts() ?? {};
  const members = membership.former
    .unreachable()
    .filter(({ name, address }) => !survivors.includes(name) && !addresses.includes(address));
  if (members.length === 0) return [];
  const text =
    `${describeMembers(members)}: was running or unreachable when this node stopped, and has not ` +
    "answered since, so this node may lack logins and logouts from there: start it, or check that " +
    "firewalls pass UDP; if it is gone for good, set gossip.nodesExpected to the number of nodes that are left";
  return [{ code: "members_unreachable", text, about: members.map(({ name }) => name) }];
}

/** A disk of release 0.11.0 has no addresses. */
function describeMembers(members: readonly Member[]): string {
  return members.map(({ name, address }) => (address ? `${name} (${address})` : name)).join(", ");
}

function minimumWarnings(replica: Replica, nodesMin: number, nowMs: number): Warning[] {
  const { evidence, discovery, join, reads } = replica;
  // Every node is alone for the first moments after its start.
  if (reads.hasMinimum || (join.phase === "joining" && !join.isStalled(nowMs))) return [];
  const silence = evidence.hasMinimum ? ", but too few answer" : "";
  const text =
    `not ready, and apps get errors: ${discovery.reachableNodeCount} of at least ${nodesMin} nodes are ` +
    `in reach${silence}: start the others, check the network, or lower gossip.nodesMin`;
  return [{ code: "nodes_too_few", text }];
}

/** `gossip.peers` may name a whole subnet. */
function someOf(addresses: readonly string[]): string {
  const shown = addresses.slice(0, limits.addressesShownMax).join(", ");
  const more = addresses.length - limits.addressesShownMax;
  return more > 0 ? `${shown} and ${more} more` : shown;
}

function silenceWarnings({ discovery, evidence }: Replica, nowMs: number): Warning[] {
  if (evidence.doubts() !== undefined) return [];
  const named = new Set(discovery.unreachable().map(({ address }) => address));
  const silent = discovery.unanswered(nowMs - limits.nodeMissingMs);
  const about = silent.filter((address) => !named.has(address));
  if (about.length === 0) return [];
  const text = `gossip.peers leads to ${someOf(about)}, where no node answers: ${remedy}`;
  return [{ code: "peers_silent", text, about }];
}
