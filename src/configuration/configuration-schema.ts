import { limits as lifecycleLimits } from "../core/lifecycle/limits.ts";
import type { GossipMode } from "../core/membership/group.ts";
import { limits as membershipLimits } from "../core/membership/limits.ts";
import { limits as streamLimits } from "../core/stream/limits.ts";
import { readHostPort } from "../net/address.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import { readEngineUrl } from "../redis-connector/engine-url.ts";
import { limits } from "./limits.ts";
import { loopbackAddress } from "./loopback-address.ts";
import { isIpv4Address, isIpv6Address, isMulticastAddress } from "./numeric-address.ts";
import {
  choice,
  duration,
  flag,
  fraction,
  integer,
  list,
  path,
  type Setting,
  size,
  text,
} from "./setting-kinds.ts";

/** What an operator may choose. Everything else is a limit and lives in `protocol/limits.ts`. */
export interface Configuration {
  /** The node's name. If it is empty, the host name is used; see `resolveNodeName`. */
  readonly node: string;
  readonly cluster: string;
  readonly local: {
    /** The socket's path. If it is empty, the client library's default path is used. */
    readonly socket: string;
    /** The socket's file mode. All modes are octal, as for chmod. */
    readonly socketMode: string;
    /** The mode of directories that the sidecar creates for a socket. */
    readonly directoryMode: string;
    /** Accepts a directory that others may write to, though they could replace the socket. */
    readonly insecureDirectory: boolean;
    /** The path of the socket that serves only stats, or empty for none. */
    readonly statsSocket: string;
    readonly statsSocketMode: string;
    /** The path of the socket that speaks the Redis protocol, or empty for none. */
    readonly redisSocket: string;
    /** The TCP port on loopback that speaks it, too, or empty for none; see `readPortAddress`. */
    readonly redisPort: string;
    /** The path of the file with that port's password. */
    readonly redisPasswordFile: string;
    /** Whether its writes wait for all peers and take leases, or concern this node only. */
    readonly redisConsistency: "all" | "local";
    /** Whether its 16 database numbers name as many databases, or one. */
    readonly redisDatabases: "separate" | "shared";
    /** Entries of the form `rule=pattern`, which say what a write after a logout does. */
    readonly redisLogoutRules: readonly string[];
    /** How long the sidecar busy-polls for the next request of a client that does not pause. */
    readonly busyPollMicros: number;
    /** How long after SIGTERM the node waits at most for its apps to leave, or for a successor. */
    readonly lingerMs: number;
  };
  readonly gossip: {
    readonly mode: GossipMode;
    readonly peers: readonly string[];
    /** How many nodes there should be, with this one; 0: that is not known. */
    readonly nodesExpected: number;
    /** With fewer nodes in reach, this one included, the node serves no sessions. */
    readonly nodesMin: number;
    /** How long a node that starts waits at most for members that may exist. */
    readonly discoveryMs: number;
    readonly group: string;
    readonly port: number;
    readonly interface: string;
    readonly ttl: number;
    readonly receiveBufferBytes: number;
    readonly rateBytesPerSecondMax: number;
    /** Whether a changed value may be sent as a difference from its last version. */
    readonly differences: boolean;
    /** How long a stopping node waits at most until a peer has all its sessions. */
    readonly handoverMs: number;
    /** The path of the key file, or empty for none. */
    readonly keyFile: string;
    readonly insecurePlaintext: boolean;
    readonly faultDropRate: number;
  };
  readonly sessions: {
    readonly bytesMax: number;
    readonly countMax: number;
    readonly idleMs: number;
    readonly absoluteMs: number;
    readonly tombstoneRetentionMs: number;
    readonly tombstonesMax: number;
    readonly stubsMax: number;
    /** Patterns of keys and ids that a full node keeps like the sessions of returning users. */
    readonly evictLast: readonly string[];
    /** Whether writes that only prolong a session are sent in batches. */
    readonly deferRenewals: boolean;
    /** Where sessions are kept on disk; empty: nowhere. */
    readonly directory: string;
    /** How long a change may wait to be on disk. */
    readonly flushMs: number;
  };
  readonly backing: {
    /** The Redis or Valkey that holds all sessions, or empty for none; see `readEngineUrl`. */
    readonly url: string;
    readonly passwordFile: string;
    /** The certificates of the authorities to trust, in place of the system's. */
    readonly caFile: string;
  };
  readonly log: {
    readonly level: LogLevel;
  };
}

