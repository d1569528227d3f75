import {
  argumentsFrom,
  type Call,
  type Command,
  controlsClient,
  keyOf,
  refuseCount,
  removesKey,
} from "../call/command.ts";
import type { Script } from "../call/script-cache.ts";
import { limits } from "../limits.ts";
import { knownScripts, release } from "../lua/known-scripts.ts";
import { translate } from "../lua/lua-5-1.ts";
import { LuaEngine, shaOf } from "../lua/lua-engine.ts";
import { readModule, ScriptEnded } from "../lua/lua-vm.ts";
import { errorReply, isError, type Reply, writeReply } from "../lua/replies.ts";
import { type RunCommand, runScript } from "../lua/script-commands.ts";
import { firstCommandOf, keyArgumentsOf } from "../lua/script-keys.ts";
import { Arguments } from "../resp/arguments.ts";
import type { Refusal } from "../resp/refusals.ts";

const flags: ReadonlySet<string> = new Set([
  ...["no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"],
]);

/** The engine starts with the first script that needs it. */
let engine: LuaEngine | undefined;

/** Returns the engine, or why there is none. */
function startEngine(): LuaEngine | [reason: Refusal, text?: string] {
  if (engine !== undefined) return engine;
  try {
    const module = readModule();
    if (module !== undefined) engine = new LuaEngine(module);
    return engine ?? ["scriptUnknown"];
  } catch (thrown) {
    // Node has no WebAssembly with --jitless, and needs much address space for it.
    return ["scriptFailed", `ERR Lua could not be started: ${thrown}`];
  }
}

/** On a node that is short of CPU, starting Lua can take longer than a lease lasts. */
function prepareFor(args: Arguments): void {
  if (engine === undefined && !knownScripts.has(shaOf(args.raw(1)))) startEngine();
}

/** If this returns undefined, it has refused the command. */
function withLua(call: Call, use: (lua: LuaEngine) => Reply): Reply | undefined {
  const started = startEngine();
  try {
    if (started instanceof LuaEngine) return use(started);
    call.reply.refuse(...started);
  } catch (thrown) {
    if (!(thrown instanceof ScriptEnded)) throw thrown;
    call.reply.refuse(thrown.refusal);
  }
  return undefined;
}

/** Returns the error in a first line such as `#!lua flags=no-writes`, if it has one. */
function faultOfShebang(line: string): string | undefined {
  const [name, ...options] = line.trim().split(/\s+/);
  if (name !== "#!lua") return `Unexpected engine in script shebang: ${name}`;
  for (const option of options) {
    if (!option.startsWith("flags=")) return `Unknown lua shebang option: ${option}`;
    const given = option.slice("flags=".length).split(",");
    const unknown = given.find((flag) => flag !== "" && !flags.has(flag));
    if (unknown !== undefined) return `Unexpected flag in script shebang: ${unknown}`;
  }
  return undefined;
}

/** Puts a script into the cache. If it returns undefined, it has refused the command. */
function load(call: Call, text: string, sha: string): Script | undefined {
  if (text.length > limits.scriptBytesMax) {
    call.reply.refuse("scriptTooLong");
    return undefined;
  }
  const [shebang = ""] = /^#![^\n]*/.exec(text) ?? [];
  const fault = shebang === "" ? undefined : faultOfShebang(shebang);
  const compile = (lua: LuaEngine) => lua.compile(translate(text.slice(shebang.length)));
  const bytecode = fault === undefined ? withLua(call, compile) : errorReply(`ERR ${fault}`);
  if (bytecode === undefined) return undefined;
  if (typeof bytecode !== "string") return void writeReply(call.reply, bytecode);
  const first = firstCommandOf(text);
  const script = {
    sha,
    bytecode,
    isReadOnly: shebang.includes("no-writes"),
    keyArguments: keyArgumentsOf(text),
    needsLease: first !== undefined && call.runner.find(Arguments.of([first]))?.lease === "always",
  };
  call.scripts.set(script.sha, script);
  return script;
}

function evaluate(call: Call, isBySha: boolean, isReadOnly: boolean): void {
  const { args, reply } = call;
  const keyCount = args.integer(2) as number;
  const keys = () => argumentsFrom(call, 3, 3 + keyCount);
  const values = () => argumentsFrom(call, 3 + keyCount);
  const sha = isBySha ? args.raw(1).toLowerCase() : shaOf(args.raw(1));
  const known = keyCount === 1 ? knownScripts.get(sha) : undefined;
  if (known !== undefined) {
    writeReply(
      reply,
      runScript(call, isReadOnly, (run) => known(run, args.raw(3), values())),
    );
    return;
  }
  const script = call.scripts.get(sha) ?? (isBySha ? undefined : load(call, args.raw(1), sha));
  if (script !== undefined) {
    const mayWrite = !isReadOnly && !script.isReadOnly;
    const keyArguments = script.keyArguments
      .filter((place) => place >= 0 && 3 + keyCount + place < args.count)
      .map((place) => args.raw(3 + keyCount + place));
    const run = (runCommand: RunCommand) =>
      withLua(call, (lua) => lua.run(script, { keys, values, runCommand }));
    const result = runScript(call, !mayWrite, run, keyArguments, mayWrite && script.needsLease);
    if (result !== undefined) writeReply(reply, result);
  } else if (isBySha) reply.refuse("noScript");
}

