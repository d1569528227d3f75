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
  type Description,
  duration,
  flag,
  fraction,
  integer,
  list,
  path,
  type Setting,
  secret,
  size,
  text,
} from "./setting-kinds.ts";

const gossipModes: readonly GossipMode[] = ["multicast", "unicast"];
export const logLevels = ["debug", "info", "warn", "error"] as const;
export type LogLevel = (typeof logLevels)[number];

/** A key as it is printed and looked up: `gossip.port`. */
export type ConfigurationKey = keyof typeof schema;

/** The part of a key before its dot, or the whole key if it has none. */
export type Section<Key = ConfigurationKey> = Key extends `${infer Start}.${string}` ? Start : Key;

type ValueOf<Key extends ConfigurationKey> = (typeof schema)[Key]["default"];

/** The values of all keys, nested as in the file: `configuration.gossip.port`. */
export type Configuration = {
  readonly [Start in Section]: Start extends ConfigurationKey
    ? ValueOf<Start>
    : {
        readonly [Key in ConfigurationKey as Key extends `${Start}.${infer Name}`
          ? Name
          : never]: ValueOf<Key>;
      };
};

/** A JavaScript Map holds 2^24 entries; a store that may grow beyond would fail under load. */
const entriesMax = 16_000_000;
/** `sun_path` is 104 bytes on BSD and macOS and 108 on Linux, with the closing zero. */
const socketPathBytesMax = 103;
/** The session directory holds a lock socket, whose name takes up to eight characters. */
const directoryPathBytesMax = socketPathBytesMax - 8;
/** The owner may always read and write. Execute bits mean nothing on a socket. */
const socketModes = /^0?6[0246]0$/;
const socketModeForms = "`0600`, `0620`, `0640`, `0660`";
const directoryModes = /^0?7[0-7]0$/;
/** `PATH_MAX` of Linux, without the closing zero. */
const pathBytesMax = 4_095;

/**
 * Declares what an operator may choose; everything else is a limit, in a `limits.ts`. The type
 * `Configuration` is derived from this table, and `npm run generate` makes config/sessioncast.json
 * and the tables of the configuration reference from it.
 */