export const gossipModes: readonly GossipMode[] = ["multicast", "unicast"];
export const logLevels = ["debug", "info", "warn", "error"] as const;
export type LogLevel = (typeof logLevels)[number];

type DottedKey<T> = {
  [S in keyof T & string]: T[S] extends object ? `${S}.${keyof T[S] & string}` : S;
}[keyof T & string];

/** A key as it is printed and looked up: `gossip.port`. */
export type ConfigurationKey = DottedKey<Configuration>;

type ConfigurationValue<K extends ConfigurationKey> = K extends keyof Configuration
  ? Configuration[K]
  : K extends `${infer S extends keyof Configuration}.${infer N}`
    ? N extends keyof Configuration[S]
      ? Configuration[S][N]
      : never
    : never;

/** A JavaScript Map holds 2^24 entries; a store that may grow beyond would fail under load. */
const entriesMax = 16_000_000;
/** `sun_path` is 104 octets on BSD and macOS and 108 on Linux, with the closing zero. */
const socketPathBytesMax = 103;
/** The session directory holds a lock socket, whose name takes up to eight characters. */
const directoryPathBytesMax = socketPathBytesMax - 8;
/** The owner may always read and write. Execute bits mean nothing on a socket. */
const socketModes = /^0?6[0246]0$/;
const directoryModes = /^0?7[0-7]0$/;
/** `PATH_MAX` of Linux, without the closing zero. */
const pathBytesMax = 4_095;

/** The only place where a default, a bound or a type of a key is written. */
export const schema: { readonly [K in ConfigurationKey]: Setting<ConfigurationValue<K>> } = {
  node: name({ default: "", emptyMeans: "the host name" }),
  cluster: name({ default: "default" }),
  "local.socket": path({ emptyMeans: "the default place", bytesMax: socketPathBytesMax }),
  "local.socketMode": mode({ default: "0660", ownerOnly: "0600", pattern: socketModes }),
  "local.directoryMode": mode({ default: "0750", ownerOnly: "0700", pattern: directoryModes }),
  "local.insecureDirectory": flag({ default: false }),
  "local.statsSocket": path({ emptyMeans: "none", bytesMax: socketPathBytesMax }),
  "local.statsSocketMode": mode({ default: "0660", ownerOnly: "0600", pattern: socketModes }),
  "local.redisSocket": path({ emptyMeans: "none", bytesMax: socketPathBytesMax }),
  "local.redisPort": loopbackAddress(),
  "local.redisPasswordFile": path({ emptyMeans: "none", bytesMax: pathBytesMax }),
  "local.redisConsistency": choice({ default: "all", choices: ["all", "local"] }),
  "local.redisDatabases": choice({ default: "separate", choices: ["separate", "shared"] }),
  "local.redisLogoutRules": list({
    allowed:
      'a list such as "never=shop:sess:*,off=sess:cache:*"; the rules are never, spring, connection, request, pool and off',
    max: limits.redisLogoutRulesMax,
    accept: (entry) => /^(?:never|spring|connection|request|pool|off)=./i.test(entry),
  }),
  "local.busyPollMicros": integer({ default: 50, min: 0, max: 10_000 }),
  "local.lingerMs": duration({ default: limits.lingerMsDefault }),
  "gossip.mode": choice({ default: "multicast", choices: gossipModes }),
  "gossip.peers": list({
    allowed: `at most ${membershipLimits.seedsMax} of "host", "host:port", "[IPv6 address]:port"`,
    max: membershipLimits.seedsMax,
    accept: (peer) => readHostPort(peer, 1) !== undefined,
  }),
  "gossip.nodesExpected": integer({ default: 0, min: 0, max: protocolLimits.peersMax + 1 }),
  "gossip.nodesMin": integer({ default: 1, min: 0, max: protocolLimits.peersMax + 1 }),
  "gossip.discoveryMs": duration({ default: membershipLimits.discoveryMsDefault }),
  "gossip.group": text({
    default: "239.255.83.67",
    allowed: "a multicast address (224.0.0.0 to 239.255.255.255, or of IPv6, such as ff15::5343)",
    accept: isMulticastAddress,
  }),
  "gossip.port": integer({ default: 45_883, min: 1, max: 65_535 }),
  "gossip.interface": text({
    default: "loopback",
    allowed: '"loopback", "auto", the name of an interface or an address of this host',
    accept: isInterfaceChoice,
  }),
  "gossip.ttl": integer({ default: 1, min: 0, max: 255 }),
  "gossip.receiveBufferBytes": size({ default: 4_194_304, min: 8_192, max: 1_073_741_824 }),
  "gossip.rateBytesPerSecondMax": size({
    default: streamLimits.rateBytesPerSecondDefault,
    min: streamLimits.rateBytesPerSecondMin,
    max: 1_099_511_627_776,
  }),
  "gossip.differences": flag({ default: true }),
  "gossip.handoverMs": duration({ default: lifecycleLimits.handoverMsDefault }),
  "gossip.keyFile": path({ emptyMeans: "no key", bytesMax: pathBytesMax }),
  "gossip.insecurePlaintext": flag({ default: false }),
  "gossip.faultDropRate": fraction({ default: 0, min: 0, max: 0.9 }),
  "sessions.bytesMax": size({
    default: 268_435_456,
    // A session of the largest size must fit beside the one that replaces it.
    min: 2 * protocolLimits.sessionBytesMax,
    max: 1_099_511_627_776,
  }),
  "sessions.countMax": integer({ default: entriesMax, min: 1, max: entriesMax }),
  "sessions.idleMs": duration({ default: 1_800_000 }),
  "sessions.absoluteMs": duration({ default: 0 }),
  "sessions.tombstoneRetentionMs": duration({
    default: 86_400_000,
    min: protocolLimits.tombstoneRetentionMsMin,
  }),
  "sessions.tombstonesMax": integer({ default: 1_000_000, min: 1, max: entriesMax }),
  "sessions.stubsMax": integer({ default: 4_000_000, min: 1, max: entriesMax }),
  "sessions.evictLast": list({
    allowed: `a list of at most ${limits.evictLastMax} patterns such as "token:*,refresh:*"`,
    max: limits.evictLastMax,
    accept: (pattern) => pattern !== "",
  }),
  "sessions.deferRenewals": flag({ default: true }),
  "sessions.directory": path({ emptyMeans: "none", bytesMax: directoryPathBytesMax }),
  "sessions.flushMs": duration({ default: 1_000, min: 10 }),
  "backing.url": text({
    default: "",
    allowed:
      'a URL without a password, such as "redis://host:6379", "rediss://user@one,two" or ' +
      '"redis+sentinel://one,two,three/master" (empty: no backing store)',
    accept: (url) => {
      const address = readEngineUrl(url);
      return url === "" || (typeof address !== "string" && address.password === undefined);
    },
  }),
  "backing.passwordFile": path({ emptyMeans: "none", bytesMax: pathBytesMax }),
  "backing.caFile": path({ emptyMeans: "the system's", bytesMax: pathBytesMax }),
  "log.level": choice({ default: "info", choices: logLevels, synonyms: { warning: "warn" } }),
};

