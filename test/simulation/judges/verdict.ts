import { isDead, type Stub } from "../../../src/core/store/digest/stubs.ts";
import { fingerprintOf, hashId, xorInto } from "../../../src/session/fingerprint.ts";
import { stampsPerMs } from "../../../src/session/stamp.ts";
import { isMinorEnd } from "../../../src/session/tombstone.ts";
import { clusterIdentity } from "../../../src/wire/keyring.ts";
import { limits } from "../../support/limits.ts";
import type { SimulationOptions } from "../options.ts";
import { reusedPrefix } from "../world/key-kinds.ts";
import type { Network } from "../world/network.ts";
import type { Life, SimNode } from "../world/sim-node.ts";
import type { Issued } from "./issued.ts";
import { isOver, ModelSession } from "./model.ts";
import type { StreamWatch } from "./stream-watch.ts";
import { hold, Violation } from "./violation.ts";

/** What is demanded of a cluster in which nothing goes wrong any more. */
export interface Demands {
  readonly options: SimulationOptions;
  readonly nodes: readonly SimNode[];
  readonly nowMs: number;
  readonly issued: Issued;
}

/** Bytes a second that an idle node may send; see the figures of the product. */
export const idleBytesPerSecondMax = 300;
/** And to each peer that its multicast does not reach, or that it asks for copies itself. */
const idleBytesPerSecondAndWay = 195;
/** And there for the seals of two heartbeats a second, and the names of the keys in them. */
const idleSealBytesPerSecondAndWay = 40;
/** And to each configured peer that is away: a sealed heartbeat a second, as the manual says. */
const idleBytesPerSecondAndSeedAway = 120;
/** And to each address that a member has left: the same heartbeat every 20 s, as PROTOCOL.md says. */
const idleBytesPerSecondAndAddressLeft = idleBytesPerSecondAndSeedAway / 20;

/** And to each peer behind a narrow path: once a minute it is seen whether that has widened. */
const idleBytesPerSecondAndNarrow = 350;

/** Each node asks a random peer for its members twice a minute, so a few may meet in one window. */
const idleListsMax = 6;
const listBytesPerMember = 25;

/** Each number that was lost or late is asked for this often, and each ask may be answered. */
const repairsPerLossMax = limits.nakTriesMax;
const repairsFree = 100;

export function correctNodes(nodes: readonly SimNode[]): (SimNode & { readonly life: Life })[] {
  return nodes.filter(
    (node): node is SimNode & { readonly life: Life } =>
      node.life !== undefined && node.serving && node.correct,
  );
}

export function hasConverged(nodes: readonly SimNode[]): boolean {
  let first: { high: number; low: number } | undefined;
  for (const { life } of correctNodes(nodes)) {
    if (life.replica.phase !== "ready" || life.replica.pending) return false;
    const { root } = life.replica.store.trie;
    first ??= root;
    if (root.high !== first.high || root.low !== first.low) return false;
  }
  return true;
}

/**
 * Whether the nodes differ only in the oldest deletions that they remember: the oldest second of each
 * kind of tombstones, and the oldest slot of their stubs. EVICTION.md allows that past the limits on both.
 */
export function differInOldestTombstones(nodes: readonly SimNode[]): boolean {
  const all = correctNodes(nodes);
  const isAtLimit = all.some(
    ({
      life: {
        replica: { store },
      },
      capacity,
    }) => {
      // The new life of an id takes its tombstone away.
      const reused = [...store.live.ids(reusedPrefix, "", undefined)];
      return store.tombstoneCount + reused.length >= capacity.tombstones;
    },
  );
  const isPastBoth = isAtLimit && all.some(({ life }) => life.replica.store.stubs.hasDroppedDead);
  if (!isPastBoth || all.some(({ life }) => life.replica.phase !== "ready")) return false;
  const held = all.map(({ life: { replica } }) => {
    const { trie, records, stubs } = replica.store;
    const rows = Array.from({ length: stubs.rows }, (_, row) => stubs.at(row) ?? []).flat();
    const tombstones = [...records.tombstones.all()];
    return { root: { ...trie.root }, tombstones, deadStubs: rows.filter(isDead) };
  });
  const tombstones = held.flatMap((each) => each.tombstones);
  const deadStubs = held.flatMap((each) => each.deadStubs);
  const oldestOf = (kind: typeof tombstones) => {
    const untilTime = Math.min(...kind.map(({ life }) => life.stamp.time)) + 1_000 * stampsPerMs;
    return kind.filter(({ life }) => life.stamp.time <= untilTime);
  };
  const kinds = Map.groupBy(tombstones, ({ life }) => isMinorEnd(life));
  const firstSlot = Math.min(...deadStubs.map(({ endSlot }) => endSlot));
  const keyOf = ({ idHash }: Pick<Stub, "idHash">) => `${idHash.high} ${idHash.low}`;
  const oldest = new Set([
    ...[...kinds.values()].flatMap(oldestOf).map(keyOf),
    ...deadStubs.filter(({ endSlot }) => endSlot === firstSlot).map(keyOf),
  ]);
  const digests = held.map(({ root, ...ends }) => {
    for (const end of [...ends.tombstones, ...ends.deadStubs]) {
      if (oldest.has(keyOf(end))) xorInto(root, end.fingerprint);
    }
    return `${root.high} ${root.low}`;
  });
  return new Set(digests).size === 1;
}

