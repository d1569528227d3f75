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
    meaning: "The name of this node, as it appears in logs, metrics and the output of commands.",
  }),
  cluster: name({
    default: "default",
    sameOnAllNodes: "must",
    meaning: "The name of the cluster. A node ignores all nodes that have another cluster name.",
  }),
  "local.socket": path({
    emptyMeans: "the default place",
    bytesMax: socketPathBytesMax,
    sameOnAllNodes: "no",
    meaning:
      "The path of the Unix socket through which Node apps and `sessioncast` commands reach the sidecar. The [default path](files.md#the-default-path) depends on the sidecar's user.",
  }),
  "local.socketMode": mode({
    default: "0660",
    ownerOnly: "0600",
    pattern: socketModes,
    forms: socketModeForms,
    sameOnAllNodes: "no",
    meaning:
      "The file mode of `local.socket` and `local.redisSocket`. Anyone who [can open these sockets](../network-and-keys.md#who-may-use-the-socket) can read and change all sessions.",
  }),
  "local.directoryMode": mode({
    default: "0750",
    ownerOnly: "0700",
    pattern: directoryModes,
    forms: "`0700` to `0770`, nothing for others",
    sameOnAllNodes: "no",
    meaning: "The file mode of any directory that the sidecar creates for a socket.",
  }),
  "local.insecureDirectory": flag({
    default: false,
    sameOnAllNodes: "no",
    meaning:
      "With `true`, the sidecar accepts a [world-writable directory](files.md#unsafe-paths) for its sockets and session files. Any user of the host could then replace the socket, and receive the apps' sessions.",
  }),
  "local.statsSocket": path({
    emptyMeans: "none",
    bytesMax: socketPathBytesMax,
    sameOnAllNodes: "no",
    meaning:
      "The path of an extra Unix socket [for monitoring tools](../network-and-keys.md#who-may-use-the-socket). This socket reveals no session ids or values.",
  }),
  "local.statsSocketMode": mode({
    default: "0660",
    ownerOnly: "0600",
    pattern: socketModes,
    forms: socketModeForms,
    sameOnAllNodes: "no",
    meaning: "The file mode of `local.statsSocket`, the socket for monitoring tools.",
  }),
  "local.redisSocket": path({
    emptyMeans: "none",
    bytesMax: socketPathBytesMax,
    sameOnAllNodes: "no",
    meaning:
      "The path of a Unix socket on which the sidecar serves [Redis clients](../redis-clients.md). `local.socketMode` sets its file mode.",
  }),
  "local.redisPort": loopbackAddress({
    sameOnAllNodes: "no",
    meaning:
      "A TCP port on loopback, for Redis clients that cannot use a Unix socket. The port needs a password, from `local.redisPasswordFile` or `local.redisPassword`.",
  }),
  "local.redisPasswordFile": path({
    emptyMeans: "none",
    bytesMax: pathBytesMax,
    sameOnAllNodes: "no",
    meaning:
      "The path of a file with the password that Redis clients must give on `local.redisPort`.",
  }),
  "local.redisPassword": secret({
    sameOnAllNodes: "no",
    meaning:
      "The password that Redis clients must give on `local.redisPort`. Use it in place of `local.redisPasswordFile` where you cannot provide a file.",
  }),
  "local.redisConsistency": choice({
    default: "all",
    choices: ["all", "local"],
    sameOnAllNodes: "should",
    meaning:
      "With `all`, a Redis client's write returns when all reachable nodes have it. With `local`, the write returns at once, so the next request may miss it on another node. `local` also makes locks and counters atomic only among the clients of one node.",
  }),
  "local.redisDatabases": choice({
    default: "separate",
    choices: ["separate", "shared"],
    sameOnAllNodes: "should",
    meaning:
      "With `separate`, each database number that a Redis client can `SELECT` has its own keys, as in Redis. With `shared`, all numbers refer to one database.",
  }),
  "local.redisLogoutRules": list({
    allowed:
      'a list such as "never=shop:sess:*,off=sess:cache:*"; the rules are never, spring, connection, request, pool and off',
    itemsMax: limits.redisLogoutRulesMax,
    accept: (entry) => /^(?:never|spring|connection|request|pool|off)=./i.test(entry),
    emptyMeans: "the defaults",
    sameOnAllNodes: "should",
    meaning:
      "Your own [logout rules](logout-rules.md), each written as `rule=pattern`. They keep a slow request from undoing a logout.",
  }),
  "local.busyPollMicros": integer({
    default: 50,
    min: 0,
    max: 10_000,
    sameOnAllNodes: "no",
    meaning:
      "How many microseconds the sidecar [polls for the next request](resource-use.md#busy-polling) before it sleeps, while an app sends requests back to back. 0 turns polling off.",
  }),
  "local.lingerMs": duration({
    default: limits.lingerMsDefault,
    sameOnAllNodes: "no",
    meaning:
      "How long the sidecar waits at most, [after SIGTERM](lifecycle.md#shutdown), for its apps to disconnect. The last node with sessions also waits this long for a new node to appear. The [grace period](../operating.md#the-grace-period) must cover it.",
  }),
  "gossip.mode": choice({
    default: "multicast",
    choices: gossipModes,
    sameOnAllNodes: "should",
    meaning:
      "How this node sends a change to the other nodes. `multicast` sends one datagram to the multicast group. `unicast` sends one datagram to each node, and needs `gossip.peers`.",
  }),
  "gossip.peers": hosts({
    emptyMeans: "multicast finds them",
    sameOnAllNodes: "no",
    meaning:
      "The host names or addresses at which this node looks for the other nodes. You need this list on a [network without multicast](../network-and-keys.md#without-multicast).",
  }),
  "gossip.readyPeers": hosts({
    emptyMeans: "none",
    sameOnAllNodes: "no",
    meaning:
      "DNS names that resolve only to nodes that are ready, such as a Kubernetes Service of the ready pods. A starting node [waits for those nodes](lifecycle.md#startup) without a time limit, so that it does not serve without their sessions.",
  }),
  "gossip.nodesExpected": integer({
    default: 0,
    min: 0,
    max: protocolLimits.peersMax + 1,
    sameOnAllNodes: "should",
    meaning:
      "How many nodes the cluster should have, including this node. If fewer are up for a minute, the node warns with `nodes_missing`. With 0, that warning comes only when a known peer dies and is not replaced. A cluster supports up to 64 nodes, although this setting accepts more.",
  }),
  "gossip.nodesMin": integer({
    default: 1,
    min: 0,
    max: protocolLimits.peersMax + 1,
    sameOnAllNodes: "should",
    meaning:
      "How many nodes this node must reach, counting itself. With fewer, the node is not ready and its apps get errors. A value above half of your nodes [lets only one side of a partition serve](../guarantees.md#errors-instead-of-stale-reads), but the cluster then survives fewer failed nodes.",
  }),
  "gossip.discoveryMs": duration({
    default: membershipLimits.discoveryMsDefault,
    sameOnAllNodes: "no",
    meaning:
      "How long a [starting node](lifecycle.md#startup) waits at most for other nodes that may have sessions but do not answer. A sidecar with [its user's disk](files.md#the-users-files) has a shorter default.",
  }),
  "gossip.group": text({
    default: "239.255.83.67",
    allowed: "a multicast address (224.0.0.0 to 239.255.255.255, or of IPv6, such as ff15::5343)",
    accept: isMulticastAddress,
    forms: "`224.0.0.0` to `239.255.255.255`, or IPv6 such as `ff15::5343`",
    sameOnAllNodes: "must",
    meaning:
      "The address of the multicast group that the nodes send to. An IPv6 address makes the nodes use IPv6.",
  }),
  "gossip.port": integer({
    default: 45_883,
    min: 1,
    max: 65_535,
    sameOnAllNodes: "must",
    meaning:
      "The UDP port for the traffic between nodes, both multicast and unicast. [Firewalls](../network-and-keys.md#firewalls) must allow this port.",
  }),
  "gossip.interface": text({
    default: "loopback",
    allowed: '"loopback", "auto", the name of an interface, or an address or subnet of this host',
    accept: isInterfaceChoice,
    forms: "`loopback`, `auto`, an interface name, an address or subnet of this host",
    sameOnAllNodes: "no",
    meaning:
      "The network interface through which this node reaches the other nodes. With `loopback`, it reaches only nodes on the same host. With `auto`, the node [chooses an interface](../network-and-keys.md#the-interface).",
  }),
  "gossip.ttl": integer({
    default: 1,
    min: 0,
    max: 255,
    sameOnAllNodes: "should",
    meaning:
      "The time to live (hop limit) of multicast datagrams. 0 keeps them on this host, and 1 on the local network. A higher value lets them cross routers.",
  }),
  "gossip.receiveBufferBytes": size({
    default: 4_194_304,
    min: 8_192,
    max: 1_073_741_824,
    sameOnAllNodes: "no",
    meaning:
      "The size of the UDP receive buffer that the node asks the kernel for. A larger buffer loses fewer datagrams in a burst, and uses more memory.",
  }),
  "gossip.rateBytesPerSecondMax": size({
    default: streamLimits.rateBytesPerSecondDefault,
    min: streamLimits.rateBytesPerSecondMin,
    max: 1_099_511_627_776,
    sameOnAllNodes: "no",
    meaning:
      "How many bytes a second this node may send to the other nodes, counting each unicast copy. If apps write faster, their changes wait, and several changes to one session are then sent as one. A higher rate costs the receivers CPU, and they lose datagrams if they cannot keep up.",
  }),
  "gossip.differences": flag({
    default: true,
    sameOnAllNodes: "no",
    meaning:
      "With `true`, the node sends only the changed parts of a value, which saves bandwidth. The sizes of the encrypted datagrams then [reveal something about the changes](../../../SECURITY.md#limits). With `false`, the node sends the whole value.",
  }),
  "gossip.handoverMs": duration({
    default: lifecycleLimits.handoverMsDefault,
    sameOnAllNodes: "no",
    meaning:
      "How long a [stopping node](lifecycle.md#shutdown) waits at most until another node has all its sessions and logouts. The [grace period](../operating.md#the-grace-period) must cover it.",
  }),
  "gossip.keyFile": path({
    emptyMeans: "the user's own key",
    bytesMax: pathBytesMax,
    sameOnAllNodes: "no",
    meaning:
      "The path of the file with the cluster's [encryption keys](../network-and-keys.md#keys). The path may differ between nodes, but the content must be the same. Without this setting, the node uses [a key of its user](files.md#the-users-files), and sends nothing to other hosts.",
  }),
  "gossip.key": secret({
    sameOnAllNodes: "must",
    meaning:
      "The content of the cluster's key file. Use it in place of `gossip.keyFile` on a platform that [passes secrets as environment variables](../containers.md#secrets).",
  }),
  "gossip.insecurePlaintext": flag({
    default: false,
    sameOnAllNodes: "must",
    meaning:
      "With `true`, a node uses no key, and may talk to other hosts, unencrypted. Use it only in a lab, because anyone on the network can then read and forge sessions.",
  }),
  "gossip.faultDropRate": fraction({
    default: 0,
    min: 0,
    max: 0.9,
    sameOnAllNodes: "no",
    meaning:
      "The fraction of incoming datagrams that the node drops on purpose, to simulate a bad network in a drill. Never set it in production.",
  }),
  "sessions.bytesMax": size({
    default: 268_435_456,
    // The largest session of a small store must fit beside the one that replaces it.
    min: 2 * protocolLimits.smallRecordBytesMax,
    max: 1_099_511_627_776,
    sameOnAllNodes: "should",
    meaning:
      "How much memory the node may use for sessions and other keys. At this limit, the node [evicts](../storage.md#eviction) some of them. If you raise it, also raise the [memory limit of the process](../sizing.md#memory), which must be well above this value.",
  }),
  "sessions.countMax": integer({
    default: entriesMax,
    min: 1,
    max: entriesMax,
    sameOnAllNodes: "should",
    meaning:
      "How many sessions and other keys the node may hold in memory. At this limit, the node [evicts](../storage.md#eviction) some of them, as it does at `sessions.bytesMax`.",
  }),
  "sessions.sessionBytesMax": size({
    default: protocolLimits.sessionBytesMax,
    min: protocolLimits.smallRecordBytesMax,
    max: protocolLimits.sessionBytesMax,
    sameOnAllNodes: "should",
    meaning:
      "The size limit of one session, or of one field if the session is a Redis hash. [Lower it](large-sessions.md#lowering-the-limit) if large sessions hold up other users.",
  }),
  "sessions.idleMs": duration({
    default: 1_800_000,
    sameOnAllNodes: "should",
    meaning:
      "The default idle timeout of sessions that the Node client or `sessioncast set` creates. It [does not apply](../lifetimes.md) to stores or Redis clients. 0 means no idle timeout.",
  }),
  "sessions.absoluteMs": duration({
    default: 0,
    sameOnAllNodes: "should",
    meaning:
      "How long after its creation a session or Redis key expires, even if it is in use. A longer cookie `maxAge` or Redis TTL [does not override this limit](../lifetimes.md). 0 means no limit.",
  }),
  "sessions.tombstoneRetentionMs": duration({
    default: 86_400_000,
    min: protocolLimits.tombstoneRetentionMsMin,
    sameOnAllNodes: "should",
    meaning:
      "How long after a logout the nodes refuse a slow request's save of that session. They also [remember the logout](consistency.md#a-node-that-was-away-for-long) for at least this long, so a higher value costs memory. If the nodes have different values, the longest applies.",
  }),
  "sessions.tombstonesMax": integer({
    default: 1_000_000,
    min: 1,
    max: entriesMax,
    sameOnAllNodes: "should",
    meaning:
      "How many deleted sessions the node remembers. Each of them [takes memory](../sizing.md#memory). Above this limit, the node [forgets the oldest](../storage.md#limits-on-stubs-and-tombstones).",
  }),
  "sessions.stubsMax": integer({
    default: 4_000_000,
    min: 1,
    max: entriesMax,
    sameOnAllNodes: "no",
    meaning:
      "How many [stubs](../storage.md#limits-on-stubs-and-tombstones) the node keeps. A stub is a note that a session exists, although this node has evicted it.",
  }),
  "sessions.evictLast": list({
    allowed: `a list of at most ${limits.evictLastMax} patterns such as "token:*,refresh:*"`,
    itemsMax: limits.evictLastMax,
    accept: (pattern) => pattern !== "",
    emptyMeans: "none",
    sameOnAllNodes: "should",
    meaning:
      "Patterns of keys that are costly to lose, such as API tokens. A full node [evicts](../storage.md#eviction) them as late as the sessions of returning users.",
  }),
  "sessions.deferRenewals": flag({
    default: true,
    sameOnAllNodes: "no",
    meaning:
      "With `true`, the node acknowledges a [write that only extends a session's TTL](consistency.md#renewals) at once. With `false`, the node treats a renewal like any other write.",
  }),
  "sessions.directory": path({
    emptyMeans: "none, or the default disk",
    bytesMax: directoryPathBytesMax,
    sameOnAllNodes: "no",
    meaning:
      "The directory in which the node keeps [sessions on disk](../storage.md#on-disk), so that they survive a restart of all nodes. The files are encrypted, so the node also needs `gossip.keyFile` or `gossip.key`.",
  }),
  "sessions.defaultDisk": flag({
    default: true,
    sameOnAllNodes: "no",
    meaning:
      "Whether a `sessioncast start` that is given no key, no `local.socket` and no `gossip.insecurePlaintext` keeps its sessions in [its user's state folder](files.md#the-users-files). With `false`, they end when that sidecar stops.",
  }),
  "sessions.flushMs": duration({
    default: 1_000,
    min: 10,
    sameOnAllNodes: "no",
    meaning:
      "How long a change waits at most before the node writes it to `sessions.directory`. With a higher value, a crash of all nodes loses more of the latest changes.",
  }),
  "backing.url": text({
    default: "",
    allowed:
      'a URL without a password, such as "redis://host:6379", "rediss://user@one,two" or ' +
      '"redis+sentinel://one,two,three/master"',
    accept: (url) => {
      const address = readEngineUrl(url);
      if (typeof address === "string") return url === "";
      return (address.password ?? address.sentinelPassword) === undefined;
    },
    emptyMeans: "no backing store",
    sameOnAllNodes: "must",
    meaning:
      "The URL of the Valkey or Redis server that holds all sessions as the cluster's [backing store](../storage.md#backing-store). The stored sessions are encrypted, so the node also needs `gossip.keyFile` or `gossip.key`.",
  }),
  "backing.passwordFile": path({
    emptyMeans: "none",
    bytesMax: pathBytesMax,
    sameOnAllNodes: "no",
    meaning: "The path of a file with the password for the server in `backing.url`.",
  }),
  "backing.password": secret({
    sameOnAllNodes: "no",
    meaning:
      "The password for the server in `backing.url`. Use it in place of `backing.passwordFile` where you cannot provide a file.",
  }),
  "backing.caFile": path({
    emptyMeans: "the system's",
    bytesMax: pathBytesMax,
    sameOnAllNodes: "no",
    meaning:
      "The path of a PEM file with the CA certificates that the node trusts when `backing.url` uses TLS (`rediss://`).",
  }),
  "log.level": choice({
    default: "info",
    choices: logLevels,
    synonyms: { warning: "warn" },
    sameOnAllNodes: "no",
    meaning: "The lowest level of [events](warnings.md#log-events) that the sidecar logs.",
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
