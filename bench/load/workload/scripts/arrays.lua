-- Appends n numbers to an array, replaces them with their running totals, and returns the sum of those.
local n = tonumber(ARGV[1])
local values = {}
for i = 1, n do
  values[#values + 1] = i
end
for i = 2, #values do
  values[i] = values[i] + values[i - 1]
end

local sum = 0
for _, value in ipairs(values) do
  sum = sum + value
end
return sum
