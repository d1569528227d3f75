import type { PeerStats, Stats } from "../../../daemon/stats/stats.ts";
import { presentPeers } from "../../../monitor/present-peers.ts";

/** The keys of one node, named by their fingerprints. */
export interface KeyHolder {
  readonly node: string;
  /** This is `here` or the peer's state. The keys are current only for `here` and `up`. */
  readonly state: string;
  readonly uses: string;
  /** The other keys, which only decrypt. */
  readonly opens: readonly string[];
}

/**
 * Says in one line which step of a key rotation is safe; see config/manual/network-and-keys.md.
 * `older` lists the keys that precede the active key in this node's file. It affects only the
 * proposal: if all nodes hold a key and none uses it, both using and retiring it are safe.
 */
export function nextStep(holders: readonly KeyHolder[], older: readonly string[]): string {
  const known = holders.filter(isKnown);
  const away = holders.filter((holder) => !isKnown(holder));
  const step = conflict(known) ?? stepsIfAllUseOneKey(known, older);
  if (away.length === 0) return step;
  const list = away.map(({ node, state }) => `${node} (${state})`).join(", ");
  return `not known: what ${list} may hold, so give it the file of each step; the others: ${step}`;
}

export function isKnown({ state }: KeyHolder): boolean {
  return state === "here" || state === "up";
}

/** If several keys are in use, a step is under way or was taken too early. */
function conflict(nodes: readonly KeyHolder[]): string | undefined {
  const used = [...new Set(nodes.map(({ uses }) => uses))];
  for (const key of used) {
    const lacking = nodes.filter((node) => !holds(node, key));
    if (lacking.length === 0) continue;
    const users = nodes.filter(({ uses }) => uses === key);
    const fault = `wrong: ${key} is in use on ${namesOf(users)} and not held by ${namesOf(lacking)}`;
    return `${fault}; add it there as open, and reload`;
  }
  if (used.length <= 1) return undefined;
  const groups = used.map((key) => `${namesOf(nodes.filter(({ uses }) => uses === key))} ${key}`);
  return `under way: in use are ${groups.join(", ")}; retire none before all use the same`;
}

function stepsIfAllUseOneKey(nodes: readonly KeyHolder[], older: readonly string[]): string {
  const others = [...new Set(nodes.flatMap(({ opens }) => opens))];
  if (others.length > 0) return others.map((key) => stepFor(key, nodes, older)).join("; ");
  const [used = ""] = nodes.map(({ uses }) => uses);
  return `all use ${used} and hold no other; to change it: sessioncast keygen --add`;
}

/** Proposes the next step for a key that no node encrypts with. */
function stepFor(key: string, nodes: readonly KeyHolder[], older: readonly string[]): string {
  const lacking = nodes.filter((node) => !holds(node, key));
  const holding = nodes.filter((node) => holds(node, key));
  if (older.includes(key)) {
    return `safe: no node uses ${key} any more, so retire it: sessioncast keygen --retire ${key}`;
  }
  if (lacking.length === 0) {
    return (
      `safe: all hold ${key}, so let it seal if it is new: sessioncast keygen --use ${key}; or ` +
      `retire it if it is old: sessioncast keygen --retire ${key}`
    );
  }
  if (lacking.some(({ state }) => state === "here")) {
    return (
      `no node uses ${key}; ${namesOf(holding)} hold it, and not ${namesOf(lacking)}: ` +
      "give it to them if it is new, retire it if it is old"
    );
  }
  return `wait: ${key} is not on ${namesOf(lacking)}; add it there before any node uses it`;
}

function holds({ uses, opens }: KeyHolder, key: string): boolean {
  return uses === key || opens.includes(key);
}

function namesOf(nodes: readonly KeyHolder[]): string {
  return nodes.map(({ node }) => node).join(", ");
}

export interface HeldKeys {
  /** This node comes first, and the others are sorted by name. */
  readonly holders: readonly KeyHolder[];
  /** See `nextStep`. */
  readonly older: readonly string[];
}

/** Returns undefined if this node has no keys. */
export function heldKeys(stats: Stats): HeldKeys | undefined {
  const own = stats.keys;
  if (own?.uses === undefined) return undefined;
  const here = holderOf({ node: stats.node, address: "", ...own }, "here");
  const others = presentPeers(stats)
    .filter(({ state }) => state !== "left")
    .map((peer) => holderOf(peer, peer.state))
    .sort((left, right) => (left.node < right.node ? -1 : 1));
  return { holders: [here, ...others], older: own.older };
}

function holderOf(
  { node, address, uses = "", opens = [] }: Pick<PeerStats, "node" | "address" | "uses" | "opens">,
  state: string,
): KeyHolder {
  return { node: node || address, state, uses, opens };
}
