// The virtual machine is the reference implementation of Lua 5.4, as the package wasmoon has
// compiled it to WebAssembly. The alternative, fengari, took three to six times as long for a short
// script, a loop and work on strings. Its integers have 32 bits, so that 30 days in milliseconds
// come out negative, and its values lie on the heap of Node, where nothing can bound them.
//
// Only the module of wasmoon is used, and none of its JavaScript. So Lua has a memory of fixed size,
// and every system call that it could make ends the script. Steps are counted in the WebAssembly
// code, since Lua's own hook does not see the time spent in a pattern or in string.rep. A script is
// ended by an exception of the host, which pcall cannot catch. That leaves the memory in disorder,
// but every script begins with a fresh copy of it anyway, so that none sees a trace of another.
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { packageFile } from "../../../files/program-files.ts";
import { limits } from "../limits.ts";
import { adapterModule, type Body, editModule, f64ToI64, op } from "./wasm-edit.ts";

/** The edits below fit the build in version 1.16.0, so no other is accepted. */
const moduleSha256 = "95f3f19ddb740125883bc41d5ec670cd0828e7b58c8bdad385323cbff497b55c";
const pageBytes = 65_536;
/** The steps that are charged for a `longjmp` of C. */
const jumpSteps = 1_000;

/** The address of a `lua_State`. */
export type State = number;

/** The functions of Lua's C API that are used; see its reference manual. */
export interface LuaApi {
  luaL_newstate(): State;
  luaL_openlibs(state: State): void;
  luaL_loadbufferx(state: State, text: number, bytes: number, name: number, mode: number): number;
  lua_pcallk(state: State, count: number, results: number, handler: 0, context: 0, k: 0): number;
  lua_error(state: State): never;
  lua_checkstack(state: State, count: number): number;
  lua_gettop(state: State): number;
  lua_settop(state: State, index: number): void;
  lua_type(state: State, index: number): number;
  lua_toboolean(state: State, index: number): number;
  lua_tonumberx(state: State, index: number, isNumber: 0): number;
  lua_tolstring(state: State, index: number, length: number): number;
  lua_pushnil(state: State): void;
  lua_pushboolean(state: State, value: number): void;
  lua_pushnumber(state: State, value: number): void;
  lua_pushlstring(state: State, text: number, bytes: number): number;
  lua_pushlightuserdata(state: State, address: number): void;
  lua_pushcclosure(state: State, run: number, upvalues: 0): void;
  lua_pushvalue(state: State, index: number): void;
  lua_createtable(state: State, items: number, fields: number): void;
  lua_rawget(state: State, index: number): number;
  lua_rawgeti(state: State, index: number, key: bigint): number;
  lua_rawset(state: State, index: number): void;
  lua_rawseti(state: State, index: number, key: bigint): void;
  lua_next(state: State, index: number): number;
}

/** Emscripten and `editModule` add these exports. */
interface Runtime {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number };
  readonly __indirect_function_table: {
    get(index: number): (first: number, second: number) => void;
    set(index: number, value: unknown): void;
    grow(count: number): number;
  };
  readonly steps: { value: number };
  __wasm_call_ctors(): void;
  emscripten_stack_init(): void;
  emscripten_stack_get_base(): number;
  emscripten_stack_get_end(): number;
  stackSave(): number;
  stackRestore(pointer: number): void;
  setThrew(threw: number, value: number): void;
  malloc(bytes: number): number;
  free(address: number): void;
}

/** Node's type declarations omit WebAssembly. */
declare const WebAssembly: {
  Module: { new (bytes: Buffer): object; imports(module: object): { name: string }[] };
  Instance: new (module: object, imports: object) => { exports: unknown };
  RuntimeError: new () => Error;
};

/** Thrown through Lua to end a script. */
export class ScriptEnded extends Error {
  readonly refusal: "scriptTooSlow" | "scriptTooLarge" | "scriptFailed";

  constructor(refusal: ScriptEnded["refusal"]) {
    super(refusal);
    this.refusal = refusal;
  }
}

const jump = Symbol("longjmp");
const firstTwo = [op.localGet, 0, op.localGet, 1];

/** As in Lua 5.1, the libraries cut off the fraction of an argument that is to be an integer. */
const truncating: Readonly<Record<string, Body>> = {
  luaL_checkinteger: (call) => [...firstTwo, ...call("luaL_checknumber"), ...f64ToI64],
  luaL_optinteger: (call) => [
    ...[...firstTwo, op.localGet, 2, op.i64ToF64],
    ...[...call("luaL_optnumber"), ...f64ToI64],
  ],
};

/** Returns the edited module, or undefined if the right version of the package is not installed. */
export function readModule(): Buffer | undefined {
  let module: Buffer;
  try {
    module = readFileSync(packageFile("wasmoon/dist/glue.wasm"));
  } catch {
    return undefined;
  }
  if (hash("sha256", module) !== moduleSha256) return undefined;
  // Lua 5.4 appends ".0" to a float that prints with these characters only. Now none does.
  module[module.indexOf("-0123456789\0")] = 0;
  return editModule(module, truncating);
}

