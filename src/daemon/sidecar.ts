import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { OperatorError } from "../base/operator-error.ts";
import {
  type Configuration,
  type ConfigurationEntry,
  resolveNodeName,
} from "../configuration/configuration.ts";
import type { Linger } from "../core/lifecycle/handover.ts";
import type { CoreEvent } from "../core/outbox.ts";
import type { Classifier } from "../core/store/eviction/eviction-class.ts";
import {
  classifier,
  EvictedKeys,
  isPageId,
  KeySurvey,
  originOf,
} from "../local/redis/key-facts.ts";
import type { SessionService } from "../local/service.ts";
import type { InheritedSockets } from "../local/socket/inherited-sockets.ts";
import { StartHold } from "../local/start-hold.ts";
import { Driver, type DriverOptions } from "../net/driver.ts";
import { systemLookup } from "../net/seed-resolver.ts";
import type { BootId } from "../protocol/frames.ts";
import { clusterIdentity, type KeyMaterial, Keyring } from "../wire/keyring.ts";
import { newBootId } from "./boot-id.ts";
import { watchApps } from "./health/app-warnings.ts";
import { watchConditions } from "./health/conditions.ts";
import { type Condition, type Warning, Warnings } from "./health/warnings.ts";
import { limits } from "./limits.ts";
import {
  closeLocalSockets,
  drainLocalSockets,
  type LocalSocketPaths,
  type LocalSockets,
  openLocalSockets,
  watchSockets,
} from "./local-sockets.ts";
import { logCoreEvent } from "./log/core-log.ts";
import type { Log } from "./log/log.ts";
import { clusterLogouts } from "./logout-all/cluster-logout.ts";
import { Participant } from "./logout-all/participant.ts";
import { keepHeapHeadroom } from "./memory/heap-headroom.ts";
import { backedBudget, boundMemory, memoryBudget, processMemory } from "./memory/memory-budget.ts";
import { guardNetwork } from "./network-guard.ts";
import { NetworkMemory } from "./network-memory.ts";
import { NodeKeys, reloadNodeKeys } from "./node-keys.ts";
import { type CallParts, runCall } from "./operator-calls.ts";
import { sessionService } from "./session-service.ts";
import { watchEventLoop } from "./stats/event-loop-delay.ts";
import { StoryTeller } from "./stats/session-story.ts";
import { collectStats, type StatsSources } from "./stats/stats.ts";
import { surveyOf } from "./stats/survey.ts";
import { BackingLink } from "./storage/backing-link.ts";
import { LastCopy } from "./storage/last-copy.ts";
import { Preload } from "./storage/preload.ts";
import { makeSessionDisk } from "./storage/session-disk.ts";
import { StateJobs } from "./storage/state-jobs.ts";
import { chooseUplink } from "./uplink.ts";
import { backupKeysOfUser } from "./user-state.ts";
import { readVersion } from "./version.ts";

export interface Sidecar extends LocalSocketPaths {
  readonly node: string;
  /** Resolves on a fatal error. The process should then exit and be restarted. */
  readonly failed: Promise<OperatorError>;
  /** Reloads the key file, and logs the result. */
  reloadKeys(): void;
  /**
   * Leaves the cluster, and closes the sockets. With `lingers`, it first waits for its apps to
   * disconnect and for a successor. Further calls return the same promise. It rejects if the disk
   * has failed to take changes that only this node had.
   */
  close(lingers?: boolean): Promise<void>;
}

export interface SidecarOptions {
  readonly configuration: Configuration;
  /** The settings as the operator gave them, which `config` and `doctor` compare. */
  readonly entries: readonly ConfigurationEntry[];
  readonly credentialsDirectory: string | undefined;
  readonly cacheDirectory?: string | undefined;
  /** The keys of a node whose configuration has none; see `UserState`. */
  readonly userKeys?: NodeKeys | undefined;
  /** Whether the key lasts only for this run, so that nobody could read a file later. */
  readonly isKeyTemporary?: boolean;
  readonly log: Log;
  /** Additional health checks for the surrounding process. */
  readonly conditions?: readonly Condition[];
  readonly inherited?: InheritedSockets | undefined;
}

