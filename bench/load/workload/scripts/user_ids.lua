-- Returns the number of distinct user IDs in ARGV. The IDs are large and sparse numeric keys of a table.
local seen, distinct = {}, 0
for i = 1, #ARGV do
  local id = tonumber(ARGV[i])
  if not seen[id] then
    seen[id] = true
    distinct = distinct + 1
  end
end
return distinct