export class LuaVm {
  readonly api: LuaApi;
  readonly #runtime: Runtime;
  readonly #memory: Buffer;
  /** `lua_tolstring` writes the length to this address. */
  readonly #lengthAt: number;
  #image: { readonly at: number; readonly bytes: Buffer }[] = [];

  constructor(bytes: Buffer) {
    const module = new WebAssembly.Module(bytes);
    const host: Record<string, unknown> = {};
    for (const { name } of WebAssembly.Module.imports(module)) {
      host[name] = (): never => {
        throw new ScriptEnded("scriptFailed");
      };
    }
    const imports = { ...host, ...this.#imports() };
    const { exports } = new WebAssembly.Instance(module, {
      env: imports,
      wasi_snapshot_preview1: imports,
    });
    this.api = exports as LuaApi;
    const runtime = exports as Runtime;
    this.#runtime = runtime;
    runtime.memory.grow(
      (limits.scriptMemoryBytesMax - runtime.memory.buffer.byteLength) / pageBytes,
    );
    this.#memory = Buffer.from(runtime.memory.buffer);
    runtime.steps.value = limits.scriptStepsMax;
    runtime.emscripten_stack_init();
    runtime.__wasm_call_ctors();
    this.#lengthAt = runtime.malloc(4);
  }

  /** Only these imports work. All others end the script. */
  #imports(): object {
    return {
      // Lua seeds its hashes with the time, and its library `package` looks at the environment.
      emscripten_date_now: Date.now,
      _emscripten_get_now_is_monotonic: (): number => 0,
      environ_sizes_get: (): number => 1,
      emscripten_resize_heap: (): never => {
        throw new ScriptEnded("scriptTooLarge");
      },
      // Emscripten builds `setjmp` and `longjmp`, and so Lua's errors, from these two.
      _emscripten_throw_longjmp: (): never => {
        this.charge(jumpSteps);
        throw jump;
      },
      invoke_vii: (index: number, one: number, other: number): void => {
        const runtime = this.#runtime;
        const stack = runtime.stackSave();
        try {
          runtime.__indirect_function_table.get(index)(one, other);
        } catch (thrown) {
          if (thrown !== jump) throw thrown;
          runtime.stackRestore(stack);
          runtime.setThrew(1, 0);
        }
      },
    };
  }

  /** Takes a snapshot of the static data and the used heap for `runFresh`. */
  keepImage(): void {
    const runtime = this.#runtime;
    const heap = runtime.emscripten_stack_get_base();
    // The allocator marks the end of what it has taken, which is far less than is searched here.
    const words = new Uint32Array(runtime.memory.buffer, heap, 4 * pageBytes);
    const heapEnd = heap + 4 * (words.findLastIndex((word) => word !== 0) + 1);
    const region = (at: number, end: number) => ({
      at,
      bytes: Buffer.from(this.#memory.subarray(at, end)),
    });
    this.#image = [region(0, runtime.emscripten_stack_get_end()), region(heap, heapEnd)];
  }

  /** Restores the snapshot and the step budget, then runs `work`. It may throw `ScriptEnded`. */
  runFresh<Result>(work: () => Result): Result {
    const runtime = this.#runtime;
    for (const { at, bytes } of this.#image) this.#memory.set(bytes, at);
    runtime.steps.value = limits.scriptStepsMax;
    runtime.stackRestore(runtime.emscripten_stack_get_base());
    try {
      return work();
    } catch (thrown) {
      if (!(thrown instanceof WebAssembly.RuntimeError)) throw thrown;
      throw new ScriptEnded(runtime.steps.value <= 0 ? "scriptTooSlow" : "scriptFailed");
    }
  }

  /** Counts work of the host as steps. */
  charge(count: number): void {
    const { steps } = this.#runtime;
    steps.value = Math.max(0, steps.value - count);
  }

  pushFunction(state: State, run: (state: State) => number): void {
    const table = this.#runtime.__indirect_function_table;
    const adapter = new WebAssembly.Instance(new WebAssembly.Module(adapterModule), {
      host: { run },
    });
    const index = table.grow(1);
    table.set(index, (adapter.exports as { run: unknown }).run);
    this.api.lua_pushcclosure(state, index, 0);
  }

  /** This and `stringAt` use byte strings. */
  pushString(state: State, text: string): void {
    const address = this.#copyIn(text);
    this.api.lua_pushlstring(state, address, text.length);
    this.#runtime.free(address);
  }

  /** Returns the string or number at a stack index. */
  stringAt(state: State, index: number): string {
    const address = this.api.lua_tolstring(state, index, this.#lengthAt);
    const length = this.#memory.readUInt32LE(this.#lengthAt);
    this.charge(length >>> 2);
    return this.#memory.toString("latin1", address, address + length);
  }

  /** Compiles trusted code, and pushes its function. */
  pushChunk(state: State, name: string, code: string): void {
    const [codeAt, nameAt] = [this.#copyIn(code), this.#copyIn(`=${name}\0`)];
    const status = this.api.luaL_loadbufferx(state, codeAt, code.length, nameAt, 0);
    if (status !== 0) throw new Error(this.stringAt(state, -1));
    this.#runtime.free(codeAt);
    this.#runtime.free(nameAt);
  }

  #copyIn(text: string): number {
    const address = this.#runtime.malloc(text.length);
    this.#memory.write(text, address, "latin1");
    return address;
  }
}
