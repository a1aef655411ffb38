-- Adds a job with the data in ARGV[4], and returns its ID.
local settings = readSettings()
local id = call('INCR', queue.counter)
local priority, delay = options.priority or 0, options.delay or 0

call('HSET', jobKey(id), 'name', options.name, 'data', ARGV[4], 'options', cjson.encode(options),
  'priority', priority, 'createdAt', now)
emit(settings, 'added', id, 'name', options.name)
if delay > 0 then
  postpone(settings, id, delay)
else
  enqueue(settings, id, priority)
end
return id