export const configurationKeys: readonly ConfigurationKey[] =
  Object.keys(schema).filter(isConfigurationKey);

export function isConfigurationKey(key: string): key is ConfigurationKey {
  return Object.hasOwn(schema, key);
}

/** Names have only characters that need no escaping in logs, file names and metric labels. */
export function isName(candidate: string): boolean {
  return /^[A-Za-z0-9._-]+$/.test(candidate) && candidate.length <= protocolLimits.nodeNameBytesMax;
}

function name(options: {
  readonly default: string;
  readonly emptyMeans?: string;
}): Setting<string> {
  const empty = options.emptyMeans === undefined ? "" : ` (empty: ${options.emptyMeans})`;
  return text({
    default: options.default,
    allowed: `1 to ${protocolLimits.nodeNameBytesMax} letters, digits, dots, dashes or underscores${empty}`,
    accept: (given) => isName(given) || (given === "" && options.emptyMeans !== undefined),
  });
}

/** A setting for a file mode. No allowed mode gives any permission to other users. */
function mode(options: {
  readonly default: string;
  readonly ownerOnly: string;
  readonly pattern: RegExp;
}): Setting<string> {
  return text({
    default: options.default,
    allowed:
      `"${options.default}" (owner and group), "${options.ownerOnly}" (owner) or another octal ` +
      "text that has nothing for others; who else is to use the socket belongs into its group",
    accept: (given) => options.pattern.test(given),
  });
}

/** Checks only the syntax, since the interface may appear later. */
function isInterfaceChoice(interfaceChoice: string): boolean {
  if (/^[\d.]+$/.test(interfaceChoice)) return isIpv4Address(interfaceChoice);
  if (interfaceChoice.includes(":")) return isIpv6Address(interfaceChoice);
  return /^[^\p{C}\p{Z}](?:[^\p{C}]{0,62}[^\p{C}\p{Z}])?$/u.test(interfaceChoice);
}
