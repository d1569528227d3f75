// A script runs commands as a client does.

import { type Call, type Command, hasEffect } from "../call/command.ts";
import { keyOfBytes } from "../keyspace/key-ids.ts";
import { Arguments } from "../resp/arguments.ts";
import { errorReply, isError, parseReply, type Reply } from "./replies.ts";
import { ScriptKeys } from "./script-keys.ts";

/** Runs a command for a script, and returns its reply in RESP2 or RESP3. */
export type RunCommand = (words: Arguments | readonly string[], isResp3?: boolean) => Reply;

/** Returns why a script may not run this command, in Redis' words. */
function faultOf(command: Command | undefined, isReadOnly: boolean): string | undefined {
  if (command?.inScripts === "never") return "ERR This Redis command is not allowed from script";
  // The runner refuses an unknown command, and tells the operator.
  if (!isReadOnly || command === undefined || !hasEffect(command)) return undefined;
  return "ERR Write commands are not allowed from read-only scripts.";
}

/**
 * `keyArguments` are the keys that the script will use without declaring them, as byte strings.
 * `needsLease` spares a script the trial that it is known to fail.
 */
export function runScript<Result>(
  call: Call,
  isReadOnly: boolean,
  script: (runCommand: RunCommand) => Result,
  keyArguments: readonly string[] = [],
  needsLease = false,
): Result {
  const keys = new ScriptKeys(call);
  if (keyArguments.length > 0) keys.expect(call.keyspace.idsOf(keyArguments.map(keyOfBytes)));
  const { client } = call;
  const { database, stepItems, takenLock, awaitsGrant } = client;
  try {
    return keys.run(() => script(commandsFor(call, isReadOnly, keys)), needsLease);
  } finally {
    // What a script changes of its client, such as the database, ends with the script.
    client.database = database;
    client.stepItems = stepItems;
    client.takenLock = takenLock;
    client.awaitsGrant = awaitsGrant;
  }
}

function commandsFor(call: Call, isReadOnly: boolean, keys: ScriptKeys): RunCommand {
  const { client, reply } = call;
  const wasResp3 = client.isResp3;
  return (words, isResp3 = false) => {
    const args = words instanceof Arguments ? words : Arguments.of(words);
    const fault = faultOf(call.runner.find(args), isReadOnly);
    if (fault !== undefined) return errorReply(fault);
    const { position } = reply;
    client.isResp3 = reply.isResp3 = isResp3;
    reply.command = args;
    try {
      call.runner.runScripted(call, args, client, keys);
    } finally {
      reply.command = call.args;
      client.isResp3 = reply.isResp3 = wasResp3;
    }
    const result = parseReply(reply.written().toString("latin1", position));
    reply.truncate(position);
    return isError(result)
      ? errorReply(inScriptWords(result.text, args.raw(0).toLowerCase()))
      : result;
  };
}

function inScriptWords(error: string, name: string): string {
  if (error.startsWith("ERR unknown command")) {
    return `ERR Unknown Redis command called from script: '${name.slice(0, 32)}'`;
  }
  const isArity = error.startsWith("ERR wrong number of arguments");
  return isArity ? "ERR Wrong number of args calling Redis command from script" : error;
}