export function whyNotConverged(nodes: readonly SimNode[]): string {
  return correctNodes(nodes)
    .map(({ index, life }) => {
      const { high } = life.replica.store.trie.root;
      const root = (high >>> 0).toString(16);
      const { phase, pending, store } = life.replica;
      const waits = pending ? " sending" : "";
      const { recordCount, stubs } = store;
      return `node ${index} ${phase}${waits} ${root} (${recordCount} and ${stubs.size})`;
    })
    .join(", ");
}

/** What nodes held of each session; the join of it is what may not be lost. */
export type Survivors = ReadonlyMap<string, readonly ModelSession[]>;

/**
 * All that nodes with room for it held at the end of chaos: none of it may be lost from then on.
 * Who goes over to another time after that holds the same with other stamps, and is noted again.
 */
export class Heritage {
  readonly #held = new Map<SimNode, readonly (readonly [string, ModelSession])[]>();

  constructor(nodes: readonly SimNode[]) {
    for (const node of correctNodes(nodes)) if (!node.tiny) this.#note(node);
  }

  timeMoved(node: SimNode): void {
    if (this.#held.has(node)) this.#note(node);
  }

  /** It was told to stop before that, and has said that nobody takes over what it holds. */
  leftBehind(node: SimNode): void {
    this.#held.delete(node);
  }

  get survivors(): Survivors {
    const held = new Map<string, ModelSession[]>();
    for (const [id, model] of [...this.#held.values()].flat()) {
      held.set(id, [...(held.get(id) ?? []), model]);
    }
    return held;
  }

  #note(node: SimNode): void {
    const all = [...(node.life?.stores?.all() ?? [])];
    this.#held.set(
      node,
      all.map(([id, model]) => [id, model.clone()] as const),
    );
  }
}

/**
 * Of the states of a session those that have not ended: what one node held of it may have been
 * forgotten there before another's, which ends later, came.
 */
function whatHasNotEnded(states: readonly ModelSession[], wallMs: number, retentionMs: number) {
  return joinOf(states.filter((state) => !isOver(state.forgetAtMs(retentionMs), wallMs, -2)));
}

function joinOf(states: readonly ModelSession[]): ModelSession {
  const join = new ModelSession();
  for (const { cells } of states) join.joinCells(cells);
  return join;
}

/** Every correct node holds the same, and at least what survivors held when all was healed. */
export function checkContents(demands: Demands, expected: Survivors): void {
  const nodes = correctNodes(demands.nodes);
  for (const node of nodes) {
    const { retentionMs } = node;
    node.life.stores?.checkAll();
    if (node.life.stores !== undefined) checkDigest(node);
    for (const [id, states] of expected) {
      const { wallMs } = node.now;
      const model = whatHasNotEnded(states, wallMs, retentionMs);
      if (model.cells.size === 0) continue;
      const known = node.life.stores?.known(id);
      const late = known !== undefined && isOver(known.forgetAtMs(retentionMs), wallMs, 2);
      hold(!late, "forgotten-at-its-end", () => `${node.label} keeps ${id}`);
      // Ended, maybe by a write that its node has forgotten with the session, or nearly ended.
      const whole = demands.issued.joinedWith(id, model);
      if (
        [model, joinOf(states), whole].some((state) =>
          isOver(state.forgetAtMs(retentionMs), wallMs, -2),
        )
      ) {
        continue;
      }
      if (known === undefined && mayLack(node, id, whole)) continue;
      const missing = known === undefined ? "all" : model.missingFrom(known);
      // Or by one whose later writes were lost with the only node that had them.
      const successors = missing === undefined ? [] : demands.issued.successors(id, model);
      if ([...successors].some((state) => isOver(state.forgetAtMs(retentionMs), wallMs, -2))) {
        continue;
      }
      if (missing !== undefined && demands.issued.hasEnded(id, model)) continue;
      const fact = () => `${node.label} lacks ${missing} of ${id}`;
      hold(missing === undefined, "nothing-accepted-is-lost", fact);
    }
  }
  const [first, ...others] = nodes;
  for (const other of others) if (first !== undefined) checkSame(first, other);
}

