/**
 * Says which parts a node has, and which part uses which. `replica.ts` runs them, and adds those
 * that no other part calls: `Dispatch`, `Sweep` and `Announcer`.
 *
 * The parts are made in six groups, in the order of the core's folders. A group gets all earlier
 * parts, and returns them with its own. It reaches a later group only through `Later`. Where two
 * parts of one group call each other, a comment names the one that is made second.
 */

import type { Now } from "../base/now.ts";
import type { Prng } from "../base/prng.ts";
import type { DeltaCodec } from "../protocol/delta-codec.ts";
import type { BootId, Heartbeat, Phase } from "../protocol/frames.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import { HybridClock } from "../session/hybrid-clock.ts";
import { tagOf } from "../session/stamp.ts";
import { Backing } from "./backing/backing.ts";
import type { BackingStore } from "./backing/backing-store.ts";
import { type BackingSeam, noBacking } from "./backing/seam.ts";
import { KeyCommands } from "./commands/key-commands.ts";
import { PendingDestroys } from "./commands/pending-destroys.ts";
import { Replacements } from "./commands/replacements.ts";
import { Sessions, type SessionsOptions } from "./commands/sessions.ts";
import { Writer } from "./commands/writer.ts";
import { DiskBarrier } from "./consistency/disk-barrier.ts";
import { WriteBarrier } from "./consistency/write-barrier.ts";
import { Counters } from "./counters.ts";
import { Intake } from "./intake.ts";
import { LocalHealth } from "./latency/local-health.ts";
import { RetryBudget } from "./latency/retry-budget.ts";
import { SlowPeers } from "./latency/slow-peers.ts";
import { Leases } from "./leases/leases.ts";
import { Departure } from "./lifecycle/departure.ts";
import { DiskCheck } from "./lifecycle/disk-check.ts";
import { Join } from "./lifecycle/join.ts";
import { Restoration } from "./lifecycle/restoration.ts";
import { SoleWrites } from "./lifecycle/sole-writes.ts";
import { StoredDestroys } from "./lifecycle/stored-destroys.ts";
import { Successors } from "./lifecycle/successors.ts";
import { Group } from "./membership/group.ts";
import { HeartbeatSchedule } from "./membership/heartbeat-schedule.ts";
import { Membership, type MembershipOptions } from "./membership/membership.ts";
import type { Peer } from "./membership/peer.ts";
import { Messages } from "./messages/messages.ts";
import type { Outbox } from "./outbox.ts";
import { peerObserver } from "./peer-observer.ts";
import { queuedMs } from "./peer-view.ts";
import { Fetcher } from "./reads/fetcher.ts";
import { Freshness } from "./reads/freshness.ts";
import { OwnerSearch } from "./reads/owner-search.ts";
import { Reads } from "./reads/reads.ts";
import { Receipts } from "./reads/receipts.ts";
import { AntiEntropy } from "./reconcile/anti-entropy.ts";
import { BaseMisses } from "./reconcile/base-misses.ts";
import { Donor } from "./reconcile/donor.ts";
import { Partitions } from "./reconcile/partitions.ts";
import { Puller } from "./reconcile/puller.ts";
import { Refill } from "./reconcile/refill.ts";
import { StubChecks } from "./reconcile/stub-checks.ts";
import { Renewals } from "./renewals/renewals.ts";
import { ReplicationProgress } from "./renewals/replication-progress.ts";
import { OlderCopies } from "./store/expiry/older-copies.ts";
import { latestOf, Store, type StoreOptions } from "./store/store.ts";
import { Gaps } from "./stream/gaps.ts";
import { limits as streamLimits } from "./stream/limits.ts";
import { OutgoingStream } from "./stream/outgoing-stream.ts";
import { Pacer } from "./stream/pacer.ts";
import { RateControl } from "./stream/rate-control.ts";
import { ClusterTime } from "./time/cluster-time.ts";
import { Histories } from "./time/histories.ts";
import { TimeAgreement } from "./time/time-agreement.ts";

export interface ReplicaOptions
  extends Omit<StoreOptions, "isCache">,
    MembershipOptions,
    SessionsOptions {
  readonly boot: BootId;
  readonly name: string;
  /** The longest time that a stopping node waits for a successor. */
  readonly handoverMs?: number;
  /** The highest rate of deltas and repairs, with each copy counted. */
  readonly rateBytesPerSecondMax?: number;
  /** If set, this node acts as a cache of the backing store. */
  readonly backingStore?: BackingStore | undefined;
  /** How many ids such a node remembers as missing from the backing store. */
  readonly missesMax?: number;
  /** Whether an id is that of a page: a record that is made only while nothing links to it. */
  readonly isPage?: (id: string) => boolean;
  /** If false, this node sends only whole values. */
  readonly differences?: boolean;
  /** If false, each renewal is sent at once. */
  readonly deferRenewals?: boolean;
  /** Whether this node's sessions are on its disk, apart from the latest changes. */
  isOnDisk?(): boolean;
}

