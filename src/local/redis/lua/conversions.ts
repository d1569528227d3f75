// Redis' rules for turning replies into values of Lua, and back.
import { limits } from "../limits.ts";
import { scoreText } from "../resp/numbers.ts";
import { type LuaApi, type LuaVm, ScriptEnded, type State } from "./lua-vm.ts";
import { errorReply, type Reply } from "./replies.ts";

export const luaType = { nil: 0, boolean: 1, number: 3, string: 4, table: 5 } as const;
/** Each value adds this overhead to the size of a reply. */
const valueBytes = 32;
/** One level of a table needs this many slots on Lua's stack. */
const levelSlots = 8;
/** The steps that are charged for converting a table. */
const tableSteps = 1_000;

/** Truncates a number. One that exceeds 64 bits becomes the lowest integer, as on x86. */
function integerOf(value: number): bigint {
  return Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : -(2n ** 63n);
}

export function pushReply(vm: LuaVm, state: State, reply: Reply, isResp3: boolean): void {
  const { api } = vm;
  const push = (value: Reply): void => pushReply(vm, state, value, isResp3);
  const pushTable = (name: string, pushValue: () => void): void => {
    api.lua_createtable(state, 0, 1);
    push(name);
    pushValue();
    api.lua_rawset(state, -3);
  };
  if (typeof reply === "string") vm.pushString(state, reply);
  else if (typeof reply === "bigint") api.lua_pushnumber(state, Number(reply));
  else if (reply === null && isResp3) api.lua_pushnil(state);
  else if (reply === null || typeof reply === "boolean") api.lua_pushboolean(state, reply ? 1 : 0);
  else if (api.lua_checkstack(state, levelSlots) === 0) throw new ScriptEnded("scriptTooLarge");
  else if (Array.isArray(reply)) {
    api.lua_createtable(state, reply.length, 0);
    reply.forEach((item, index) => {
      push(item);
      api.lua_rawseti(state, -2, BigInt(index + 1));
    });
  } else if ("items" in reply) {
    const pairs = reply.kind === "map" ? reply.items : reply.items.flatMap((key) => [key, true]);
    pushTable(reply.kind, () => {
      api.lua_createtable(state, 0, pairs.length / 2);
      pairs.forEach((item, index) => {
        push(item);
        if (index % 2 === 1) api.lua_rawset(state, -3);
      });
    });
  } else if (reply.kind === "double") {
    const value = Number(reply.text.replace("inf", "Infinity"));
    pushTable(reply.kind, () => api.lua_pushnumber(state, value));
  } else if (reply.kind === "verbatim_string") {
    pushTable(reply.kind, () => {
      pushTable("format", () => push(reply.text.slice(0, 3)));
      push("string");
      push(reply.text.slice(4));
      api.lua_rawset(state, -3);
    });
  } else pushTable(reply.kind, () => push(reply.text));
}

/** Makes one reply of the value on top of the stack. */
export class ReplyMaker {
  readonly #vm: LuaVm;
  readonly #api: LuaApi;
  readonly #state: State;
  readonly #isResp3: boolean;
  /** A table may contain the same one many times, so a reply can be larger than Lua's memory. */
  #bytesLeft: number = limits.scriptReplyBytesMax;

  /** `isResp3` says whether the script has asked for RESP3. */
  constructor(vm: LuaVm, state: State, isResp3: boolean) {
    this.#vm = vm;
    this.#api = vm.api;
    this.#state = state;
    this.#isResp3 = isResp3;
  }

  pop(depth = 0): Reply {
    this.#chargeBytes(valueBytes);
    const type = this.#api.lua_type(this.#state, -1);
    let reply: Reply = null;
    if (type === luaType.string) reply = this.#text();
    else if (type === luaType.number) reply = integerOf(this.#number());
    else if (type === luaType.table) reply = this.#table(depth + 1);
    else if (type === luaType.boolean) {
      const isTrue = this.#api.lua_toboolean(this.#state, -1) !== 0;
      reply = this.#isResp3 ? isTrue : isTrue ? 1n : null;
    }
    this.#drop();
    return reply;
  }

  #table(depth: number): Reply {
    const hasRoom = this.#api.lua_checkstack(this.#state, levelSlots) !== 0;
    if (depth > limits.scriptReplyDepthMax || !hasRoom) {
      return errorReply("ERR reached lua stack limit");
    }
    this.#vm.charge(tableSteps);
    const line = (kind: "err" | "ok" | "big_number"): Reply | undefined =>
      this.#field(kind, luaType.string, () => ({ kind, text: this.#text() }));
    const double = (): Reply => ({ kind: "double", text: scoreText(this.#number()) });
    return (
      line("err") ??
      line("ok") ??
      this.#field("double", luaType.number, double) ??
      line("big_number") ??
      this.#field("verbatim_string", luaType.table, () => this.#verbatim()) ??
      this.#field("map", luaType.table, () => this.#entries("map", depth)) ??
      this.#field("set", luaType.table, () => this.#entries("set", depth)) ??
      this.#array(depth)
    );
  }

  /** Reads a field of the table on top if it has this type. */
  #field<Value>(name: string, type: number, read: () => Value): Value | undefined {
    this.#vm.pushString(this.#state, name);
    const value = this.#api.lua_rawget(this.#state, -2) === type ? read() : undefined;
    this.#drop();
    return value;
  }

  #entries(kind: "map" | "set", depth: number): Reply {
    const items: Reply[] = [];
    this.#api.lua_pushnil(this.#state);
    while (this.#api.lua_next(this.#state, -2) !== 0) {
      this.#api.lua_pushvalue(this.#state, -2);
      items.push(this.pop(depth));
      if (kind === "map") items.push(this.pop(depth));
      else this.#drop();
    }
    return { kind, items };
  }

  #verbatim(): Reply | undefined {
    const format = this.#field("format", luaType.string, () => this.#text());
    const value = this.#field("string", luaType.string, () => this.#text());
    if (format === undefined || value === undefined) return undefined;
    return { kind: "verbatim_string", text: `${format.padEnd(3).slice(0, 3)}:${value}` };
  }

  /** An array ends at its first nil. */
  #array(depth: number): Reply {
    const items: Reply[] = [];
    while (this.#api.lua_rawgeti(this.#state, -1, BigInt(items.length + 1)) !== luaType.nil) {
      items.push(this.pop(depth));
    }
    this.#drop();
    return items;
  }

  #number(): number {
    return this.#api.lua_tonumberx(this.#state, -1, 0);
  }

  #text(): string {
    const text = this.#vm.stringAt(this.#state, -1);
    this.#chargeBytes(text.length);
    return text;
  }

  #chargeBytes(bytes: number): void {
    this.#bytesLeft -= bytes;
    if (this.#bytesLeft < 0) throw new ScriptEnded("scriptTooLarge");
  }

  #drop(): void {
    this.#api.lua_settop(this.#state, -2);
  }
}
