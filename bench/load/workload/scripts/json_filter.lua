-- Returns the IDs of the jobs in a list of JSON documents that are in a state and may be tried again.
local key, state = KEYS[1], ARGV[1]
local ids = {}
for _, text in ipairs(redis.call('LRANGE', key, 0, -1)) do
  local job = cjson.decode(text)
  if job.state == state and job.attempts < job.options.maxAttempts then
    ids[#ids + 1] = job.id
  end
end
return ids
