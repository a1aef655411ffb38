-- Keeps n tables of two fields alive at once, and returns their number.
local n = tonumber(ARGV[1])
local rows = {}
for i = 1, n do
  rows[i] = {id = i, count = 1}
end
return #rows
