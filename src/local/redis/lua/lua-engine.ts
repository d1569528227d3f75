import { hash } from "node:crypto";
import type { Script } from "../call/script-cache.ts";
import { limits } from "../limits.ts";
import { Arguments } from "../resp/arguments.ts";
import { scoreText } from "../resp/numbers.ts";
import { luaType, pushReply, ReplyMaker } from "./conversions.ts";
import { environment } from "./environment.ts";
import { translate } from "./lua-5-1.ts";
import { LuaVm, ScriptEnded, type State } from "./lua-vm.ts";
import { errorReply, isError, type Reply } from "./replies.ts";
import type { RunCommand } from "./script-commands.ts";
import { processorMs, ScriptTimer } from "./script-timer.ts";

/** The steps that are charged for a call of the host, besides its strings. */
const callSteps = 1_000;
/** The steps that are charged for each byte passed to `loadstring`. */
const sourceByteSteps = 50;

export interface ScriptInput {
  /** These decode KEYS and ARGV, so that no copy stays on the heap while the script runs. */
  readonly keys: () => string[];
  readonly values: () => string[];
  readonly runCommand: RunCommand;
}

export function shaOf(text: string): string {
  return hash("sha1", Buffer.from(text, "latin1"));
}

/** Runs scripts one at a time, and keeps no state between them. */
export class LuaEngine {
  readonly #vm: LuaVm;
  readonly #state: State;
  /** These two belong to the script that is running. */
  #runCommand: RunCommand | undefined;
  #isResp3 = false;
  readonly #timer = new ScriptTimer();

  constructor(module: Buffer) {
    const vm = new LuaVm(module);
    const { api } = vm;
    const state = api.luaL_newstate();
    this.#vm = vm;
    this.#state = state;
    api.luaL_openlibs(state);
    vm.pushChunk(state, "sessioncast", environment);
    api.lua_createtable(state, 0, 0);
    for (const [name, run] of Object.entries(this.#hostFunctions())) {
      vm.pushString(state, name);
      vm.pushFunction(state, (caller) => {
        vm.charge(callSteps);
        pushReply(vm, caller, run(caller), this.#isResp3);
        return 1;
      });
      api.lua_rawset(state, -3);
    }
    vm.pushString(state, "null");
    api.lua_pushlightuserdata(state, 0);
    api.lua_rawset(state, -3);
    if (!this.#call(1)) throw new Error(vm.stringAt(state, -1));
    vm.keepImage();
  }

  /** Returns the bytecode of a source in Lua 5.4, or an error. It may throw `ScriptEnded`. */
  compile(source: string): Reply {
    return this.#callFresh(() => [source]);
  }

  /** Returns the reply of a script, or throws `ScriptEnded`. */
  run({ bytecode, sha }: Script, input: ScriptInput): Reply {
    const seed = BigInt(Math.floor(Math.random() * 2 ** 53));
    this.#runCommand = input.runCommand;
    this.#timer.start();
    try {
      return this.#callFresh(() => [bytecode, sha, seed, input.keys(), input.values()]);
    } finally {
      this.#runCommand = undefined;
    }
  }

  /** Calls the function that the environment has returned, in a fresh copy of Lua's memory. */
  #callFresh(argumentsOf: () => Reply[]): Reply {
    const vm = this.#vm;
    this.#isResp3 = false;
    return vm.runFresh(() => {
      if (!this.#call(this.#push(argumentsOf))) throw new ScriptEnded("scriptFailed");
      return new ReplyMaker(vm, this.#state, this.#isResp3).pop();
    });
  }

  /**
   * Returns how many values it has pushed. They are made here, since a caller's frame would keep
   * them on the heap while the script runs.
   */
  #push(argumentsOf: () => Reply[]): number {
    const values = argumentsOf();
    for (const value of values) pushReply(this.#vm, this.#state, value, false);
    return values.length;
  }

  /** Calls the function below `count` arguments on the stack, and returns whether it succeeded. */
  #call(count: number): boolean {
    return this.#vm.api.lua_pcallk(this.#state, count, 1, 0, 0, 0) === 0;
  }

  /** Lua can call only these functions of the host. */
  #hostFunctions(): Record<string, (state: State) => Reply> {
    const vm = this.#vm;
    return {
      pcall: (state) => this.#command(state),
      call: (state) => {
        const reply = this.#command(state);
        if (!isError(reply)) return reply;
        pushReply(vm, state, reply, false);
        return vm.api.lua_error(state);
      },
      setResp3: (state) => {
        this.#isResp3 = vm.api.lua_toboolean(state, 1) !== 0;
        return null;
      },
      microseconds: () => BigInt(Math.round(processorMs() * 1_000)),
      sha1: (state) => shaOf(vm.stringAt(state, 1)),
      translate: (state) => {
        const source = vm.stringAt(state, 1);
        if (source.length > limits.scriptBytesMax) throw new ScriptEnded("scriptTooLarge");
        vm.charge(source.length * sourceByteSteps);
        return translate(source);
      },
    };
  }

  /** Runs the command whose words are on the stack. */
  #command(state: State): Reply {
    // Steps do not show what a command such as KEYS costs.
    if (this.#timer.isOver) throw new ScriptEnded("scriptTooSlow");
    const args = this.#readCommand(state);
    return args instanceof Arguments ? (this.#runCommand?.(args, this.#isResp3) ?? null) : args;
  }

  /** Copies the words on the stack to a buffer outside the heap, or returns an error. */
  #readCommand(state: State): Arguments | Reply {
    const { api } = this.#vm;
    const count = api.lua_gettop(state);
    if (count === 0) {
      return errorReply("ERR Please specify at least one argument for this redis lib call");
    }
    const words: string[] = [];
    let bytes = 0;
    for (let index = 1; index <= count; index++) {
      const type = api.lua_type(state, index);
      if (type !== luaType.number && type !== luaType.string) {
        return errorReply("ERR Lua redis lib command arguments must be strings or integers");
      }
      const word =
        type === luaType.number
          ? scoreText(api.lua_tonumberx(state, index, 0))
          : this.#vm.stringAt(state, index);
      bytes += word.length;
      if (bytes > limits.redisCommandBytesMax || index > limits.redisArgumentsMax) {
        return errorReply("ERR a command of the script exceeds the size limit of a request");
      }
      words.push(word);
    }
    return Arguments.of(words);
  }
}
