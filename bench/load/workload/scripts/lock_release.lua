-- Releases a lock. Returns 1, or 0 if the owner does not hold it.
local key, owner = KEYS[1], ARGV[1]
if redis.call('GET', key) ~= owner then
  return 0
end
return redis.call('DEL', key)
