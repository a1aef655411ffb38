-- These definitions precede each of the queue's scripts, because Lua scripts cannot import one another.
--
-- A job is a hash. Its ID moves from `waiting`, `ranked` or `delayed` to `active`, and then to `finished`. The keys of
-- the queue are declared, but those of a job are built from a prefix, because the client does not know the job's ID.
local call = redis.call
local queue = {
  settings = KEYS[1], counter = KEYS[2], waiting = KEYS[3], ranked = KEYS[4], delayed = KEYS[5], active = KEYS[6],
  finished = KEYS[7], wakeup = KEYS[8], events = KEYS[9],
}
local prefix, now, options = ARGV[1], tonumber(ARGV[2]), cmsgpack.unpack(ARGV[3])

local function jobKey(id)
  return prefix .. 'job:' .. id
end

local function leaseKey(id)
  return jobKey(id) .. ':lease'
end

local function readSettings()
  local values = call('HMGET', queue.settings, 'paused', 'concurrency', 'maxEvents')
  return {paused = values[1] == '1', concurrency = tonumber(values[2]), maxEvents = tonumber(values[3])}
end

local function emit(settings, event, id, ...)
  call('XADD', queue.events, 'MAXLEN', '~', settings.maxEvents, '*', 'event', event, 'job', id, ...)
end

local function mayStartJob(settings)
  return not settings.paused and call('LLEN', queue.active) < settings.concurrency
end

-- Idle workers block on `wakeup`. The score is the time at which there is work.
local function wakeWorker(settings, at)
  if mayStartJob(settings) then
    call('ZADD', queue.wakeup, at, 'work')
  end
end

local function enqueue(settings, id, priority)
  if priority > 0 then
    call('ZADD', queue.ranked, priority * 2 ^ 32 + id % 2 ^ 32, id)
  else
    call('LPUSH', queue.waiting, id)
  end
  wakeWorker(settings, 0)
  emit(settings, 'waiting', id)
end

local function postpone(settings, id, delay)
  call('ZADD', queue.delayed, now + delay, id)
  wakeWorker(settings, now + delay)
  emit(settings, 'delayed', id, 'until', now + delay)
end

local function enqueueDueJobs(settings)
  for _, id in ipairs(call('ZRANGEBYSCORE', queue.delayed, '-inf', now, 'LIMIT', 0, 100)) do
    call('ZREM', queue.delayed, id)
    enqueue(settings, id, tonumber(call('HGET', jobKey(id), 'priority')))
  end
end

local function activateNextJob()
  local id = call('ZPOPMIN', queue.ranked)[1]
  if not id then
    return call('RPOPLPUSH', queue.waiting, queue.active)
  end
  call('LPUSH', queue.active, id)
  return id
end

local function releaseLease(id, worker)
  return call('GET', leaseKey(id)) == worker and call('DEL', leaseKey(id)) == 1
end

local function recordFinished(id, keep)
  call('ZADD', queue.finished, now, id)
  call('ZREMRANGEBYRANK', queue.finished, 0, -keep - 1)
end

local function isDrained()
  return call('LLEN', queue.waiting) == 0 and call('LLEN', queue.active) == 0 and call('ZCARD', queue.ranked) == 0
end