/** What the parts need from the replica that runs them. */
interface Runner {
  /** The time of the input that is being handled. */
  now(): Now;
  heartbeat(hello: boolean): Heartbeat;
  /** Whether a write of this node waits to be sent. */
  isPending(): boolean;
  areDifferencesOfUse(): boolean;
  paused(pausedMs: number, now: Now): void;
}

/** The parts that an earlier group calls. No constructor may call them, as they do not exist yet. */
interface Later {
  readonly barrier: WriteBarrier;
  readonly join: Join;
  readonly departure: Departure;
  readonly backing: BackingSeam;
  readonly fetcher: Fetcher;
  readonly leases: Leases;
  readonly intake: Intake;
}

/** What each group is given, besides the earlier parts. */
interface Context {
  readonly options: ReplicaOptions;
  readonly codec: DeltaCodec;
  readonly node: Runner;
  later(): Later;
}

export type Parts = Readonly<ReturnType<typeof wireTop>>;

export function wireParts(
  options: ReplicaOptions,
  codec: DeltaCodec,
  shell: Outbox,
  prng: Prng,
  node: Runner,
): Parts {
  const context: Context = { options, codec, node, later: () => parts };
  const basics = wireBasics(context, shell, prng);
  const withStream = wireStream(context, basics);
  const withCommands = wireCommands(context, withStream);
  const withLifecycle = wireLifecycle(context, withCommands);
  const withReads = wireReads(context, withLifecycle);
  const parts = wireTop(context, withReads);
  return parts;
}

/** `membership/`, `store/` and `latency/`: the peers and the records, which all other parts use. */
function wireBasics({ options, codec, node, later }: Context, shell: Outbox, prng: Prng) {
  const { boot, mode = "multicast", nodesMin = 1 } = options;
  const counters = new Counters();
  const time = new ClusterTime();
  const health = new LocalHealth();
  const budget = new RetryBudget(health, counters);
  const clock = new HybridClock(protocolLimits.clockDriftMsMax);
  const phase = (): Phase => later().departure.phaseOf(later().join.phase);
  const heartbeat = (hello = false): Heartbeat => node.heartbeat(hello);
  // All parts send through the group, which knows the paths to all peers.
  const group = new Group(mode, shell, counters);
  const heartbeats = new HeartbeatSchedule(prng);
  const membership = new Membership(
    {
      boot,
      name: options.name,
      outbox: group,
      budget,
      prng,
      counters,
      heartbeat,
      observer: peerObserver,
    },
    options,
  );
  const { peers, discovery, evidence } = membership;
  // The shared dependencies, from which each part selects with `Uses`.
  const common = { boot, nodesMin, peers, outbox: group, budget, prng, counters, phase, heartbeat };
  const isCache = options.backingStore !== undefined;
  const store = new Store({ ...options, isCache }, codec, counters, {
    evicted: (id) => later().fetcher.discardAnswers(id),
    backing: () => later().backing,
  });
  const slowPeers = new SlowPeers({
    ...common,
    health,
    reportChanged: (nowMs) => heartbeats.hurry(budget.spend(group.fanOut, nowMs)),
  });
  const own = { time, clock, health, group, heartbeats, membership, store, slowPeers };
  return { ...common, ...own, common, mode, discovery, evidence, tag: tagOf(boot) };
}

/** `stream/` and `renewals/`: changes leave as numbered deltas, as fast as the pacer allows. */
function wireStream(context: Context, earlier: ReturnType<typeof wireBasics>) {
  const { options, codec, node, later } = context;
  const { boot, tag, counters, group, peers, store } = earlier;
  const { now } = node;
  const pacer = new Pacer(options.rateBytesPerSecondMax ?? streamLimits.rateBytesPerSecondDefault);
  const rateControl = new RateControl(pacer, counters);
  const outgoing = new OutgoingStream(
    {
      boot,
      tag,
      keeper: store.records,
      makesDifferences: node.areDifferencesOfUse,
      awaitPeers: (nowMs, done) => later().barrier.waitForSent(nowMs, done),
      givenUp: (record) => {
        later().barrier.givenUp(Math.max(latestOf(record), record.dirtySince ?? 0));
        later().backing.unsent(now());
      },
    },
    codec,
    pacer,
    group,
    counters,
  );
  const renewals = new Renewals({
    tag,
    store,
    counters,
    stream: outgoing,
    defersRenewals: () =>
      options.deferRenewals !== false &&
      later().join.phase === "ready" &&
      !later().departure.handover.hasBegun,
    renewed: (record, delta) => later().backing.wrote(record, delta),
  });
  const replication = new ReplicationProgress({
    tag,
    store,
    peers,
    committedTime: () => later().barrier.committedTime,
  });
  return { ...earlier, pacer, rateControl, outgoing, renewals, replication };
}