/**
 * Connects the components of a node and runs them. The local socket is opened first, so that a
 * sidecar that finds it in use stops before it has contacted the cluster.
 */
export async function startSidecar(options: SidecarOptions): Promise<Sidecar> {
  Buffer.poolSize = limits.bufferPoolBytes;
  const { configuration, log, inherited } = options;
  const node = resolveNodeName(configuration.node, hostname());
  const { gossip, cluster, local, sessions, backing } = configuration;
  const { keys, lasting, ofBackups } = keysOf(options);
  const memory = await NetworkMemory.read(configuration, options.cacheDirectory, lasting);
  const uplink = await chooseUplink(gossip, memory);
  const warnings = new Warnings(log);
  const ofNetwork = guardNetwork(gossip, uplink.interface);
  const { failed, onCloned } = failureByClone();
  const boot = newBootId(Date.now());
  const link = backing.url ? new BackingLink(configuration, { boot, node, keys }, log) : undefined;
  const settled = withEviction({ configuration, node, boot, uplink, keys: keys?.material, link });
  const isOnDisk = (): boolean => disk?.isKeeping === true;
  const hooks = { onEvent: (event: CoreEvent): void => onEvent(event), onCloned, isOnDisk };
  const driver: Driver = new Driver(driverOptions(settled, log, hooks));
  const disk = makeSessionDisk(configuration, driver, keys, log);
  const sockets: LocalSockets = { apps: undefined, stats: undefined, redis: undefined };
  const survey = new KeySurvey(driver.replica.store, local.redisLogoutRules);
  const teller = new StoryTeller(driver, { name: node, boot }, survey);
  const lastCopy = disk && new LastCopy(disk, driver.replica);
  const onEvent = eventHandler({ teller, disk, link, lastCopy }, memory, log);
  const budget = boundMemory(driver.replica.store.memory, sessions, link !== undefined);
  if (budget.hasHeadroom) keepHeapHeadroom();
  const about = { version: readVersion(), node, cluster };
  const sources: StatsSources = {
    ...about,
    startedMs: driver.now().monotonicMs,
    driver,
    sockets,
    eventLoopDelayMs: watchEventLoop(),
    warnings,
    keys,
    disk,
    link,
  };
  const reloadKeys = () => reloadNodeKeys(lasting, log, (next) => rekey(sources, memory, next));
  const participant = new Participant({ driver, disk, rules: survey.rules });
  const callParts = makeCallParts(sources, { survey, teller, participant }, options);
  const service: SessionService = sessionService(driver, {
    hello: () => ({ ...about, state: driver.replica.state }),
    stats: () => collectStats(sources),
    reloadKeys,
    ...new StateJobs(driver, cluster, ofBackups),
    observe: (observer) => teller.observe(observer),
    call: (name, json, done) => void runCall({ ...callParts, service }, name, json).then(done),
  });
  const hold = new StartHold(service.knowsAll);
  const opening = disk && hold.until(() => hasPeerToAsk(driver));
  const serving = { local, service: participant.guard(service), inherited, hold, opening, log };
  const paths = await openLocalSockets(sockets, { ...budget, ...serving });
  disk?.open();
  await link?.start(driver);
  await driver.open().catch(async (error) => {
    hold.end();
    link?.close();
    await closeLocalSockets(sockets);
    await disk?.close();
    throw error;
  });
  hold.endIn();
  memory.start({ node, port: gossip.port, driver, holdsLock: () => disk?.holdsLock === true });
  warnings.watch(() => [...budget.warnings, ...ofNetwork, ...faultWarnings(configuration)]);
  const looking = watchHealth(sources, settled, options, [survey, memory]);
  const { address } = uplink.interface;
  log.info("started", { node, cluster, socket: paths.socketPath, interface: address });
  let closing: Promise<void> | undefined;
  const close = (lingers?: boolean): Promise<void> => {
    closing ??= stop(sources, options, { memory, looking, lastCopy }, lingers);
    return closing;
  };
  return { ...paths, node, failed, reloadKeys, close };
}

