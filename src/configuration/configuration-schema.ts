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
const socketMode = mode({
  default: "0660",
  ownerOnly: "0600",
  pattern: /^0?6[0246]0$/,
  forms: "`0600`, `0620`, `0640`, `0660`",
});

/**
 * Declares what an operator may choose; everything else is a limit, in a `limits.ts`. The type
 * `Configuration` is derived from this table, and `npm run generate` makes config/sessioncast.json
 * and the tables of the configuration reference from it. What a key means is written in that page.
 */
export const schema = {
  node: name({
    default: "",
    emptyMeans: "the host name",
    sameOnAllNodes: "must differ",
  }),
  cluster: name({
    default: "default",
    sameOnAllNodes: "must",
  }),
  "local.socket": path("the default place", socketPathBytesMax),
  "local.socketMode": socketMode,
  "local.directoryMode": mode({
    default: "0750",
    ownerOnly: "0700",
    pattern: /^0?7[0-7]0$/,
    forms: "`0700` to `0770`, nothing for others",
  }),
  "local.insecureDirectory": flag({ default: false }),
  "local.statsSocket": path("none", socketPathBytesMax),
  "local.statsSocketMode": socketMode,
  "local.redisSocket": path("none", socketPathBytesMax),
  "local.redisPort": loopbackAddress(),
  "local.redisPasswordFile": path("none"),
  "local.redisPassword": secret(),
  "local.redisConsistency": choice({
    default: "all",
    choices: ["all", "local"],
    sameOnAllNodes: "should",
  }),
  "local.redisDatabases": choice({
    default: "separate",
    choices: ["separate", "shared"],
    sameOnAllNodes: "should",
  }),
  "local.redisLogoutRules": list({
    allowed:
      'a list such as "never=shop:sess:*,off=sess:cache:*"; the rules are never, spring, connection, request, pool and off',
    itemsMax: limits.redisLogoutRulesMax,
    accept: (entry) => /^(?:never|spring|connection|request|pool|off)=./i.test(entry),
    emptyMeans: "the defaults",
    sameOnAllNodes: "should",
  }),
  "local.busyPollMicros": integer({
    default: 50,
    min: 0,
    max: 10_000,
  }),
  "local.lingerMs": duration({ default: limits.lingerMsDefault }),
  "gossip.mode": choice({
    default: "multicast",
    choices: gossipModes,
    sameOnAllNodes: "should",
  }),
  "gossip.peers": hosts("multicast finds them"),
  "gossip.readyPeers": hosts("none"),
  "gossip.nodesExpected": integer({
    default: 0,
    min: 0,
    max: protocolLimits.peersMax + 1,
    sameOnAllNodes: "should",
  }),
  "gossip.nodesMin": integer({
    default: 1,
    min: 0,
    max: protocolLimits.peersMax + 1,
    sameOnAllNodes: "should",
  }),
  "gossip.discoveryMs": duration({ default: membershipLimits.discoveryMsDefault }),
  "gossip.group": text({
    default: "239.255.83.67",
    allowed: "a multicast address (224.0.0.0 to 239.255.255.255, or of IPv6, such as ff15::5343)",
    accept: isMulticastAddress,
    forms: "`224.0.0.0` to `239.255.255.255`, or IPv6 such as `ff15::5343`",
    sameOnAllNodes: "must",
  }),
  "gossip.port": integer({
    default: 45_883,
    min: 1,
    max: 65_535,
    sameOnAllNodes: "must",
  }),
  "gossip.interface": text({
    default: "loopback",
    allowed: '"loopback", "auto", the name of an interface, or an address or subnet of this host',
    accept: isInterfaceChoice,
    forms: "`loopback`, `auto`, an interface name, an address or subnet of this host",
  }),
  "gossip.ttl": integer({
    default: 1,
    min: 0,
    max: 255,
    sameOnAllNodes: "should",
  }),
  "gossip.receiveBufferBytes": size({
    default: 4_194_304,
    min: 8_192,
    max: 1_073_741_824,
  }),
  "gossip.rateBytesPerSecondMax": size({
    default: streamLimits.rateBytesPerSecondDefault,
    min: streamLimits.rateBytesPerSecondMin,
    max: 1_099_511_627_776,
  }),
  "gossip.differences": flag({ default: true }),
  "gossip.handoverMs": duration({ default: lifecycleLimits.handoverMsDefault }),
  "gossip.keyFile": path("the user's own key"),
  "gossip.key": secret({
    sameOnAllNodes: "must",
  }),
  "gossip.insecurePlaintext": flag({
    default: false,
    sameOnAllNodes: "must",
  }),
  "gossip.faultDropRate": fraction({
    default: 0,
    min: 0,
    max: 0.9,
  }),
  "sessions.bytesMax": size({
    default: 268_435_456,
    // The largest session of a small store must fit beside the one that replaces it.
    min: 2 * protocolLimits.smallRecordBytesMax,
    max: 1_099_511_627_776,
    sameOnAllNodes: "should",
  }),
  "sessions.countMax": integer({
    default: entriesMax,
    min: 1,
    max: entriesMax,
    sameOnAllNodes: "should",
  }),
  "sessions.sessionBytesMax": size({
    default: protocolLimits.sessionBytesMax,
    min: protocolLimits.smallRecordBytesMax,
    max: protocolLimits.sessionBytesMax,
    sameOnAllNodes: "should",
  }),
  "sessions.idleMs": duration({
    default: 1_800_000,
    sameOnAllNodes: "should",
  }),
  "sessions.absoluteMs": duration({
    default: 0,
    sameOnAllNodes: "should",
  }),
  "sessions.tombstoneRetentionMs": duration({
    default: 86_400_000,
    min: protocolLimits.tombstoneRetentionMsMin,
    sameOnAllNodes: "should",
  }),
  "sessions.tombstonesMax": integer({
    default: 1_000_000,
    min: 1,
    max: entriesMax,
    sameOnAllNodes: "should",
  }),
  "sessions.stubsMax": integer({
    default: 4_000_000,
    min: 1,
    max: entriesMax,
  }),
  "sessions.evictLast": list({
    allowed: `a list of at most ${limits.evictLastMax} patterns such as "token:*,refresh:*"`,
    itemsMax: limits.evictLastMax,
    accept: (pattern) => pattern !== "",
    emptyMeans: "none",
    sameOnAllNodes: "should",
  }),
  "sessions.deferRenewals": flag({ default: true }),
  "sessions.directory": path("none, or the default disk", directoryPathBytesMax),
  "sessions.defaultDisk": flag({ default: true }),
  "sessions.flushMs": duration({
    default: 1_000,
    min: 10,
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
  }),
  "backing.passwordFile": path("none"),
  "backing.password": secret(),
  "backing.caFile": path("the system's"),
  "log.level": choice({
    default: "info",
    choices: logLevels,
    synonyms: { warning: "warn" },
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

function hosts(emptyMeans: string): Setting<readonly string[]> {
  return list({
    emptyMeans,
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
