-- Admits a request if fewer than `limit` were admitted in the last `window` milliseconds. Returns 1 and the number of
-- requests that remain, or 0 and the milliseconds to wait.
local key, window, limit, request = KEYS[1], tonumber(ARGV[1]), tonumber(ARGV[2]), ARGV[3]
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

redis.call('ZREMRANGEBYSCORE', key, '-inf', now - window)
local used = redis.call('ZCARD', key)
if used >= limit then
  local oldest = redis.call('ZRANGE', key, 0, 0, 'WITHSCORES')
  return {0, oldest[2] + window - now}
end
redis.call('ZADD', key, now, now .. ':' .. request)
redis.call('PEXPIRE', key, window)
return {1, limit - used - 1}