/** `lasting` is undefined if the keys end with this run, and so must seal no file. */
function keysOf({ configuration, credentialsDirectory, userKeys, isKeyTemporary }: SidecarOptions) {
  const keys = NodeKeys.of(configuration.gossip, credentialsDirectory) ?? userKeys;
  const lasting = isKeyTemporary ? undefined : keys;
  const ofBackups = configuration.gossip.insecurePlaintext ? backupKeysOfUser() : () => lasting;
  return { keys, lasting, ofBackups };
}

function hasPeerToAsk({ replica }: Driver): boolean {
  return replica.peers.up().some((peer) => replica.successors.coversDisk(peer));
}

function rekey({ driver, disk, link }: StatsSources, memory: NetworkMemory, keys: KeyMaterial) {
  driver.rekey(new Keyring(keys));
  disk?.rekey(keys);
  memory.rekey();
  link?.reload();
}

interface Running {
  readonly memory: NetworkMemory;
  readonly looking: NodeJS.Timeout;
  readonly lastCopy: LastCopy | undefined;
}

async function stop(
  { driver, sockets, link, disk }: StatsSources,
  { configuration, log, inherited }: SidecarOptions,
  { memory, looking, lastCopy }: Running,
  lingers: boolean | undefined,
): Promise<void> {
  // Supervisors' grace periods are set by these two settings, so the drain has to fit in them.
  const { local, gossip } = configuration;
  const untilMs = performance.now() + Math.max(local.lingerMs, gossip.handoverMs);
  // Clients are still served during the handover.
  await driver.handOver(lingers ? lingerOf(configuration, sockets) : undefined);
  clearInterval(looking);
  await drainLocalSockets(sockets, untilMs - performance.now(), { log, inherited });
  await closeLocalSockets(sockets);
  await driver.close();
  link?.close();
  await memory.close();
  await disk?.close();
  lastCopy?.report(log);
}

/** Checks for warnings and lets the `watchers` look, now and at intervals, and returns the timer. */
function watchHealth(
  { warnings, sockets, disk, driver }: StatsSources,
  settled: Settled,
  { inherited, conditions = [] }: SidecarOptions,
  watchers: readonly { look(nowMs: number): void }[],
): NodeJS.Timeout {
  watchSockets(warnings, sockets, inherited);
  warnings.watch(() => disk?.look() ?? []);
  watchConditions(
    warnings,
    driver,
    settled.node,
    settled.configuration,
    settled,
    sockets.apps?.waits,
  );
  for (const condition of conditions) warnings.watch(condition);
  const look = () => {
    const { monotonicMs } = driver.now();
    warnings.look(monotonicMs);
    for (const watcher of watchers) watcher.look(monotonicMs);
  };
  look();
  return setInterval(look, limits.warningsEveryMs).unref();
}

/** From now on, these parts also answer the questions of peers. */
function makeCallParts(
  { driver, node, warnings, sockets }: StatsSources,
  {
    survey,
    teller,
    participant,
  }: { survey: KeySurvey; teller: StoryTeller; participant: Participant },
  options: SidecarOptions,
): Omit<CallParts, "service"> {
  const { configuration, entries, log } = options;
  return {
    teller,
    log,
    preload: new Preload(driver, node, configuration.sessions.tombstonesMax),
    askPeerWarnings: watchApps(warnings, driver, node, sockets, survey.rules, options),
    survey: () => surveyOf(survey, teller, driver, entries),
    logOutAll: clusterLogouts({ driver, node, participant, log }),
  };
}

function eventHandler(
  parts: Pick<StatsSources, "disk" | "link"> & Pick<Running, "lastCopy"> & { teller: StoryTeller },
  memory: NetworkMemory,
  log: Log,
) {
  const { teller, disk, link, lastCopy } = parts;
  return (event: CoreEvent): void => {
    teller.writers.onEvent(event);
    if (event.event === "ready") link?.judgeOldContent();
    if (event.event === "peer_up" || event.event === "peer_restarted") memory.met();
    if (event.event === "time_followed" && event.records > 0) disk?.renew();
    disk?.noteMembers();
    void memory.save();
    if (!lastCopy?.holds(event)) logCoreEvent(log, event, disk?.isKeeping);
  };
}