export const schema = {
  node: name({
    default: "",
    emptyMeans: "the host name",
    sameOnAllNodes: "must differ",
    meaning: "Name of this node.",
  }),
  cluster: name({
    default: "default",
    sameOnAllNodes: "must",
    meaning: "Cluster name. Nodes of other clusters are ignored.",
  }),
  "local.socket": path({
    emptyMeans: "the default place",
    bytesMax: socketPathBytesMax,
    sameOnAllNodes: "no",
    meaning: "Unix socket for apps and commands.",
  }),
  "local.socketMode": mode({
    default: "0660",
    ownerOnly: "0600",
    pattern: socketModes,
    forms: socketModeForms,
    sameOnAllNodes: "no",
    meaning:
      "File mode of the socket, which [controls access](../network-and-keys.md#who-may-use-the-socket).",
  }),
  "local.directoryMode": mode({
    default: "0750",
    ownerOnly: "0700",
    pattern: directoryModes,
    forms: "`0700` to `0770`, nothing for others",
    sameOnAllNodes: "no",
    meaning: "Mode of directories that the sidecar creates for a socket.",
  }),
  "local.insecureDirectory": flag({
    default: false,
    sameOnAllNodes: "no",
    meaning:
      "Accepts [world-writable](files.md#unsafe-paths) directories for sockets and sessions.",
  }),
  "local.statsSocket": path({
    emptyMeans: "none",
    bytesMax: socketPathBytesMax,
    sameOnAllNodes: "no",
    meaning:
      "A second socket, [for monitoring only](../network-and-keys.md#who-may-use-the-socket).",
  }),
  "local.statsSocketMode": mode({
    default: "0660",
    ownerOnly: "0600",
    pattern: socketModes,
    forms: socketModeForms,
    sameOnAllNodes: "no",
    meaning: "File mode of the stats socket.",
  }),
  "local.redisSocket": path({
    emptyMeans: "none",
    bytesMax: socketPathBytesMax,
    sameOnAllNodes: "no",
    meaning: "Socket for [Redis clients](../redis-clients.md). It also uses `local.socketMode`.",
  }),
  "local.redisPort": loopbackAddress({
    sameOnAllNodes: "no",
    meaning: "Loopback port for Redis clients that cannot use a Unix socket. Needs a password.",
  }),
  "local.redisPasswordFile": path({
    emptyMeans: "none",
    bytesMax: pathBytesMax,
    sameOnAllNodes: "no",
    meaning: "File with the password for that port.",
  }),
  "local.redisPassword": secret({ sameOnAllNodes: "no", meaning: "That password itself." }),
  "local.redisConsistency": choice({
    default: "all",
    choices: ["all", "local"],
    sameOnAllNodes: "should",
    meaning: "With `local`, Redis writes do not wait for peers, and are atomic on this node only.",
  }),
  "local.redisDatabases": choice({
    default: "separate",
    choices: ["separate", "shared"],
    sameOnAllNodes: "should",
    meaning: "With `shared`, all `SELECT` numbers refer to one database.",
  }),
  "local.redisLogoutRules": list({
    allowed:
      'a list such as "never=shop:sess:*,off=sess:cache:*"; the rules are never, spring, connection, request, pool and off',
    itemsMax: limits.redisLogoutRulesMax,
    accept: (entry) => /^(?:never|spring|connection|request|pool|off)=./i.test(entry),
    emptyMeans: "the defaults",
    sameOnAllNodes: "should",
    meaning:
      "Which keys are sessions, so that a [write after a logout](logout-rules.md) is dropped.",
  }),
  "local.busyPollMicros": integer({
    default: 50,
    min: 0,
    max: 10_000,
    sameOnAllNodes: "no",
    meaning: "How long to [poll](../sizing.md#busy-polling) for the next request; 0 disables it.",
  }),
  "local.lingerMs": duration({
    default: limits.lingerMsDefault,
    sameOnAllNodes: "no",
    meaning:
      "Longest wait after SIGTERM for apps to disconnect, or for a successor. See [shutdown](../operating.md#shutdown).",
  }),
  "gossip.mode": choice({
    default: "multicast",
    choices: gossipModes,
    sameOnAllNodes: "should",
    meaning: "Send one datagram to the multicast group, or one to each peer.",
  }),
  "gossip.peers": hosts({
    emptyMeans: "multicast finds them",
    sameOnAllNodes: "no",
    meaning:
      "Addresses of the other nodes. See [without multicast](../network-and-keys.md#without-multicast).",
  }),
  "gossip.readyPeers": hosts({
    emptyMeans: "none",
    sameOnAllNodes: "no",
    meaning:
      "Names that resolve to only the ready nodes of `gossip.peers`. A new node [waits for these](../operating.md#startup) without a time limit.",
  }),
  "gossip.nodesExpected": integer({
    default: 0,
    min: 0,
    max: protocolLimits.peersMax + 1,
    sameOnAllNodes: "should",
    meaning:
      "Intended cluster size, including this node. The node warns after a minute with fewer. With 0 it misses only nodes that it has met.",
  }),
  "gossip.nodesMin": integer({
    default: 1,
    min: 0,
    max: protocolLimits.peersMax + 1,
    sameOnAllNodes: "should",
    meaning:
      "With fewer reachable nodes, including this one, the node is not ready and apps get errors. See [partitions](../guarantees.md#partitions).",
  }),
  "gossip.discoveryMs": duration({
    default: membershipLimits.discoveryMsDefault,
    sameOnAllNodes: "no",
    meaning:
      "Longest wait at [startup](../operating.md#startup) for members that may exist. Then the node serves and warns.",
  }),
  "gossip.group": text({
    default: "239.255.83.67",
    allowed: "a multicast address (224.0.0.0 to 239.255.255.255, or of IPv6, such as ff15::5343)",
    accept: isMulticastAddress,
    forms: "`224.0.0.0` to `239.255.255.255`, or IPv6 such as `ff15::5343`",
    sameOnAllNodes: "must",
    meaning: "Multicast group. Its address selects IPv4 or IPv6.",
  }),
  "gossip.port": integer({
    default: 45_883,
    min: 1,
    max: 65_535,
    sameOnAllNodes: "must",
    meaning:
      "Port of the group and of this node. [Firewalls](../network-and-keys.md#firewalls) must allow it.",
  }),
  "gossip.interface": text({
    default: "loopback",
    allowed: '"loopback", "auto", the name of an interface, or an address or subnet of this host',
    accept: isInterfaceChoice,
    forms: "`loopback`, `auto`, an interface name, an address or subnet of this host",
    sameOnAllNodes: "no",
    meaning:
      "Network to the peers. `loopback` is this machine only; `auto` [picks one](../network-and-keys.md#the-interface).",
  }),
  "gossip.ttl": integer({
    default: 1,
    min: 0,
    max: 255,
    sameOnAllNodes: "should",
    meaning:
      "Multicast TTL: 0 stays on this host, 1 on the local network, and more crosses routers.",
  }),
  "gossip.receiveBufferBytes": size({
    default: 4_194_304,
    min: 8_192,
    max: 1_073_741_824,
    sameOnAllNodes: "no",
    meaning: "Requested UDP receive buffer. It uses memory, and the system may grant less.",
  }),
  "gossip.rateBytesPerSecondMax": size({
    default: streamLimits.rateBytesPerSecondDefault,
    min: streamLimits.rateBytesPerSecondMin,
    max: 1_099_511_627_776,
    sameOnAllNodes: "no",
    meaning:
      "Send rate limit, including unicast copies. Changes that must wait are merged. A higher rate costs receivers CPU, and causes loss if they cannot keep up.",
  }),
  "gossip.differences": flag({
    default: true,
    sameOnAllNodes: "no",
    meaning:
      "Sends a changed value as a difference from its last version. See [what sizes reveal](../../../SECURITY.md#limits).",
  }),
  "gossip.handoverMs": duration({
    default: lifecycleLimits.handoverMsDefault,
    sameOnAllNodes: "no",
    meaning:
      "Longest wait at [shutdown](../operating.md#shutdown) for another node to have all sessions and logouts.",
  }),
  "gossip.keyFile": path({
    emptyMeans: "no key",
    bytesMax: pathBytesMax,
    sameOnAllNodes: "no",
    meaning:
      "File with the [encryption keys](../network-and-keys.md#keys); its content must match on all nodes. Without it no datagram leaves this host.",
  }),
  "gossip.key": secret({
    sameOnAllNodes: "must",
    meaning: "The [content of that file](../containers.md#secrets).",
  }),
  "gossip.insecurePlaintext": flag({
    default: false,
    sameOnAllNodes: "must",
    meaning:
      "Allows unencrypted traffic to other hosts. For labs only: anyone on the network can read and forge sessions.",
  }),
  "gossip.faultDropRate": fraction({
    default: 0,
    min: 0,
    max: 0.9,
    sameOnAllNodes: "no",
    meaning: "Fraction of incoming datagrams to drop, for drills. Never set it in production.",
  }),
  "sessions.bytesMax": size({
    default: 268_435_456,
    // The largest session of a small store must fit beside the one that replaces it.
    min: 2 * protocolLimits.smallRecordBytesMax,
    max: 1_099_511_627_776,
    sameOnAllNodes: "should",
    meaning:
      "Memory limit for sessions, beyond which the node [evicts](../storage.md#eviction). The process [needs more](../sizing.md#memory).",
  }),
  "sessions.countMax": integer({
    default: entriesMax,
    min: 1,
    max: entriesMax,
    sameOnAllNodes: "should",
    meaning: "The same limit as a number of sessions.",
  }),
  "sessions.idleMs": duration({
    default: 1_800_000,
    sameOnAllNodes: "should",
    meaning: "Idle timeout, unless the app sets its own; 0 means never.",
  }),
  "sessions.absoluteMs": duration({
    default: 0,
    sameOnAllNodes: "should",
    meaning: "Maximum lifetime from creation, unless the app sets its own; 0 means unlimited.",
  }),
  "sessions.tombstoneRetentionMs": duration({
    default: 86_400_000,
    min: protocolLimits.tombstoneRetentionMsMin,
    sameOnAllNodes: "should",
    meaning:
      "How long a deleted id is refused, and the least time for which it is remembered. The longest value in the cluster applies.",
  }),
  "sessions.tombstonesMax": integer({
    default: 1_000_000,
    min: 1,
    max: entriesMax,
    sameOnAllNodes: "should",
    meaning: "How many deleted sessions the node remembers, at up to 100 bytes each.",
  }),
  "sessions.stubsMax": integer({
    default: 4_000_000,
    min: 1,
    max: entriesMax,
    sameOnAllNodes: "no",
    meaning:
      "How many [evicted](../storage.md#eviction) sessions the node keeps track of, at 32 bytes each.",
  }),
  "sessions.evictLast": list({
    allowed: `a list of at most ${limits.evictLastMax} patterns such as "token:*,refresh:*"`,
    itemsMax: limits.evictLastMax,
    accept: (pattern) => pattern !== "",
    emptyMeans: "none",
    sameOnAllNodes: "should",
    meaning:
      "Keys that a full node [keeps](../storage.md#eviction) like the sessions of returning users.",
  }),
  "sessions.deferRenewals": flag({
    default: true,
    sameOnAllNodes: "no",
    meaning: "Sends [TTL renewals](../guarantees.md#renewals) in batches, within a second.",
  }),
  "sessions.directory": path({
    emptyMeans: "none",
    bytesMax: directoryPathBytesMax,
    sameOnAllNodes: "no",
    meaning: "Where to keep [sessions on disk](../storage.md#on-disk). Needs a key.",
  }),
  "sessions.flushMs": duration({
    default: 1_000,
    min: 10,
    sameOnAllNodes: "no",
    meaning: "Longest time until a change is written to disk.",
  }),
  "backing.url": text({
    default: "",
    allowed:
      'a URL without a password, such as "redis://host:6379", "rediss://user@one,two" or ' +
      '"redis+sentinel://one,two,three/master"',
    accept: (url) => {
      const address = readEngineUrl(url);
      return url === "" || (typeof address !== "string" && address.password === undefined);
    },
    emptyMeans: "no backing store",
    sameOnAllNodes: "must",
    meaning:
      "The Valkey or Redis that serves as the [backing store](../storage.md#backing-store). Needs a key.",
  }),
  "backing.passwordFile": path({
    emptyMeans: "none",
    bytesMax: pathBytesMax,
    sameOnAllNodes: "no",
    meaning: "File with the backing store's password.",
  }),
  "backing.password": secret({ sameOnAllNodes: "no", meaning: "That password itself." }),
  "backing.caFile": path({
    emptyMeans: "the system's",
    bytesMax: pathBytesMax,
    sameOnAllNodes: "no",
    meaning: "CA certificates to trust with `rediss://`, in PEM.",
  }),
  "log.level": choice({
    default: "info",
    choices: logLevels,
    synonyms: { warning: "warn" },
    sameOnAllNodes: "no",
    meaning: "Lowest level that is logged.",
  }),
} as const;

