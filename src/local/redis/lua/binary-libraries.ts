// These are Redis' libraries for binary data. They are written in Lua, so that a script's limits
// cover them. Each result is made a float, as all numbers of Lua 5.1 are.

export const bit = `
local function bits(value)
  -- Adding this rounds to the nearest integer, and leaves that in the low bits of the float.
  local sum = numberArgument(value, 1, "bit") + 6755399441055744.0
  return (string.unpack("<I4", string.pack("<d", sum)))
end
local function signed(word) return ((word & 0xFFFFFFFF) ~ 0x80000000) - 2147483648.0 end
local function fold(combine)
  return function(...)
    local values = table.pack(...)
    local word = bits(values[1])
    for index = 2, values.n do word = combine(word, bits(values[index])) end
    return signed(word)
  end
end
local function shift(move)
  return function(value, by) return signed(move(bits(value), bits(by) & 31)) end
end
bit = {
  tobit = function(value) return signed(bits(value)) end,
  bnot = function(value) return signed(~bits(value)) end,
  band = fold(function(a, b) return a & b end),
  bor = fold(function(a, b) return a | b end),
  bxor = fold(function(a, b) return a ~ b end),
  lshift = shift(function(word, by) return word << by end),
  rshift = shift(function(word, by) return word >> by end),
  arshift = shift(function(word, by) return signed(word) // (1 << by) end),
  rol = shift(function(word, by) return word << by | word >> 32 - by end),
  ror = shift(function(word, by) return word >> by | word << 32 - by end),
  bswap = function(value) return string.unpack("<i4", string.pack(">I4", bits(value))) + 0.0 end,
  tohex = function(value, digits)
    digits = signed(bits(digits or 8))
    local text = string.format(digits < 0 and "%08X" or "%08x", bits(value))
    return text:sub(9 - math.min(math.abs(digits), 8))
  end,
}
`;

export const struct = String.raw`
local pack, unpack, sub, rep = string.pack, string.unpack, string.sub, string.rep
local sizes = { b = 1, B = 1, h = 2, H = 2, i = 4, I = 4, l = 8, L = 8, T = 8, f = 4, d = 8, x = 1, c = 1, s = 0 }

-- Calls visit(letter, size, byte order, padding, offset) for each item, which returns the bytes that it took.
local function walk(format, offset, visit)
  local order, alignment = "<", 1
  for letter, digits in stringArgument(format, 1, "struct"):gmatch("([^ ])(%d*)") do
    local given = tonumber(digits)
    if given and given >= 2 ^ 31 then fail("integral size overflow") end
    if letter == "<" or letter == ">" then order = letter
    elseif letter == "=" then order = "<"
    elseif letter == "!" then alignment = given or 8
    elseif not sizes[letter] or given and not letter:find("[iIc]") then
      fail("bad argument #1 to 'struct' (invalid format option '" .. letter .. "')")
    else
      local size = given or sizes[letter]
      if letter ~= "c" and size > 32 then fail("integral size " .. size .. " is larger than limit of 32") end
      local padding = (size == 0 or letter == "c") and 0 or -offset % math.min(size, alignment)
      offset = offset + padding
      offset = offset + visit(letter, size, order, padding, offset)
    end
  end
  return offset + 0.0
end

-- The low bytes of an integer, however large it is.
local function integerBytes(number, size, order)
  local bytes = pack("<i8", number >= 2 ^ 63 and number - 2 ^ 64 or number)
  bytes = sub(bytes .. rep("\0", size - 8), 1, size)
  return order == "<" and bytes or bytes:reverse()
end

local function integerOf(bytes, isSigned, order)
  bytes = sub(order == "<" and bytes or bytes:reverse(), 1, 8)
  if isSigned then return unpack("<i" .. #bytes, bytes) + 0.0 end
  local low, high = unpack("<I4I4", bytes .. rep("\0", 8))
  return high * 2 ^ 32 + low
end

struct = {}

function struct.pack(format, ...)
  local values, taken, parts = { ... }, 0, {}
  walk(format, 0, function(letter, size, order, padding)
    local bytes = "\0"
    if letter ~= "x" then taken = taken + 1 end
    if letter == "c" or letter == "s" then
      bytes = stringArgument(values[taken], taken + 1, "pack")
      if #bytes < size then fail("bad argument #" .. taken + 1 .. " to 'pack' (string too short)") end
      bytes = letter == "s" and bytes .. "\0" or size > 0 and sub(bytes, 1, size) or bytes
    elseif letter ~= "x" then
      local number = numberArgument(values[taken], taken + 1, "pack")
      bytes = letter:find("[fd]") and pack(order .. letter, number) or integerBytes(number, size, order)
    end
    parts[#parts + 1] = rep("\0", padding) .. bytes
    return #bytes
  end)
  return table.concat(parts)
end

function struct.unpack(format, data, start)
  data, start = stringArgument(data, 2, "unpack"), numberArgument(start or 1, 3, "unpack")
  if start < 1 then fail("bad argument #3 to 'unpack' (offset must be 1 or greater)") end
  local values = {}
  local last = walk(format, start - 1, function(letter, size, order, _, offset)
    if letter == "s" then
      size = (data:find("\0", offset + 1, true) or fail("unfinished string in data")) - offset
    elseif letter == "c" and size == 0 then
      size = tonumber(table.remove(values) or false) or fail("format 'c0' needs a previous size")
    end
    if size < 0 or offset + size > #data then fail("bad argument #2 to 'unpack' (data string too short)") end
    local bytes = sub(data, offset + 1, offset + size)
    if letter == "c" then values[#values + 1] = bytes
    elseif letter == "s" then values[#values + 1] = sub(bytes, 1, -2)
    elseif letter == "f" or letter == "d" then values[#values + 1] = unpack(order .. letter, bytes)
    elseif letter ~= "x" then values[#values + 1] = integerOf(bytes, letter:find("%l"), order) end
    return size
  end)
  values[#values + 1] = last + 1
  return table.unpack(values)
end

function struct.size(format)
  return walk(format, 0, function(_, size)
    return size > 0 and size or fail("bad argument #1 to 'size' (options 'c0' - 's' have undefined sizes)")
  end)
end
`;