/** Also once nobody remembers any more that it was. */
export function checkDestroyed(demands: Demands, expected: Survivors): void {
  for (const node of correctNodes(demands.nodes)) {
    for (const [id, states] of expected) {
      const join = joinOf(states);
      const known = node.life.stores?.known(id);
      if (!join.dead || known === undefined || known.dead) continue;
      const isLater = join.missingFrom(known) === undefined;
      const fact = () => `${node.label} has ${id} again, which was destroyed`;
      hold(isLater, "destroyed-stays-destroyed", fact);
    }
  }
}

type Running = SimNode & { readonly life: Life };

/**
 * Whether a node without room knows of it at least, or another has joined from such a node. A full
 * node keeps no stub of a tombstone past the retention. Once one has told its peers so, no digest
 * has such tombstones, and nothing repairs them.
 */
function mayLack(node: Running, id: string, model: ModelSession): boolean {
  const { stubs, records, trie } = node.life.replica.store;
  const isAged = model.dead && isOver(model.endMs(node.retentionMs), node.now.wallMs);
  if (isAged && node.tiny && trie.omitsAged) return true;
  const stub = stubs.find(records.hashOf(id));
  return stub !== undefined && (node.tiny || isDead(stub));
}

function checkSame(first: Running, other: Running): void {
  const left = new Map(first.life.stores?.all() ?? []);
  const right = new Map(other.life.stores?.all() ?? []);
  for (const id of new Set([...left.keys(), ...right.keys()])) {
    const one = left.get(id);
    const two = right.get(id);
    if (two && !one && mayLack(first, id, two)) continue;
    if (one && !two && mayLack(other, id, one)) continue;
    const why = one && two ? (one.missingFrom(two) ?? two.missingFrom(one)) : "all";
    const fact = () => `${first.label} and ${other.label} differ in ${why} of ${id}`;
    hold(why === undefined, "equal-digests-equal-contents", fact);
  }
}

const nothing = { high: 0, low: 0 };

/** The digest, from scratch. */
function checkDigest({ label, life }: Running): void {
  const { hashKey } = clusterIdentity("simulated");
  const sum = { high: 0, low: 0 };
  const { trie, stubs } = life.replica.store;
  for (const record of life.stores?.records() ?? []) {
    if (trie.omitsAged && record.place === "aged") continue;
    xorInto(sum, fingerprintOf(record, hashId(hashKey, record.id)));
  }
  for (let row = 0; row < stubs.rows; row++) xorInto(sum, stubs.at(row)?.fingerprint ?? nothing);
  const { root } = trie;
  const equal = sum.high === root.high && sum.low === root.low;
  hold(equal, "digest-is-the-sum", () => `${label} tells another digest than it holds`);
}

/** Everybody sees everybody who is there, and nobody who is not. */
export function checkMembership(demands: Demands): void {
  const visible = demands.nodes.filter((node) => node.serving && !node.foreign);
  for (const node of correctNodes(demands.nodes)) {
    const expected = visible
      .filter((other) => other !== node)
      .map(({ life }) => life?.boot)
      .sort();
    const seen = [...node.life.replica.peers.all()]
      .filter(({ state }) => state === "up")
      .map(({ boot }) => boot)
      .sort();
    const fact = () => `${node.label} sees ${seen.join()} instead of ${expected.join()}`;
    hold(seen.join() === expected.join(), "members-are-known", fact);
  }
}

/** Nothing waits for what will not come. */
export function checkRest(demands: Demands): void {
  for (const { label, life } of correctNodes(demands.nodes)) {
    const { missingSequences = 0, reassemblyBytes = 0 } = life.replica.buffers;
    const fact = () => `${label} waits for ${missingSequences} numbers, ${reassemblyBytes} bytes`;
    hold(missingSequences === 0 && reassemblyBytes === 0, "gaps-are-closed", fact);
  }
}

const idle = "idle-is-quiet";

/** How many links of a node need datagrams of their own. */
export function waysOf({ life: { replica } }: Running): number {
  let ways = 0;
  for (const peer of replica.peers.all()) {
    const { fault, copiesUntilMs } = peer.reachability;
    if (replica.mode === "unicast" || copiesUntilMs > 0) ways += 1;
    if (fault !== undefined) ways += 1;
  }
  return ways;
}

/** How many peers are behind a path that seems to be narrow, and is probed now and then. */
export function narrowOf({ life: { replica } }: Running): number {
  return [...replica.peers.all()].filter(({ path }) => path.isNarrow).length;
}