export const configurationKeys: readonly ConfigurationKey[] =
  Object.keys(schema).filter(isConfigurationKey);

export function isConfigurationKey(key: string): key is ConfigurationKey {
  return Object.hasOwn(schema, key);
}

/** Names have only characters that need no escaping in logs, file names and metric labels. */
export function isName(candidate: string): boolean {
  return /^[A-Za-z0-9._-]+$/.test(candidate) && candidate.length <= protocolLimits.nodeNameBytesMax;
}

function name(options: Description & { readonly default: string }): Setting<string> {
  return text({
    ...options,
    allowed: `1 to ${protocolLimits.nodeNameBytesMax} letters, digits, dots, dashes or underscores`,
    accept: (given) => isName(given) || (given === "" && options.emptyMeans !== undefined),
  });
}

function hosts(options: Description & { readonly emptyMeans: string }): Setting<readonly string[]> {
  return list({
    ...options,
    allowed: `at most ${membershipLimits.seedsMax} of "host", "host:port", "[IPv6 address]:port"`,
    itemsMax: membershipLimits.seedsMax,
    accept: (peer) => readHostPort(peer, 1) !== undefined,
  });
}

/** A setting for a file mode. No allowed mode gives any permission to other users. */
function mode(
  options: Description & {
    readonly default: string;
    readonly ownerOnly: string;
    readonly pattern: RegExp;
  },
): Setting<string> {
  return text({
    ...options,
    allowed:
      `"${options.default}" (owner and group), "${options.ownerOnly}" (owner) or another octal ` +
      "text that has nothing for others; who else is to use the socket belongs into its group",
    accept: (given) => options.pattern.test(given),
  });
}

/** Checks only the syntax, since the interface may appear later. */
function isInterfaceChoice(interfaceChoice: string): boolean {
  const [, base, bits] = /^([\d.]+|.*:.*)\/(\d+)$/.exec(interfaceChoice) ?? [];
  if (base !== undefined) {
    return isIpv4Address(base) ? Number(bits) <= 32 : isIpv6Address(base) && Number(bits) <= 128;
  }
  if (/^[\d.]+$/.test(interfaceChoice)) return isIpv4Address(interfaceChoice);
  if (interfaceChoice.includes(":")) return isIpv6Address(interfaceChoice);
  return /^[^\p{C}\p{Z}](?:[^\p{C}]{0,62}[^\p{C}\p{Z}])?$/u.test(interfaceChoice);
}
