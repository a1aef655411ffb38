-- Returns a checksum of the numbers from 1 to n.
local n = tonumber(ARGV[1])
local sum = 0
for i = 1, n do
  sum = (sum * 31 + i % 7) % 1000003
end
return sum
