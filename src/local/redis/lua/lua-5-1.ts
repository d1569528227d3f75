// Scripts for Redis are written in Lua 5.1, and the virtual machine has 5.4. Most of the difference
// is that 5.1 has no integers. Here numerals, conversions and large results become floats, which
// lua-vm.ts lets print and pass as integers. The rest is functions that 5.4 has dropped or changed.

/** Matches numerals, and every other token that may contain digits. No match fails halfway. */
const token = new RegExp(
  [
    /(?:--)?\[(=*)\[[\s\S]*?(?:\]\1\]|$)/,
    /--[^\r\n]*/,
    /"(?:[^"\\]+|\\[\s\S])*"?/,
    /'(?:[^'\\]+|\\[\s\S])*'?/,
    /[A-Za-z_]\w*|\.\.\.?/,
    /\.?\d[\d.]*(?:[eE][+-]?)?\w*/,
  ]
    .map(({ source }) => source)
    .join("|"),
  "g",
);

/** Makes floats of integer numerals, and drops a backslash that escapes nothing in 5.1. */
export function translate(source: string): string {
  return source.replace(token, (text) => {
    if (/^(?:\d+|0x[\da-f]+)$/i.test(text)) return `${text}.0`;
    if (!/^["']/.test(text)) return text;
    return text.replace(/\\([\s\S])/g, (both, next: string) =>
      /[abfnrtv\\"'\r\n\d]/.test(next) ? both : next,
    );
  });
}

/** Changes the standard libraries in place. */
export const standardLibraries = `
local find, gsub, sub, match, lower = string.find, string.gsub, string.sub, string.match, string.lower
local concat, insert, remove, unpack = table.concat, table.insert, table.remove, table.unpack
local type, select, parse = type, select, tonumber

local words = { inf = math.huge, infinity = math.huge, nan = -(0 / 0) }
function tonumber(...)
  local value, base = ...
  if base ~= nil and base ~= 10 then
    local digits = tostring(value)
    local number = parse(base == 16 and match(digits, "^%s*0[xX](.*)") or digits, base)
    return number and number + 0.0
  end
  if select("#", ...) == 0 then fail("bad argument #1 to 'tonumber' (value expected)") end
  if type(value) ~= "string" then return parse(value) end
  -- With a fraction, a long hexadecimal number does not wrap around.
  local number = find(value, "^%-?0[xX]%x+$") and parse(value .. ".0") or parse(value)
  if number then return number * 1.0 end
  local sign, word = match(lower(value), "^%s*([+-]?)(%a+)%s*$")
  return words[word] and (sign == "-" and -words[word] or words[word])
end

local strings, tonumber = getmetatable(""), tonumber
local function operand(value)
  return tonumber(value) or fail("attempt to perform arithmetic on a " .. type(value) .. " value")
end
function strings.__add(a, b) return operand(a) + operand(b) end
function strings.__sub(a, b) return operand(a) - operand(b) end
function strings.__mul(a, b) return operand(a) * operand(b) end
function strings.__div(a, b) return operand(a) / operand(b) end
function strings.__mod(a, b) return operand(a) % operand(b) end
function strings.__pow(a, b) return operand(a) ^ operand(b) end
function strings.__unm(a) return -operand(a) end

-- Unlike 5.4, Lua 5.1 also finds an empty match right behind another match.
function string.gmatch(text, pattern)
  local at = 1
  if sub(pattern, 1, 1) == "^" then pattern = "%" .. pattern end
  local function found(first, last, ...)
    if not first then return nil end
    at = last < first and first + 1 or last + 1
    if ... then return ... end
    return sub(text, first, last)
  end
  return function() return found(find(text, pattern, at)) end
end
string.gfind = string.gmatch

function string.gsub(text, pattern, with, most)
  if type(with) == "string" and find(with, "%%%D") then
    with = gsub(with, "%%(.)", function(char) return find(char, "[^%d%%]") and char end)
  end
  if sub(pattern, 1, 1) == "^" or not find("", pattern) then return gsub(text, pattern, with, most) end
  local parts, count, at = {}, 0.0, 1
  while count < (tonumber(most) or math.huge) do
    local found = { find(text, pattern, at) }
    local first, last = found[1], found[2]
    if not first then break end
    local whole, new = sub(text, first, last), nil
    if found[3] == nil then found[3] = whole end
    if type(with) == "function" then new = with(unpack(found, 3))
    elseif type(with) == "table" then new = with[found[3]]
    else
      new = gsub(with, "%%(.)", function(char)
        if char == "%" then return char end
        return char == "0" and whole or found[char + 2] or fail("invalid capture index")
      end)
    end
    parts[#parts + 1] = sub(text, at, first - 1) .. (new or whole)
    count, at = count + 1, last + 1
    if last < first then parts[#parts + 1], at = sub(text, at, at), at + 1 end
  end
  return concat(parts) .. sub(text, at), count
end

function table.insert(list, ...)
  local at, value = ...
  if select("#", ...) == 2 and at + 0 > #list then list[at // 1] = value else insert(list, ...) end
end
function table.remove(list, at)
  at = at or #list
  if at + 0 >= 1 and at + 0 <= #list then return remove(list, at) end
end
function table.getn(list) return rawlen(list) + 0.0 end
function table.maxn(list)
  local most = 0.0
  for key in next, list do
    if type(key) == "number" and key > most then most = key + 0.0 end
  end
  return most
end
local function each(iterate)
  return function(list, visit)
    for key, value in iterate(list) do
      local result = visit(key, value)
      if result ~= nil then return result end
    end
  end
end
table.foreach, table.foreachi = each(pairs), each(ipairs)

-- Lua 5.4 would compare strings as strings.
local function onNumbers(choose)
  return function(...)
    local numbers = { ... }
    for index = 1, select("#", ...) do numbers[index] = tonumber(numbers[index]) or false end
    if #numbers > 0 and not numbers[1] then fail("bad argument #1 (number expected)") end
    return choose(unpack(numbers))
  end
end
math.max, math.min = onNumbers(math.max), onNumbers(math.min)
local log, exp, floor, abs = math.log, math.exp, math.floor, math.abs
local ceil, modf, random = math.ceil, math.modf, math.random
function math.floor(number) return floor(number) + 0.0 end
function math.ceil(number) return ceil(number) + 0.0 end
function math.random(...) return random(...) + 0.0 end
function math.modf(number)
  local whole, fraction = modf(number)
  return whole + 0.0, fraction
end
math.mod, math.atan2 = math.fmod, math.atan
function math.pow(base, power) return base ^ power end
function math.log10(number) return log(number, 10) end
function math.cosh(number) return (exp(number) + exp(-number)) / 2 end
function math.sinh(number) return (exp(number) - exp(-number)) / 2 end
function math.tanh(number) return 1 - 2 / (exp(2 * number) + 1) end
function math.ldexp(number, power) return number * 2 ^ power end
function math.frexp(number)
  if number == 0 or number ~= number or abs(number) == math.huge then return number, 0.0 end
  local power = floor(log(abs(number), 2))
  if abs(number) >= 2 ^ power then power = power + 1 end
  return number / 2 ^ (power - 1) / 2, power
end
function assert(...)
  if ... then return ... end
  local _, message = ...
  fail(message or "assertion failed!")
end
_G.unpack = unpack
function gcinfo() return floor(collectgarbage("count")) end
`;
