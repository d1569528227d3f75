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
import { isLoopback } from "../net/interface-choice.ts";
import { systemLookup } from "../net/seed-resolver.ts";
import { clusterIdentity, type KeyMaterial, Keyring } from "../wire/keyring.ts";
import { newBootId } from "./boot-id.ts";
import { watchApps } from "./health/app-warnings.ts";
import { nodeCondition } from "./health/conditions.ts";
import { type Condition, type Warning, Warnings } from "./health/warnings.ts";
import { limits } from "./limits.ts";
import {
  closeLocalSockets,
  drainLocalSockets,
  type LocalSockets,
  notePause,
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
import { collectStats } from "./stats/stats.ts";
import { surveyOf } from "./stats/survey.ts";
import { BackingLink } from "./storage/backing-link.ts";
import { LastCopy } from "./storage/last-copy.ts";
import { Preload } from "./storage/preload.ts";
import { makeSessionDisk } from "./storage/session-disk.ts";
import { StateJobs } from "./storage/state-jobs.ts";
import { chooseUplink } from "./uplink.ts";
import { backupKeysOfUser } from "./user-state.ts";
import { readVersion } from "./version.ts";

export interface Sidecar {
  readonly node: string;
  readonly socketPath: string;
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
  const { gossip, cluster, local, sessions } = configuration;
  const node = resolveNodeName(configuration.node, hostname());
  const { keys, lasting, ofBackups } = keysOf(options);
  const parts = await makeParts(options, node, keys, lasting);
  const { driver, disk, link, memory, sockets, survey, teller, warnings } = parts;
  const budget = boundMemory(driver.replica.store.memory, sessions, link !== undefined);
  if (budget.hasHeadroom) keepHeapHeadroom();
  const about = { version: readVersion(), node, cluster };
  const startedMs = driver.now().monotonicMs;
  const sources = { ...parts, ...about, keys, startedMs, eventLoopDelayMs: watchEventLoop() };
  const reloadKeys = () => reloadNodeKeys(lasting, log, (next) => rekey(parts, next));
  // From now on, these parts also answer the questions of peers.
  const participant = new Participant({ driver, disk, rules: survey.rules });
  const callParts: Omit<CallParts, "service"> = {
    teller,
    log,
    preload: new Preload(driver, node, sessions.tombstonesMax),
    askPeerWarnings: watchApps(warnings, driver, node, sockets, survey.rules, options),
    survey: () => surveyOf(survey, teller, driver, options.entries),
    logOutAll: clusterLogouts({ driver, node, participant, log }),
  };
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
  const socketPath = await openLocalSockets(sockets, { ...budget, ...serving });
  disk?.open();
  await link?.start(driver);
  await driver.open().catch(async (error) => {
    hold.end();
    link?.close();
    await closeLocalSockets(sockets);
    await disk?.close();
    throw error;
  });
  hold.endAfter(() => driver.now().monotonicMs - driver.replica.join.startedMs);
  memory.start({ node, port: gossip.port, driver, holdsLock: () => disk?.holdsLock === true });
  warnings.watch(() => [...budget.warnings, ...parts.ofNetwork, ...faultWarnings(configuration)]);
  const looking = watchHealth(parts, options);
  const { address } = parts.uplink.interface;
  log.info("started", { node, cluster, socket: socketPath, interface: address });
  let closing: Promise<void> | undefined;
  const close = (lingers = false): Promise<void> => {
    closing ??= stop(parts, options, looking, lingers);
    return closing;
  };
  return { node, socketPath, failed: parts.failed, reloadKeys, close };
}

type Parts = Awaited<ReturnType<typeof makeParts>>;

/** Makes the driver, what it needs, and the parts that follow its events. It opens no socket. */
async function makeParts(
  { configuration, cacheDirectory, log }: SidecarOptions,
  node: string,
  keys: NodeKeys | undefined,
  lasting: NodeKeys | undefined,
) {
  const { gossip, cluster, local, sessions, backing } = configuration;
  const memory = await NetworkMemory.read(configuration, cacheDirectory, lasting);
  const uplink = await chooseUplink(gossip, memory);
  const ofNetwork = guardNetwork(gossip, uplink.interface);
  const { failed, onCloned } = failureByClone();
  const boot = newBootId(Date.now());
  const link = backing.url ? new BackingLink(configuration, { boot, node, keys }, log) : undefined;
  const logoutRules = local.redisLogoutRules;
  const classify = classifier({ logoutRules, evictLast: sessions.evictLast });
  const evictedKeys = new EvictedKeys(classify);
  const driver: Driver = new Driver({
    boot,
    seed: randomSeed(),
    cluster: clusterIdentity(cluster, keys?.material.identity),
    keyring: keys && new Keyring(keys.material),
    replica: {
      ...replicaSettings(configuration),
      name: node,
      isOnNetwork: !isLoopback(uplink.interface.address),
      classify,
      originOf,
      isPage: isPageId,
      // With a backing store, evicted keys are not lost.
      onReusedKeyEvicted: link ? undefined : (record) => evictedKeys.note(record),
      backingStore: link,
      isOnDisk: (): boolean => disk?.isKeeping === true,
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
    onEvent: (event) => handleEvent(parts, event, log),
    onCloned,
    onPaused: (...pause) => notePause(sockets, ...pause),
    onMoved: (address) => log.info("network_changed", { address }),
  });
  const disk = makeSessionDisk(configuration, driver, keys, log);
  const lastCopy = disk && new LastCopy(disk, driver.replica);
  const sockets: LocalSockets = { apps: undefined, stats: undefined, redis: undefined };
  const survey = new KeySurvey(driver.replica.store, logoutRules);
  const teller = new StoryTeller(driver, { name: node, boot }, survey);
  const network = { node, driver, memory, uplink, ofNetwork, failed };
  const storage = { disk, link, lastCopy, evictedKeys };
  const parts = { ...network, ...storage, sockets, survey, teller, warnings: new Warnings(log) };
  return parts;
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

function rekey({ driver, disk, link, memory }: Parts, keys: KeyMaterial) {
  driver.rekey(new Keyring(keys));
  disk?.rekey(keys);
  memory.rekey();
  link?.reload();
}

async function stop(
  { driver, sockets, link, disk, memory, lastCopy }: Parts,
  { configuration, log, inherited }: SidecarOptions,
  looking: NodeJS.Timeout,
  lingers: boolean,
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

/** Checks for warnings and does the other periodic work, now and at intervals. Returns the timer. */
function watchHealth(parts: Parts, options: SidecarOptions): NodeJS.Timeout {
  const { warnings, sockets, disk, driver, survey, memory } = parts;
  const { configuration, inherited, conditions = [] } = options;
  watchSockets(warnings, sockets, inherited);
  warnings.watch(() => disk?.look() ?? []);
  warnings.watch(nodeCondition(parts, configuration, sockets.apps?.waits));
  for (const condition of conditions) warnings.watch(condition);
  const look = () => {
    const { monotonicMs } = driver.now();
    warnings.look(monotonicMs);
    survey.look(monotonicMs);
    memory.look();
  };
  look();
  return setInterval(look, limits.warningsEveryMs).unref();
}

function handleEvent(parts: Parts, event: CoreEvent, log: Log): void {
  const { teller, disk, link, lastCopy, memory } = parts;
  teller.writers.onEvent(event);
  if (event.event === "ready") link?.judgeOldContent();
  if (event.event === "peer_up" || event.event === "peer_restarted") memory.met();
  if (event.event === "time_followed" && event.records > 0) disk?.renew();
  disk?.noteMembers();
  void memory.save();
  if (!lastCopy?.holds(event)) logCoreEvent(log, event, disk?.isKeeping);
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

function replicaSettings({ gossip, sessions }: Configuration) {
  return {
    bytesMax: sessions.bytesMax,
    countMax: sessions.countMax,
    sessionBytesMax: sessions.sessionBytesMax,
    tombstonesMax: sessions.tombstonesMax,
    tombstoneRetentionMs: sessions.tombstoneRetentionMs,
    stubsMax: memoryBudget(processMemory(), sessions).stubsMax,
    mode: gossip.mode,
    seeds: gossip.peers,
    readySeeds: gossip.readyPeers,
    discoveryMs: gossip.discoveryMs,
    nodesMin: gossip.nodesMin,
    nodesExpected: gossip.nodesExpected,
    handoverMs: gossip.handoverMs,
    rateBytesPerSecondMax: gossip.rateBytesPerSecondMax,
    differences: gossip.differences,
    deferRenewals: sessions.deferRenewals,
    idleMsDefault: sessions.idleMs,
    absoluteMsDefault: sessions.absoluteMs,
    missesMax: backedBudget(processMemory(), sessions).missesMax,
  } satisfies Partial<DriverOptions["replica"]>;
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
