-- Creates a time series with ARGV[1] samples, one for each second, of a gauge with two decimals.
local key, cents, state = KEYS[1], 5000, tonumber(ARGV[2]) + 1
if redis.call('EXISTS', key) == 1 then return 0 end
redis.call('TS.CREATE', key, 'LABELS', 'metric', 'load', 'host', ARGV[2])
for second = 1, tonumber(ARGV[1]) do
  state = state * 16807 % 2147483647
  cents = cents + state % 101 - 50
  redis.call('TS.ADD', key, 1767225600000 + 1000 * second, cents / 100)
end
return 1