/**
 * `commands/`, `consistency/` and `messages/`: a command changes the store, and its reply waits at
 * the barrier, so that reads can stay local.
 */
function wireCommands({ options, node, later }: Context, earlier: ReturnType<typeof wireStream>) {
  const { common, tag, counters, time, clock, discovery, store, slowPeers } = earlier;
  const { outgoing, renewals, replication } = earlier;
  const { now } = node;
  const partitions: Partitions = new Partitions({
    ...common,
    discovery,
    returned: (fromMs) => later().backing.scans.loadOwners(pendingDestroys.ownersSince(fromMs)),
  });
  const { mayBeBehind } = partitions;
  const olderCopies = new OlderCopies(store, mayBeBehind);
  const pendingDestroys = new PendingDestroys({ tag, partitions, counters, store });
  const writer: Writer = new Writer(
    tag,
    { store, olderCopies, clock, pendingDestroys },
    {
      willChange: (record, delta) => outgoing.packer.willChange(record, delta),
      changed: (record, stamp, delta) => {
        later().backing.wrote(record, delta);
        outgoing.changed(record, stamp);
        barrier.holdUps.wrote(record);
      },
      movedTogether: (source, target) => outgoing.changedTogether(source, target),
    },
  );
  const shared = { store, writer, time, renewals, replication, mayBeBehind };
  const sessions = new Sessions(options, { ...shared, counters, olderCopies, pendingDestroys });
  const replacements = new Replacements({ store, writer, sessions });
  const keyCommands = new KeyCommands({ ...shared, sessions }, options.absoluteMsDefault);
  const barrier: WriteBarrier = new WriteBarrier({
    ...common,
    slowPeers,
    stream: outgoing,
    clock,
    discovery,
    disk: new DiskBarrier({ journal: store.journal, writer }),
  });
  const messages = new Messages({
    ...common,
    barrier,
    onNotice: (peer, text) => later().backing.receive(peer, text, now()),
  });
  const commands = { writer, sessions, replacements, keyCommands };
  return { ...earlier, ...commands, olderCopies, partitions, barrier, messages };
}

/**
 * `reconcile/`, `time/` and `lifecycle/`: a node gets what it lacks from its disk and its peers, and
 * hands over what only it has. They are one group because anti-entropy and the time need the join.
 */
function wireLifecycle(context: Context, earlier: ReturnType<typeof wireCommands>) {
  const { options, codec, node, later } = context;
  const { common, counters, time, clock, discovery, evidence, store } = earlier;
  const { heartbeats, outgoing, renewals, writer, sessions, messages } = earlier;
  const { now } = node;
  // These two call `agreement`.
  const restoration: Restoration = new Restoration({
    store,
    codec,
    clock,
    time,
    sessions,
    followTime: (aheadMs, at) => agreement.restored(aheadMs, at),
  });
  const stoodStill = (witness: Peer): void => agreement.stoodStill(witness, now());
  const histories: Histories = new Histories({ ...common, store, restoration, stoodStill });
  // The puller reports to those that pull: `join`, `antiEntropy` and `refill`.
  const puller: Puller = new Puller({
    ...common,
    received: (peer, blocks) =>
      antiEntropy.take(peer, () =>
        later().intake.takeTransfer(peer, blocks, later().fetcher.transferListener(peer), now()),
      ),
    ended: (transfer, completed) => {
      if (join.ended(transfer, completed, now().monotonicMs)) return;
      antiEntropy.ended(transfer, completed);
      if (!completed || transfer.skipped > 0) refill.failed(transfer.peer);
    },
  });
  const starting = { ...common, store, restoration, histories, evidence };
  const diskCheck = new DiskCheck(starting);
  const join: Join = new Join({ ...starting, puller, diskCheck });
  const successors = new Successors({ ...starting, hasJoined: () => join.phase !== "joining" });
  const antiEntropy: AntiEntropy = new AntiEntropy({
    ...common,
    store,
    puller,
    stream: outgoing,
    join,
  });
  const lost = (peer: Peer): void => antiEntropy.suspect(peer, now().monotonicMs);
  const gaps = new Gaps({ ...common, queuedMs, onLost: lost });
  const baseMisses = new BaseMisses({ store, puller, counters, onLost: lost });
  const refill = new Refill({ store, puller, counters });
  const stubChecks = new StubChecks({ store, puller, counters });
  const storedDestroys = new StoredDestroys({ store, sessions, stubChecks, join });
  const soleWrites = new SoleWrites({
    ...common,
    discovery,
    writer,
    stream: outgoing,
    ownRetentionMs: options.tombstoneRetentionMs,
  });
  const departure = new Departure(
    {
      ...common,
      store,
      soleWrites,
      isOnDisk: () => options.isOnDisk?.() === true,
      hasUnsent: () => node.isPending() || messages.pending || later().backing.isSaving,
    },
    options.handoverMs,
  );
  const agreement: TimeAgreement = new TimeAgreement({
    ...common,
    time,
    clock,
    store,
    heartbeats,
    restoration,
    renewals,
    join,
    histories,
    missed: (ms) => later().leases.missed(ms),
    paused: node.paused,
  });
  const reconciling = { puller, antiEntropy, gaps, baseMisses, refill, stubChecks };
  const joining = { restoration, diskCheck, join, successors, storedDestroys };
  return { ...earlier, ...reconciling, ...joining, histories, agreement, soleWrites, departure };
}

