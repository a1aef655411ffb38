-- Returns the sum of the numbers from 1 to n, each of which is clamped to a range by a function.
local n = tonumber(ARGV[1])

local function clamp(x, low, high)
  if x < low then
    return low
  elseif x > high then
    return high
  end
  return x
end

local sum = 0
for i = 1, n do
  sum = sum + clamp(i, 100, 900)
end
return sum
