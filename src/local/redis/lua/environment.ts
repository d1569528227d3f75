// This code builds the sandbox. It runs once, with all of Lua's libraries and the host's functions.
// A script gets only the globals that `sandbox` lists.
import { redisVersion } from "../resp/redis-version.ts";
import { bit, cmsgpack, struct } from "./binary-libraries.ts";
import { cjson } from "./cjson.ts";
import { standardLibraries } from "./lua-5-1.ts";

const helpers = `
local host = ...

-- The line of the script that is running. A tail call leaves none.
local function scriptLine()
  for level = 2, 200 do
    local frame = debug.getinfo(level, "Sl")
    if not frame then break end
    if frame.source == "@user_script" then return frame.currentline end
  end
  return "?"
end

local function fail(message) error("user_script:" .. scriptLine() .. ": " .. message, 0) end

local function badArgument(value, place, name, kind)
  fail(("bad argument #%d to '%s' (%s expected, got %s)"):format(place, name, kind, type(value)))
end
local function stringArgument(value, place, name)
  if type(value) == "number" then return tostring(value) end
  return type(value) == "string" and value or badArgument(value, place, name, "string")
end
local function numberArgument(value, place, name)
  return tonumber(value) or badArgument(value, place, name, "number")
end
`;

const redis = String.raw`
local function raise(message) error({ err = "ERR " .. message }) end
local function only(kind, ...) return select("#", ...) == 1 and type(...) == kind and ... end
local wrongArguments = "ERR wrong number or type of arguments"
local major, minor, patch = ("${redisVersion}"):match("(%d+)%.(%d+)%.(%d+)")

redis = {
  call = host.call,
  pcall = host.pcall,
  REDIS_VERSION = "${redisVersion}",
  REDIS_VERSION_NUM = major * 65536 + minor * 256 + patch,
  LOG_DEBUG = 0.0, LOG_VERBOSE = 1.0, LOG_NOTICE = 2.0, LOG_WARNING = 3.0,
  REPL_NONE = 0.0, REPL_AOF = 1.0, REPL_SLAVE = 2.0, REPL_REPLICA = 2.0, REPL_ALL = 3.0,
}

function redis.status_reply(...)
  return only("string", ...) and { ok = ... } or { err = wrongArguments }
end
function redis.error_reply(...)
  local text = only("string", ...)
  if not text then return { err = wrongArguments } end
  text = text:gsub("^%-", ""):gsub("[\r\n]+$", "")
  return { err = text:find(" ") and text or "ERR " .. text }
end
function redis.sha1hex(...)
  if select("#", ...) ~= 1 then raise("wrong number of arguments") end
  return host.sha1((type(...) == "string" or type(...) == "number") and ... or "")
end
function redis.setresp(...)
  if select("#", ...) ~= 1 then raise("redis.setresp() requires one argument.") end
  local version = tonumber(...)
  if version ~= 2 and version ~= 3 then raise("RESP version must be 2 or 3.") end
  host.setResp3(version == 3)
end
-- The message is dropped: it may hold a session, and the log never does.
function redis.log(level, ...)
  if select("#", ...) == 0 then raise("redis.log() requires two arguments or more.") end
  level = tonumber(level) or raise("First argument must be a number (log level).")
  if level < 0 or level > 3 then raise("Invalid debug level.") end
end
function redis.set_repl(targets)
  if targets ~= redis.REPL_ALL then raise("every write is replicated here; only REPL_ALL is supported") end
end
function redis.replicate_commands() return true end
function redis.acl_check_cmd() return true end
function redis.breakpoint() return false end
function redis.debug() end
`;

const sandbox = `
local globals, visible = {}, {}
local function pick(from, names, into)
  for name in names:gmatch("%w+") do into[name] = from[name] end
  return into
end
pick(_G, [[assert collectgarbage error gcinfo getmetatable ipairs next pairs rawequal rawget rawset
  select setmetatable tonumber tostring type unpack xpcall bit cjson cmsgpack math redis struct]], globals)
globals.coroutine = pick(coroutine, "create resume running status wrap yield", {})
globals.table = pick(table, "concat foreach foreachi getn insert maxn remove sort", {})
globals.string = pick(string, "byte char find format gfind gmatch gsub len lower match rep reverse sub upper", {})
-- Valkey has these two.
globals.server, globals.os = redis, { clock = function() return host.microseconds() / 1e6 end }
globals._G, globals._VERSION = visible, "Lua 5.1"
getmetatable("").__index = globals.string

setmetatable(globals, {
  __index = function(_, name)
    fail("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'")
  end,
})
setmetatable(visible, {
  __index = globals,
  __newindex = function() fail("Attempt to modify a readonly table") end,
  __metatable = false,
})

-- The mode refuses bytecode, which Lua does not check.
local function compile(source, name) return load(source, name, "t", visible) end
function globals.loadstring(source, name)
  source = stringArgument(source, 1, "loadstring")
  return compile(host.translate(source), name or source)
end

-- A script that catches the error of a command gets its text.
local function caught(isDone, ...)
  if not isDone and type(...) == "table" and type(rawget(..., "err")) == "string" then
    return false, (...).err
  end
  return isDone, ...
end
function globals.pcall(...) return caught(pcall(...)) end

local function bytecodeOf(source)
  local script, fault = compile(source, "@user_script")
  if not script then return { err = "ERR Error compiling script (new function): " .. fault } end
  return string.dump(script)
end

local function run(code, sha, seed, keys, values)
  if not sha then return bytecodeOf(code) end
  -- This bytecode is from bytecodeOf, and no client can reach or change it.
  local script = load(code, "@user_script", "b", visible)
  globals.KEYS, globals.ARGV = keys, values
  math.randomseed(seed)
  local isDone, result = xpcall(script, function(thrown)
    local text = type(thrown) ~= "table" and "ERR " .. tostring(thrown) or rawget(thrown, "err")
    if type(text) ~= "string" then text = "ERR unknown error" end
    return { err = text .. " script: " .. sha .. ", on @user_script:" .. scriptLine() .. "." }
  end)
  -- An error in the handler comes as a string.
  if not isDone and type(result) ~= "table" then return { err = "ERR " .. tostring(result) } end
  return result
end

collectgarbage()
return run
`;

/**
 * Takes the table of the host's functions, and returns `run(bytecode, sha, seed, keys, values)`. That
 * returns the reply of a script. Given only a source, it returns the bytecode of that.
 */
export const environment: string = [
  helpers,
  ...[standardLibraries, bit, struct, cmsgpack, cjson, redis].map((library) => `do ${library} end`),
  sandbox,
].join("\n");