/** `backing/` and `reads/`: whether memory may answer a command, and who is asked if not. */
function wireReads(context: Context, earlier: ReturnType<typeof wireLifecycle>) {
  const { options, codec } = context;
  const { common, tag, counters, clock, health, discovery, evidence, store, slowPeers } = earlier;
  const { outgoing, partitions, sessions, messages } = earlier;
  const { restoration, puller, join, successors, agreement } = earlier;
  const { now } = context.node;
  // `receipts` and `cache` call `reads`.
  const receipts: Receipts = new Receipts({
    ...common,
    slowPeers,
    hasReaders: () => reads.hasReaders,
  });
  const freshness = new Freshness({ ...common, receipts, partitions, evidence });
  const fetcher = new Fetcher({
    ...common,
    store,
    puller,
    join,
    successors,
    restoration,
    health,
    evidence,
    receipts,
  });
  const cache: Backing | undefined =
    options.backingStore &&
    new Backing(
      {
        ...common,
        store,
        codec,
        clock,
        sessions,
        discovery,
        join,
        messages,
        stream: outgoing,
        missesMax: options.missesMax,
        isPage: (id) => options.isPage?.(id) === true,
        isFresh: () => reads.isFresh,
        awaitsTime: () => agreement.hasJustWoken(now()) && freshness.awaitsPeers,
      },
      options.backingStore,
    );
  const backing: BackingSeam = cache ?? noBacking(counters, () => store.live.size);
  const reads: Reads = new Reads({
    ...common,
    tag,
    store,
    evidence,
    join,
    puller,
    freshness,
    receipts,
    fetcher,
    loader: backing,
  });
  const ownerSearch = new OwnerSearch({
    ...common,
    store,
    codec,
    join,
    fetcher,
    questions: messages.questions,
    receipts,
    freshness,
    reads,
    nowMs: () => now().monotonicMs,
  });
  return { ...earlier, receipts, freshness, fetcher, cache, backing, reads, ownerSearch };
}

/** `leases/`, and the two parts through which records pass to and from peers. */
function wireTop({ codec, node }: Context, earlier: ReturnType<typeof wireReads>) {
  const { common, nodesMin, counters, clock, peers, discovery, evidence, store } = earlier;
  const { slowPeers, olderCopies, writer, sessions, barrier } = earlier;
  const { restoration, puller, antiEntropy, stubChecks, join, soleWrites } = earlier;
  const { receipts, freshness, fetcher, backing } = earlier;
  const { now } = node;
  const leases = new Leases({
    ...common,
    slowPeers,
    store,
    puller,
    evidence,
    discovery,
    barrier,
    receipts,
    loader: backing,
    writeBack: (id) => writer.resend(id, now()),
  });
  // The donor is of `reconcile/`, but it asks `reads/`, and only `Dispatch` uses it.
  const donor = new Donor({
    ...common,
    isSlow: () => slowPeers.reports.isAgreed("slow", common.boot),
    store,
    codec,
    restoringUntilMs: () => (restoration.isOpen ? restoration.lastWrittenMs : undefined),
    isDispensable: () =>
      [...peers.up()].filter((peer) => peer.phase !== "joining").length >= nodesMin,
    isCatchingUp: (asker, nowMs) => freshness.isCatchingUp(asker, nowMs),
  });
  const intake = new Intake({
    codec,
    store,
    clock,
    counters,
    olderCopies,
    replacements: earlier.replacements,
    isJoining: () => join.phase === "joining",
    written: (id) => {
      fetcher.discardAnswers(id);
      soleWrites.received(now().monotonicMs);
    },
    offer: (peer, ranges) => antiEntropy.offer(peer, ranges),
    arrived: (...given) => sessions.arrived(...given),
    stubArrived: (idHash) => {
      if (sessions.pendingDestroys.has(idHash)) stubChecks.add(idHash);
    },
    wholeArrived: (idHash) => stubChecks.checked(idHash),
    backing,
  });
  return { ...earlier, leases, donor, intake };
}
