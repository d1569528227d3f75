/** The library `cjson` of Redis. It is written in Lua, so that the limits of a script cover it. */
export const cjson = String.raw`
local find, sub, gsub, byte, format = string.find, string.sub, string.gsub, string.byte, string.format
local concat, type, next, huge, null = table.concat, type, next, math.huge, host.null
cjson = { null = null }

local settings = {
  encode_sparse_array = { false, 2.0, 10.0 },
  encode_max_depth = { 1000.0 },
  decode_max_depth = { 1000.0 },
  encode_number_precision = { 14.0 },
  encode_keep_buffer = { true },
  encode_invalid_numbers = { false },
  decode_invalid_numbers = { true },
}
for name, values in next, settings do
  cjson[name] = function(...)
    for index, value in next, { ... } do values[index] = value == "on" or value ~= "off" and value end
    return table.unpack(values)
  end
end

local escaped = { ['"'] = '"', ["\\"] = "\\", ["/"] = "/", b = "\b", f = "\f", n = "\n", r = "\r", t = "\t" }
local escapes = { ["\127"] = "\\u007f" }
for code = 0, 31 do escapes[string.char(code)] = format("\\u%04x", code) end
for letter, char in next, escaped do escapes[char] = "\\" .. letter end

local function quote(text) return '"' .. gsub(text, '[%c"\\/]', escapes) .. '"' end

local function numeral(number)
  if number ~= number or number == huge or number == -huge then
    local invalid = settings.encode_invalid_numbers[1]
    if not invalid then fail("Cannot serialise number: must not be NaN or Inf") end
    if invalid == "null" then return "null" end
    if number ~= number then return "nan" end
  end
  return format("%." .. settings.encode_number_precision[1] .. "g", number)
end

-- Returns 0 for a table that is to be an object.
local function arrayLength(value)
  local most, count = 0, 0
  for key in next, value do
    if type(key) ~= "number" or key < 1 or key % 1 ~= 0 then return 0 end
    if key > most then most = key end
    count = count + 1
  end
  local sparse = settings.encode_sparse_array
  if sparse[2] == 0 or most <= count * sparse[2] or most <= sparse[3] then return most end
  return sparse[1] and 0 or fail("Cannot serialise table: excessively sparse array")
end

local function encode(value, depth)
  local kind = type(value)
  if kind == "string" then return quote(value) end
  if kind == "number" then return numeral(value) end
  if kind == "boolean" then return value and "true" or "false" end
  if value == nil or value == null then return "null" end
  if kind ~= "table" then fail("Cannot serialise " .. kind .. ": type not supported") end
  if depth > settings.encode_max_depth[1] then
    fail("Cannot serialise, excessive nesting (" .. depth .. ")")
  end
  local parts, length = {}, arrayLength(value)
  for index = 1, length do parts[index] = encode(rawget(value, index), depth + 1) end
  if length > 0 then return "[" .. concat(parts, ",") .. "]" end
  for key, item in next, value do
    local name = type(key) == "number" and numeral(key) or key
    if type(name) ~= "string" then
      fail("Cannot serialise " .. type(key) .. ": table key must be a number or string")
    end
    parts[#parts + 1] = quote(name) .. ":" .. encode(item, depth + 1)
  end
  return "{" .. concat(parts, ",") .. "}"
end

function cjson.encode(...)
  if select("#", ...) ~= 1 then fail("bad argument #1 to 'encode' (expected 1 argument)") end
  return encode(..., 1)
end

local marks = {
  ["{"] = "T_OBJ_BEGIN", ["}"] = "T_OBJ_END", ["["] = "T_ARR_BEGIN", ["]"] = "T_ARR_END",
  [":"] = "T_COLON", [","] = "T_COMMA", [""] = "T_END",
}
local literals = { t = { "true", true }, f = { "false", false }, n = { "null", null } }
local numerals = { "^[+-]?0[xX]%x+", "^[+-]?%d+%.?%d*[eE][+-]?%d+", "^[+-]?%d+%.?%d*" }
local nonNumbers = { "^[+-]?[iI]nfinity", "^[+-]?[iI][nN][fF]", "^[+-]?[nN][aA][nN]" }
table.move(nonNumbers, 1, #nonNumbers, #numerals + 1, numerals)

-- The text that is being decoded, where its current token starts, and where the next may.
local text, start, at

local function unicode()
  local _, last, high = find(text, "^\\u(%x%x%x%x)", at)
  local code = high and tonumber(high, 16)
  if code and code >= 0xD800 and code < 0xDC00 then
    local low
    _, last, low = find(text, "^\\u([dD][c-fC-F]%x%x)", last + 1)
    code = low and 0x10000 + (code - 0xD800) * 0x400 + tonumber(low, 16) - 0xDC00
  elseif code and code >= 0xDC00 and code < 0xE000 then return nil end
  if code then at = last + 1 end
  return code and utf8.char(code)
end

local function stringToken()
  local parts = {}
  while true do
    local _, last, plain = find(text, '^([^"\\\0]*)', at)
    parts[#parts + 1], at = plain, last + 1
    local stop = byte(text, at)
    if stop == 34 then
      at = at + 1
      return "T_STRING", parts[2] and concat(parts) or plain
    end
    start = at
    if stop ~= 92 then return "unexpected end of string" end
    local letter = sub(text, at + 1, at + 1)
    local char = escaped[letter]
    if char then at = at + 2 elseif letter == "u" then char = unicode() end
    if not char then return letter == "u" and "invalid unicode escape code" or "invalid escape code" end
    parts[#parts + 1] = char
  end
end

-- Returns the kind of the next token or what is wrong with it, and its value.
local function token()
  local _, last, char = find(text, "^[ \t\r\n]*(.?)", at)
  start, at = last + 1 - #char, last + 1
  if marks[char] then return marks[char] end
  if char == '"' then return stringToken() end
  local literal = literals[char]
  if literal and sub(text, start, start + #literal[1] - 1) == literal[1] then
    at = start + #literal[1]
    return char == "n" and "T_NULL" or "T_BOOLEAN", literal[2]
  end
  local isStrict = not settings.decode_invalid_numbers[1]
  if isStrict and (find(text, "^%-?0[%dxX]", start) or not find(text, "^%-?%d", start)) then
    return char == "-" and "invalid number" or char == "0" and "invalid number" or "invalid token"
  end
  for _, pattern in ipairs(numerals) do
    _, last = find(text, pattern, start)
    if last then
      at = last + 1
      return "T_NUMBER", tonumber(sub(text, start, last))
    end
  end
  return char == "-" and "invalid number" or "invalid token"
end

local function expected(what, kind)
  fail(format("Expected %s but found %s at character %d", what, kind, start))
end

local function decode(depth, kind, value)
  if value ~= nil then return value end
  local isArray = kind == "T_ARR_BEGIN"
  if not isArray and kind ~= "T_OBJ_BEGIN" then expected("value", kind) end
  if depth > settings.decode_max_depth[1] then
    fail(format("Found too many nested data structures (%d) at character %d", depth, start))
  end
  local result, closer = {}, isArray and "T_ARR_END" or "T_OBJ_END"
  kind, value = token()
  if kind == closer then return result end
  while true do
    if isArray then result[#result + 1] = decode(depth + 1, kind, value)
    else
      if kind ~= "T_STRING" then expected("object key string", kind) end
      kind = token()
      if kind ~= "T_COLON" then expected("colon", kind) end
      result[value] = decode(depth + 1, token())
    end
    kind = token()
    if kind == closer then return result end
    if kind ~= "T_COMMA" then expected(isArray and "comma or array end" or "comma or object end", kind) end
    kind, value = token()
  end
end

function cjson.decode(json)
  text, at = stringArgument(json, 1, "decode"), 1
  local value = decode(1, token())
  local kind = token()
  if kind ~= "T_END" then expected("the end", kind) end
  return value
end
`;
