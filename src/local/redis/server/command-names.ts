import { findCommand } from "../commands/command-table.ts";
import type { Arguments } from "../resp/arguments.ts";

/** A warning may name these Redis commands, which the sidecar lacks. */
const unsupported = wordsOf(`
  LPOP RPOP LMPOP BLPOP BRPOP BLMPOP LINSERT LPOS
  LSET LMOVE BLMOVE RPOPLPUSH BRPOPLPUSH SORT SORT_RO XADD XREAD XREADGROUP XACK XCLAIM
  XAUTOCLAIM XDEL XGROUP XINFO XLEN XPENDING XRANGE XREVRANGE XTRIM SPOP SRANDMEMBER SMOVE
  SDIFFSTORE SINTERCARD SINTERSTORE SUNIONSTORE ZLEXCOUNT ZRANK ZREVRANK ZMSCORE ZPOPMIN ZPOPMAX
  BZPOPMIN BZPOPMAX ZMPOP BZMPOP ZRANDMEMBER ZRANGEBYLEX ZREVRANGEBYLEX ZRANGESTORE ZREMRANGEBYLEX
  ZDIFF ZDIFFSTORE ZINTER ZINTERCARD ZINTERSTORE ZUNION ZUNIONSTORE HRANDFIELD HEXPIRE HPEXPIRE
  HEXPIREAT HPEXPIREAT HPERSIST HTTL HPTTL HGETEX HSETEX HGETDEL SETRANGE MSETEX LCS SETBIT GETBIT
  BITCOUNT BITFIELD BITOP BITPOS PFADD PFCOUNT PFMERGE GEOADD GEODIST GEOHASH GEOPOS GEORADIUS
  GEOSEARCH COPY MOVE DUMP RESTORE MIGRATE SWAPDB FCALL FCALL_RO FUNCTION SPUBLISH
  SSUBSCRIBE SUNSUBSCRIBE SAVE BGSAVE BGREWRITEAOF SHUTDOWN DEBUG REPLICAOF SLAVEOF`);

const modulePrefixes = wordsOf("JSON. FT. TS. BF. CF. CMS. TOPK. TDIGEST. GRAPH. CL.");

const withSubcommands = wordsOf("CLIENT CONFIG SCRIPT");
const subcommands = wordsOf(`
  TRACKING CACHING REPLY KILL PAUSE UNPAUSE UNBLOCK SET REWRITE RESETSTAT LOAD FLUSH DEBUG`);

/**
 * With these, clients identify a server, and monitors and operators look at it, as with the modes of
 * redis-cli. Libraries keep adding such subcommands of CLIENT, so all but those above count.
 */
const inspections = wordsOf(`
  HELLO PING INFO COMMAND CLIENT CLUSTER SENTINEL READONLY READWRITE ASKING MODULE ACL WAITAOF
  SLOWLOG COMMANDLOG LATENCY MEMORY LASTSAVE LOLWUT MONITOR OBJECT PUBSUB RANDOMKEY XINFO
  REPLCONF SYNC PSYNC DEBUG|OBJECT FUNCTION|LIST FUNCTION|STATS
  CONFIG|HELP SCRIPT|HELP FUNCTION|HELP XGROUP|HELP DEBUG|HELP`);

function wordsOf(text: string): ReadonlySet<string> {
  return new Set(text.trim().split(/\s+/));
}

function isNamedSubcommand(name: string, second: string): boolean {
  return withSubcommands.has(name) && subcommands.has(second);
}

/** Whether a command only inspects the server, so that no app misses it. The words are in upper case. */
export function onlyInspects(name: string, second: string): boolean {
  if (isNamedSubcommand(name, second)) return false;
  return inspections.has(name) || inspections.has(`${name}|${second}`);
}

/**
 * Returns the name of a command for the log, or undefined if it only inspects. Only words of Redis
 * are returned, since a client may send anything in place of a name, even a password.
 */
export function loggedNameOf(args: Arguments): string | undefined {
  const name = wordAt(args, 0);
  const second = wordAt(args, 1);
  if (onlyInspects(name, second)) return undefined;
  if (isNamedSubcommand(name, second)) return `${name} ${second}`;
  if (unsupported.has(name) || findCommand(args) !== undefined) return name;
  const prefix = name.slice(0, name.indexOf(".") + 1);
  return modulePrefixes.has(prefix) ? `${prefix}*` : "other commands";
}

/** No command or subcommand of Redis is longer. */
const wordBytesMax = 32;

function wordAt(args: Arguments, index: number): string {
  return index < args.count && args.bytesOf(index) <= wordBytesMax ? args.word(index) : "";
}
