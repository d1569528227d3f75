import type { Excess } from "../../../core/commands/commands.ts";
import { limits as protocolLimits } from "../../../protocol/limits.ts";
import { limits } from "../limits.ts";

/** Most of these error texts are Redis' own, since clients match on them. */
export const refusals = {
  protocolError: "ERR Protocol error",
  clientsTooMany: "ERR max number of clients reached",
  unknownCommand: "ERR unknown command",
  unknownSubcommand: "ERR unknown subcommand",
  wrongArguments: "ERR wrong number of arguments",
  syntax: "ERR syntax error",
  protocolUnsupported: "NOPROTO unsupported protocol version",
  notInteger: "ERR value is not an integer or out of range",
  notFloat: "ERR value is not a valid float",
  notNumber: "ERR resulting score is not a number (NaN)",
  notRange: "ERR min or max is not a float",
  notTimeout: "ERR invalid expire time",
  overflow: "ERR increment or decrement would overflow",
  wrongType: "WRONGTYPE Operation against a key holding the wrong kind of value",
  noSuchKey: "ERR no such key",
  noScript: "NOSCRIPT No matching script. Please use EVAL.",
  scriptUnknown:
    "ERR this script needs Lua, which the sidecar lacks; run `npm install wasmoon@1.16.0` " +
    "where sessioncast is installed (with --global if it is global)",
  scriptTooLong: `ERR the script exceeds the limit of ${limits.scriptBytesMax} bytes`,
  scriptTooSlow:
    `ERR the script was ended after ${limits.scriptStepsMax} steps or ${limits.scriptMsMax} ms, ` +
    "and its writes until then stay; let it do less in one call",
  scriptTooLarge:
    `ERR the script was ended since it needs more than ${limits.scriptMemoryBytesMax} bytes of ` +
    `memory or ${limits.scriptReplyBytesMax} for its reply, and its writes until then stay`,
  scriptFailed: "ERR the script has failed",
  keyUndeclared:
    "ERR the script uses a key that this node had to fetch first, and its writes until then " +
    "stay; pass every key in KEYS",
  keyInvalid: `ERR the key exceeds the limit of ${protocolLimits.redisKeyBytesMax} bytes`,
  pageMissing: "ERR a part of this key was evicted; try again, or delete the key",
  keysDoNotFit:
    "OOM the keys of this command do not fit in the memory of this node together; " +
    "raise sessions.bytesMax, or use smaller keys",
  keyTooLarge:
    "ERR this key is too large to be read whole with the memory of this node; " +
    "use SSCAN, HSCAN or ZSCAN, or split the key",
  patternTooLong: `ERR the pattern exceeds the limit of ${limits.redisPatternBytesMax} bytes`,
  namesTooMany:
    "ERR this node has no memory for further subscriptions or watched keys; " +
    "end some, or give the sidecar more memory",
  itemsTooMany:
    "ERR too many keys or items for one atomic step with the memory of this node; " +
    "send fewer at once",
  replyTooLarge: `ERR the reply exceeds the limit of ${limits.redisReplyBytesMax} bytes; read less at once`,
  tooLarge: "ERR the value with its name and header exceeds the limit",
  listTooLong:
    `ERR the list would exceed the limit of ${limits.redisListItemsMax} items or ` +
    `${limits.redisListBytesMax} bytes; shorten it with LTRIM, or keep it on Redis`,
  listIsQueue:
    "ERR this key names a job queue, and sessioncast cannot pop jobs; keep it on Redis, or give it the logout rule off if it is no queue",
  messageTooLarge: `ERR the message with its channel exceeds the limit of ${protocolLimits.messageBytesMax} bytes`,
  channelsTooMany: `ERR the channel names exceed the limit of ${limits.redisCountedChannelsBytesMax} bytes`,
  cursorUnknown: "ERR this scan is too old; start again with cursor 0",
  keysTooMany: `ERR there are more than ${limits.redisKeysMax} keys; use SCAN`,
  partlyDone: "ERR only the first part of this command was done",
  stillJoining: "LOADING this node does not have all sessions yet",
  peersSilent: "TRYAGAIN nothing was done: peers have not answered",
  backingUnavailable: "TRYAGAIN nothing was done: the backing store has not answered",
  backlogFull: "OOM nothing was written: too many changes wait for the backing store",
  leaseMissing: "TRYAGAIN nothing was done: the coordinator or too many nodes are out of reach",
  writeOvertaken:
    "TRYAGAIN nothing was done: the write has waited for seconds, and another node may have changed the key meanwhile",
  lockLost:
    "ERR nothing was written: the client has lost its session lock, and another request may have saved",
  databaseInvalid: "ERR DB index is out of range",
  notSupported: "ERR not supported by sessioncast",
  clientCaching:
    "ERR sessioncast does not support client-side caching; turn it off in the client " +
    "(DisableCache in rueidis and valkey-go, clientSideCache in node-redis, cache_config in redis-py)",
  subscriberOnly: "ERR only subscriptions, PING, QUIT and RESET are allowed in this context",
  nestedMulti: "ERR MULTI calls can not be nested",
  watchInMulti: "ERR WATCH inside MULTI is not allowed",
  withoutMulti: "ERR EXEC without MULTI",
  transactionAborted: "EXECABORT Transaction discarded because of previous errors.",
  queueTooLong: `ERR the commands in MULTI exceed the limit of ${limits.redisQueueBytesMax} bytes`,
  wrongPassword: "WRONGPASS invalid username-password pair or user is disabled.",
  passwordMissing: "NOAUTH Authentication required.",
  passwordLate: "ERR no password was given in time",
  unauthenticatedTooMany: "ERR too many connections have not given a password",
  unauthenticatedTooLong: "NOAUTH Authentication required before more is sent.",
  http: "ERR this port does not speak HTTP",
  noPassword:
    "ERR AUTH <password> called without any password configured for the default user. " +
    "Are you sure your configuration is correct?",
} as const;

/** Nothing is refused for these reasons, but programs may read their counters. */
const retired =
  "membersTooMany keyChanged fieldInvalid fieldsTooMany memberTooLong flushWithOldMembers".split(
    " ",
  );

export type Refusal = keyof typeof refusals;

/** A value that exceeds the size limit of its key. Its client gets the error `tooLarge`. */
export interface Oversize extends Excess {
  readonly key: string;
  readonly isSession: boolean;
}

export type RefusalCounters = Record<Refusal, number>;

export function createRefusalCounters(): RefusalCounters {
  const none = Object.fromEntries(
    [...Object.keys(refusals), ...retired].map((reason) => [reason, 0]),
  );
  return none as RefusalCounters;
}
