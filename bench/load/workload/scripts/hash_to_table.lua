-- Reads a hash into a table, and returns the sum of its values.
local flat = redis.call('HGETALL', KEYS[1])
local fields = {}
for i = 1, #flat, 2 do
  fields[flat[i]] = flat[i + 1]
end

local sum = 0
for _, value in pairs(fields) do
  sum = sum + tonumber(value)
end
return sum