export const cmsgpack = String.raw`
local pack, unpack, char, type, next = string.pack, string.unpack, string.char, type, next
local depthMax = 16

local function integer(number)
  if number >= -32 and number < 128 then return pack("i1", number) end
  for step = 0, 3 do
    local size = 1 << step
    if number >= 0 and number < 256 ^ size then return pack(">BI" .. size, 0xcc + step, number) end
    if number < 0 and number >= -256 ^ size / 2 then return pack(">Bi" .. size, 0xd0 + step, number) end
  end
end

-- The tag for 32 bits follows the one for 16.
local function header(count, fixed, fixedCount, tag16)
  if count < fixedCount then return char(fixed + count) end
  return count < 65536 and pack(">BI2", tag16, count) or pack(">BI4", tag16 + 1, count)
end

local function encode(value, depth, parts)
  local kind, bytes = type(value), "\xc0"
  if kind == "boolean" then bytes = value and "\xc3" or "\xc2"
  elseif kind == "string" then
    bytes = (#value >= 32 and #value < 256 and char(0xd9, #value) or header(#value, 0xa0, 32, 0xda)) .. value
  elseif kind == "number" then
    if value % 1 == 0 and value >= -2 ^ 63 and value < 2 ^ 63 then bytes = integer(value)
    elseif unpack("f", pack("f", value)) == value then bytes = pack(">Bf", 0xca, value)
    else bytes = pack(">Bd", 0xcb, value) end
  elseif kind == "table" and depth < depthMax then
    local count, most = 0, 0
    for key in next, value do
      local index = type(key) == "number" and key > 0 and key % 1 == 0 and key or math.huge
      count, most = count + 1, index > most and index or most
    end
    if most == count then
      parts[#parts + 1] = header(count, 0x90, 16, 0xdc)
      for index = 1, count do encode(value[index], depth + 1, parts) end
    else
      parts[#parts + 1] = header(count, 0x80, 16, 0xde)
      for key, item in next, value do
        encode(key, depth + 1, parts)
        encode(item, depth + 1, parts)
      end
    end
    return
  end
  parts[#parts + 1] = bytes
end

-- What is being decoded, and how many of its bytes were read.
local data, offset

local function take(size)
  if offset + size > #data then fail("Missing bytes in input.") end
  offset = offset + size
  return data:sub(offset - size + 1, offset)
end
local function read(letter, size) return unpack(">" .. letter, take(size)) * 1.0 end
local function unsigned(size)
  return size == 8 and unsigned(4) * 2 ^ 32 + unsigned(4) or read("I" .. size, size)
end

local function decode()
  local tag = unsigned(1)
  if tag < 0x80 then return tag end
  if tag >= 0xe0 then return tag - 256 end
  if tag == 0xc0 then return nil end
  if tag == 0xc2 or tag == 0xc3 then return tag == 0xc3 end
  if tag == 0xca then return read("f", 4) end
  if tag == 0xcb then return read("d", 8) end
  if tag >= 0xcc and tag <= 0xcf then return unsigned(1 << tag - 0xcc) end
  if tag >= 0xd0 and tag <= 0xd3 then return read("i" .. (1 << tag - 0xd0), 1 << tag - 0xd0) end
  if tag >= 0xa0 and tag < 0xc0 then return take(tag - 0xa0) end
  if tag >= 0xd9 and tag <= 0xdb then return take(unsigned(1 << tag - 0xd9)) end
  if tag >= 0xc0 and tag < 0xdc then fail("Bad data format in input.") end
  local result, isMap = {}, tag < 0x90 or tag >= 0xde
  for index = 1, tag < 0xa0 and tag % 16 or unsigned(2 << tag % 2) do
    local key = index
    if isMap then key = decode() end
    result[key] = decode()
  end
  return result
end

-- Returns the offset of the next value, or -1 at the end, and then the values.
local function decodeMany(bytes, most, start)
  data, offset = stringArgument(bytes, 1, "unpack"), start or 0
  if offset < 0 or most < 0 then
    fail("Invalid request to unpack with offset of " .. offset .. " and limit of " .. most .. ".")
  end
  if offset > #data then fail("Start offset " .. offset .. " greater than input length " .. #data .. ".") end
  local values, count = {}, 0
  while offset < #data and count < most do
    count = count + 1
    values[count] = decode()
  end
  return offset == #data and -1.0 or offset + 0.0, table.unpack(values, 1, count)
end

cmsgpack = {
  pack = function(...)
    local values, parts = table.pack(...), {}
    if values.n == 0 then fail("bad argument #0 to 'pack' (MessagePack pack needs input.)") end
    for index = 1, values.n do encode(values[index], 0, parts) end
    return table.concat(parts)
  end,
  unpack = function(bytes) return select(2, decodeMany(bytes, math.huge)) end,
  unpack_one = function(bytes, start) return decodeMany(bytes, 1, start) end,
  unpack_limit = decodeMany,
}
`;