/** How many peers a node asks for a sign of life. */
export function suspectsOf({ life: { replica } }: Running): number {
  return [...replica.peers.all()].filter(({ suspicion }) => suspicion.suspected).length;
}

/**
 * The times at which evicted records with a keep mark expire. Each of those causes rounds, like a
 * write to an evicted record; see EVICTION.md.
 */
export function markedStubExpiries({ nodes, nowMs }: Demands): number[] {
  const all = correctNodes(nodes);
  const records = all.flatMap(({ life }) => [...life.replica.store.records.all()]);
  const marked = records.filter(({ keepMs }) => keepMs > 0);
  return all.flatMap(({ life, now }) =>
    marked
      .flatMap(({ idHash }) => life.replica.store.stubs.find(idHash) ?? [])
      .filter((stub) => !isDead(stub) && stub.endSlot > 0)
      .map(({ endSlot }) => nowMs + endSlot * limits.expirySlotMs - now.wallMs),
  );
}

/** What a node had done at some moment. */
export interface Standing {
  readonly bytes: number;
  readonly rounds: number;
  readonly refills: number;
  readonly proofs: number;
  readonly lists: number;
  readonly suspects: number;
  /** For numbers or fragments: what repair gives up is looked for by a round. */
  readonly waits: boolean;
  readonly ways: number;
  readonly narrow: number;
  /** Large probes, each of which is more than an idle node sends in a second. */
  readonly wideProbes: number;
  readonly probes: number;
  readonly echoes: number;
  /** The chunks of transfers, in a run with large sessions. */
  readonly largeChunks: number;
  readonly joins: boolean;
}

/** A peer asks every 15 s about a lost member that it has never met, as PROTOCOL.md says. */
function watchersOf({ replica }: Life, nodes: readonly SimNode[]): number {
  if (replica.discovery.list().every(({ isReachable }) => isReachable)) return 0;
  return nodes.filter(({ life }) => life?.replica.discovery.hasLostStrangers).length;
}

export function checkIdleTraffic(
  demands: Demands,
  before: ReadonlyMap<SimNode, Standing>,
  forMs: number,
): void {
  const forSeals = demands.options.seal === null ? 0 : idleSealBytesPerSecondAndWay;
  const perWay = idleBytesPerSecondAndWay + forSeals;
  const away = demands.nodes.filter(({ serving, foreign }) => !serving || foreign).length;
  const forSeeds = demands.options.paths.seeds ? away * idleBytesPerSecondAndSeedAway : 0;
  for (const node of correctNodes(demands.nodes)) {
    const then = before.get(node);
    if (then === undefined) continue;
    const bytes = ((node.bytesSent - then.bytes) * 1_000) / forMs;
    const fact = () => `${node.label} sends ${Math.round(bytes)} bytes a second`;
    // One that was needed at the start may have been given up since.
    const ways = Math.max(then.ways, waysOf(node));
    const narrow = Math.max(then.narrow, narrowOf(node));
    const forNarrow = narrow * idleBytesPerSecondAndNarrow;
    const lists = node.life.replica.counters.membership.listsSent - then.lists;
    const listsMax = idleListsMax + watchersOf(node.life, demands.nodes);
    hold(lists <= listsMax, idle, () => `${node.label} sent ${lists} lists of members`);
    // The node's own list must not raise its allowance beyond the boots that have existed.
    const boots = demands.nodes.reduce((sum, { starts }) => sum + starts, 0);
    const own = Math.min(boots, node.life.replica.discovery.list().length);
    const listed = Math.max(demands.nodes.length, own);
    const forLists = (lists * listed * listBytesPerMember * 1_000) / forMs;
    const left = node.life.replica.roster.members().filter(({ goneMs }) => goneMs !== undefined);
    const forAway = forSeeds + left.length * idleBytesPerSecondAndAddressLeft;
    const allowed = idleBytesPerSecondMax + ways * perWay + forAway + forNarrow + forLists;
    hold(bytes <= allowed, idle, fact);
    const rounds = node.life.replica.counters.reconcile.rounds - then.rounds;
    hold(rounds === 0, idle, () => `${node.label} began ${rounds} rounds`);
  }
}

export function checkRepairTraffic(network: Network, streams: readonly StreamWatch[]): void {
  const repairs = streams.reduce((sum, stream) => sum + stream.repairs, 0);
  const missed = network.lostNumbered + network.lateNumbered;
  if (repairs <= repairsPerLossMax * missed + repairsFree) return;
  throw new Violation("repair-follows-loss", `${repairs} repairs for ${missed} lost or late`);
}