/** A cloned process fails. Both copies stop, since neither knows which is the original. */
function failureByClone(): { failed: Promise<OperatorError>; onCloned: () => void } {
  const fact =
    "another process sends under the boot id of this one: a machine was copied while it ran";
  const remedy = "Restart both copies, so that each gets its own boot id";
  const { promise: failed, resolve } = Promise.withResolvers<OperatorError>();
  return { failed, onCloned: () => resolve(new OperatorError("E_CLONED", fact, remedy)) };
}

function lingerOf({ local, gossip }: Configuration, { apps, redis }: LocalSockets): Linger {
  return {
    ms: local.lingerMs,
    expectsSuccessor: gossip.peers.length > 0,
    hasApps: () => [apps, redis].some((server) => server?.connections.hasApps),
  };
}

/** The values that are determined before the driver starts. */
interface Settled {
  readonly configuration: Configuration;
  readonly node: string;
  readonly boot: BootId;
  readonly uplink: DriverOptions["uplink"];
  readonly keys: KeyMaterial | undefined;
  readonly link: BackingLink | undefined;
  readonly classify: Classifier;
  readonly evictedKeys: EvictedKeys;
}

function withEviction(rest: Omit<Settled, "classify" | "evictedKeys">): Settled {
  const { local, sessions } = rest.configuration;
  const classify = classifier({
    logoutRules: local.redisLogoutRules,
    evictLast: sessions.evictLast,
  });
  return { ...rest, classify, evictedKeys: new EvictedKeys(classify) };
}

function driverOptions(
  { configuration, node, boot, uplink, keys, link, classify, evictedKeys }: Settled,
  log: Log,
  hooks: Pick<DriverOptions, "onEvent" | "onCloned"> & { isOnDisk(): boolean },
): DriverOptions {
  const { gossip, sessions } = configuration;
  const { onEvent, onCloned, isOnDisk } = hooks;
  return {
    boot,
    seed: randomSeed(),
    cluster: clusterIdentity(configuration.cluster, keys?.identity),
    keyring: keys && new Keyring(keys),
    replica: {
      name: node,
      bytesMax: sessions.bytesMax,
      countMax: sessions.countMax,
      sessionBytesMax: sessions.sessionBytesMax,
      tombstonesMax: sessions.tombstonesMax,
      tombstoneRetentionMs: sessions.tombstoneRetentionMs,
      stubsMax: memoryBudget(processMemory(), sessions).stubsMax,
      classify,
      originOf,
      isPage: isPageId,
      // With a backing store, evicted keys are not lost.
      onReusedKeyEvicted: link ? undefined : (record) => evictedKeys.note(record),
      mode: gossip.mode,
      seeds: gossip.peers,
      readySeeds: gossip.readyPeers,
      discoveryMs: gossip.discoveryMs,
      nodesMin: gossip.nodesMin,
      handoverMs: gossip.handoverMs,
      rateBytesPerSecondMax: gossip.rateBytesPerSecondMax,
      differences: gossip.differences,
      deferRenewals: sessions.deferRenewals,
      idleMsDefault: sessions.idleMs,
      absoluteMsDefault: sessions.absoluteMs,
      backingStore: link,
      missesMax: backedBudget(processMemory(), sessions).missesMax,
      isOnDisk,
    },
    uplink,
    seeds: {
      portDefault: gossip.port,
      lookup: systemLookup,
      onFailure: (peer, reason) => {
        // A name of gossip.readyPeers fails whenever no node is ready.
        if (gossip.peers.includes(peer)) log.warn("peer_not_resolved", { peer, reason });
      },
    },
    onEvent,
    onCloned,
    onMoved: (address) => log.info("network_changed", { address }),
  };
}

/** The seed must be unpredictable, or an attacker could answer pings on behalf of dead peers. */
function randomSeed(): [number, number, number] {
  const bytes = randomBytes(12);
  return [bytes.readUInt32BE(0), bytes.readUInt32BE(4), bytes.readUInt32BE(8)];
}

/** Warns of settings that inject faults on purpose. */
function faultWarnings({ gossip }: Configuration): Warning[] {
  if (gossip.faultDropRate === 0) return [];
  const text =
    "gossip.faultDropRate drops arriving datagrams on purpose: remove that setting after your drill";
  return [{ code: "datagrams_dropped_on_purpose", text }];
}
