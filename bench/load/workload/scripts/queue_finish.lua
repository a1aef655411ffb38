-- Finishes a job with the result in ARGV[4], deletes it, and returns its ID. A real worker would name the job. This
-- script takes the oldest active one, because the load driver does not read replies.
local settings = readSettings()
local id = call('LINDEX', queue.active, -1)
if not id or not releaseLease(id, options.worker) then
  return redis.error_reply('ERR the worker holds no job')
end

call('LREM', queue.active, -1, id)
local job = call('HMGET', jobKey(id), 'attempts', 'startedAt')
call('DEL', jobKey(id))
recordFinished(id, options.keep)
emit(settings, 'completed', id, 'result', ARGV[4], 'attempts', job[1], 'duration', now - job[2])
if isDrained() then
  emit(settings, 'drained', id)
else
  wakeWorker(settings, 0)
end
return id
