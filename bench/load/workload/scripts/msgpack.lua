-- Packs and unpacks a nested table n times, and returns the number of attempts that it has counted in the table.
local n = tonumber(ARGV[1])
local job = {
  id = 4711, name = 'send-email', attempts = 0, urgent = true, weight = 0.75,
  backoff = {kind = 'exponential', delay = 1000}, tags = {'mail', 'welcome', 'eu-west'},
}
for _ = 1, n do
  job.attempts = job.attempts + 1
  job = cmsgpack.unpack(cmsgpack.pack(job))
end
return job.attempts
