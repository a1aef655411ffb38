-- Acquires a lock, or extends it if the owner already holds it. Returns 0, or the milliseconds until the lock expires
-- if it has another owner.
local key, owner, lease = KEYS[1], ARGV[1], ARGV[2]
local holder = redis.call('GET', key)
if holder and holder ~= owner then
  return redis.call('PTTL', key)
end
redis.call('SET', key, owner, 'PX', lease)
return 0
