-- Builds n records with a constructor, adds a field to each, and returns the sum of that field.
local n = tonumber(ARGV[1])
local items = {}
for i = 1, n do
  items[i] = {id = i, quantity = 2, cents = i + 99}
end

local sum = 0
for i = 1, n do
  local item = items[i]
  item.total = item.quantity * item.cents
  sum = sum + item.total
end
return sum
