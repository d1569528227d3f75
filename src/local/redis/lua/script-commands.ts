// A script runs commands as a client does.

import type { Call } from "../execution/command.ts";
import { keyOfBytes } from "../keyspace/key-ids.ts";
import { Arguments } from "../resp/arguments.ts";
import type { ClientState } from "../server/client-state.ts";
import { errorReply, isError, parseReply, type Reply } from "./replies.ts";
import { ScriptKeys } from "./script-keys.ts";

/** Runs a command for a script, and returns its reply in RESP2 or RESP3. */
export type RunCommand = (words: readonly string[], isResp3?: boolean) => Reply;

const forbidden: ReadonlySet<string> = new Set([
  ...["auth", "hello", "client", "config", "role", "reset", "quit"],
  ...["multi", "exec", "discard", "watch", "unwatch"],
  ...["subscribe", "psubscribe", "unsubscribe", "punsubscribe"],
  ...["eval", "evalsha", "eval_ro", "evalsha_ro", "script"],
]);

/** What a read-only script may run. */
const reading: ReadonlySet<string> = new Set([
  ...["ping", "echo", "select", "info", "command", "time", "wait", "touch"],
  ...["get", "mget", "strlen", "getrange", "exists", "type", "scan", "keys", "dbsize"],
  ...["ttl", "pttl", "expiretime", "pexpiretime"],
  ...["hget", "hmget", "hgetall", "hexists", "hlen", "hstrlen", "hkeys", "hvals", "hscan"],
  ...["smembers", "sismember", "smismember", "scard", "sscan", "sinter", "sunion", "sdiff"],
  ...["zscore", "zmscore", "zcard", "zcount", "zrank", "zrevrank", "zscan"],
  ...["zrange", "zrevrange", "zrangebyscore", "zrevrangebyscore"],
]);

/** `keyArguments`: keys that the script will use without having declared them, as bytes. */
export function commandsFor(
  call: Call,
  isReadOnly: boolean,
  keyArguments: readonly string[] = [],
): RunCommand {
  const { reply } = call;
  const keys = new ScriptKeys(call);
  if (keyArguments.length > 0) keys.expect(call.keyspace.idsOf(keyArguments.map(keyOfBytes)));
  // What a command changes in this view of the client, such as its database, ends with the script.
  const client: ClientState = Object.create(call.client);
  return (words, isResp3 = false) => {
    const name = (words[0] ?? "").toLowerCase();
    if (forbidden.has(name)) return errorReply("ERR This Redis command is not allowed from script");
    if (isReadOnly && !reading.has(name)) {
      return errorReply("ERR Write commands are not allowed from read-only scripts.");
    }
    const { position } = reply;
    client.isResp3 = reply.isResp3 = isResp3;
    reply.command = Arguments.of(words);
    try {
      call.runScripted(reply.command, client, keys);
    } finally {
      reply.command = call.args;
      reply.isResp3 = call.client.isResp3;
    }
    const result = parseReply(reply.written().toString("latin1", position));
    reply.truncate(position);
    return isError(result) ? errorReply(inScriptWords(result.text, name)) : result;
  };
}

function inScriptWords(error: string, name: string): string {
  if (error.startsWith("ERR unknown command")) {
    return `ERR Unknown Redis command called from script: '${name.slice(0, 32)}'`;
  }
  const isArity = error.startsWith("ERR wrong number of arguments");
  return isArity ? "ERR Wrong number of args calling Redis command from script" : error;
}
