-- Moves the next job to `active` and leases it to a worker. Returns its ID and its fields, or nil if none can start.
local settings = readSettings()
enqueueDueJobs(settings)
local id = mayStartJob(settings) and activateNextJob()
if not id then
  return nil
end

call('SET', leaseKey(id), options.worker, 'PX', options.lease)
call('HSET', jobKey(id), 'startedAt', now, 'worker', options.worker)
call('HINCRBY', jobKey(id), 'attempts', 1)
emit(settings, 'active', id, 'previous', 'waiting')
return {id, call('HGETALL', jobKey(id))}