function evalCommand(name: string): Command {
  const isBySha = name.startsWith("evalsha");
  const run: Command["run"] = (call) => {
    const { args, reply } = call;
    const count = args.integer(2);
    if (count === undefined) reply.refuse("notInteger");
    else if (count < 0) reply.refuse("syntax", "ERR Number of keys can't be negative");
    else if (count > args.count - 3) {
      reply.refuse("syntax", "ERR Number of keys can't be greater than number of args");
    } else call.client.readSet.atOnce(() => evaluate(call, isBySha, name.endsWith("_ro")));
  };
  const releasedToken: Command["releasedToken"] = (args) => {
    if (name.endsWith("_ro") || args.count !== 5 || args.integer(2) !== 1) return undefined;
    const sha = isBySha ? args.raw(1).toLowerCase() : shaOf(args.raw(1));
    return knownScripts.get(sha) === release ? args.raw(4) : undefined;
  };
  const command = { name, arity: -3, keyCountAt: 2, run, releasedToken, ...controlsClient };
  return { ...command, lease: "forCount", ...(!isBySha && { prepare: prepareFor }) };
}

function script(call: Call): void {
  const { args, reply, scripts } = call;
  const has = (sha: string): boolean => knownScripts.has(sha) || scripts.get(sha) !== undefined;
  const word = args.word(1);
  if (word === "LOAD" && args.count === 3) {
    const sha = shaOf(args.raw(2));
    if (has(sha) || load(call, args.raw(2), sha) !== undefined) reply.bulk(sha);
  } else if (word === "EXISTS" && args.count > 2) {
    reply.array(args.count - 2);
    for (const sha of argumentsFrom(call, 2)) reply.integer(has(sha.toLowerCase()) ? 1 : 0);
  } else if (word === "FLUSH") {
    if (/^(?:A?SYNC)?$/i.test(argumentsFrom(call, 2).join(" "))) {
      scripts.clear();
      reply.ok();
    } else reply.refuse("syntax", "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  } else if (word === "KILL") {
    // No command is read while a script runs.
    reply.refuse("notSupported", "NOTBUSY No scripts in execution right now.");
  } else reply.refuse("unknownSubcommand");
}

function replyAsScript(call: Call, body: (run: RunCommand, key: string) => Reply): void {
  const key = call.args.raw(1);
  const result = runScript(call, false, (run) => body(run, key));
  writeReply(call.reply, result);
}

const delifeq: Pick<Command, "run" | "releasedToken"> = {
  releasedToken: (args) => args.raw(2),
  run: (call) => replyAsScript(call, (run, key) => release(run, key, [call.args.raw(2)])),
};

const delex: Pick<Command, "run" | "releasedToken"> = {
  releasedToken: (args) => (args.count === 4 && args.word(2) === "IFEQ" ? args.raw(3) : undefined),
  run(call) {
    const { args, reply } = call;
    if (args.count === 2) return replyAsScript(call, (run, key) => run(["del", key]));
    if (args.count !== 4) return refuseCount(call);
    const [condition, value] = [args.word(2), args.raw(3)];
    if (condition !== "IFEQ" && condition !== "IFNE") return reply.refuse("syntax");
    replyAsScript(call, (run, key) => {
      if (condition === "IFEQ") return release(run, key, [value]);
      const old = run(["get", key]);
      if (isError(old)) return old;
      return old === null || old === value ? 0n : run(["del", key]);
    });
  },
};

const releasesLock = {
  ...removesKey,
  lease: "always",
  skipsLease: (call: Call) => call.sessions.rules.isSessionLock(keyOf(call)),
} as const;

const subcommands = ["load", "exists", "flush", "kill"];

export const scriptCommands: readonly Command[] = [
  ...["eval", "evalsha", "eval_ro", "evalsha_ro"].map(evalCommand),
  { name: "script", arity: -2, ...controlsClient, subcommands, run: script },
  { name: "delifeq", arity: 3, ...releasesLock, ...delifeq },
  { name: "delex", arity: -2, ...releasesLock, ...delex },
];
