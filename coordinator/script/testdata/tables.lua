-- The memory of a table depends on its number of entries, not on its largest key.
local a, b, c, id = {}, {}, {}, 7000000 a[id] = 1 b[id] = 2 c[id] = 3 return {a[id], b[id], c[id], #a}
---
local all = {} for i = 1, 1000 do local seen = {} seen[5000000 + i] = true all[i] = seen end return #all
---
local seen, order = {}, {}
for i = 1, 20 do seen[i * 149993] = true end
for id in pairs(seen) do order[#order + 1] = id end
return order
---
-- A distant key does not move the border.
local t = {'a', 'b'} t[404] = 'c' local n = #t table.insert(t, 'd') return {n, t}
---
return {#{1, nil, 3}, #{1, nil, 3, nil}, #{nil, nil, 3}, #{1, nil, nil, 4, nil}, #{[1] = 1, [2] = 2, [4] = 4}}
---
local t = {} t[1] = 1 t[2] = 2 t[4] = 4 local u = {} u[4] = 4 u[2] = 2 u[1] = 1 return {#t, #u}
---
-- Assigning nil to an absent key can rehash the table.
local t = {1, nil, nil, 4} local before = #t t.x = nil return {before, #t}
---
-- So can an assignment that __newindex redirects.
local t = setmetatable({1, nil, nil, 4}, {__newindex = {}}) local before = #t t.x = 1 return {before, #t}
---
-- A constructor rounds a size above 16 up, so this array has 18 slots and ends with nil.
return #{1, 2, 3, 4, 5, 6, 7, 8, nil, 10, 11, 12, 13, 14, 15, 16, 17}
---
-- Small tables are small.
local rows = {} for i = 1, 200000 do local r = {} r.id = i r.n = 1 rows[i] = r end return #rows
---
-- The order of keys follows from the layout of the hash part.
return cjson.encode(cjson.decode('{"a":1,"b":2,"c":3}'))
---
local job = {name = 'mail', data = {to = 'x', cc = 'y'}, opts = {attempts = 3, delay = 0}, id = 7}
return {cjson.encode(job), cmsgpack.pack(job), {map = job.opts}, {set = job.data}}
---
local member = '{"id":7,"queue":"mail","attempts":0}'
redis.call('zadd', KEYS[1], 1, cjson.encode(cjson.decode(member)))
return redis.call('zrange', KEYS[1], 0, -1)
---
local t, order = {10, 20, x = 1, [true] = 1, [false] = 1, [-1] = 1, [0] = 1, [0.5] = 1, [2^53] = 1}, {}
for key in pairs(t) do order[#order + 1] = tostring(key) end
return order
---
-- Arguments, replies and decoded arrays grow from an empty table. Five elements therefore have eight slots, and the
-- search for a border finds the hole. A table that was created with five slots would report 5.
local function border(t) t[4] = nil return #t end
redis.call('rpush', KEYS[1], 1, 2, 3, 4, 5)
local lengths = {border({1, 2, 3, 4, 5}), border(redis.call('lrange', KEYS[1], 0, -1)),
	border(cjson.decode('[1,2,3,4,5]')), border(cmsgpack.unpack(cmsgpack.pack({1, 2, 3, 4, 5})))}
redis.setresp(3)
return {lengths, border(redis.call('lrange', KEYS[1], 0, -1))}
---
ARGV[2] = nil return #ARGV
---
-- Maps, sets and decoded objects also grow from an empty table, and so differ from a constructor with the same keys.
local function order(t)
	local keys = {}
	for key in pairs(t) do keys[#keys + 1] = key end
	return table.concat(keys, ' ')
end
local fields, json, packed = {}, {}, '\141'
for i = 0, 12 do
	local key = 'field:' .. i
	fields[i + 1], json[i + 1], packed = '["' .. key .. '"]=1', '"' .. key .. '":1', packed .. cmsgpack.pack(key, 1)
	redis.call('hset', KEYS[1], key, 1)
	redis.call('sadd', KEYS[2], key)
end
redis.setresp(3)
return {order(loadstring('return {' .. table.concat(fields, ',') .. '}')()), order(redis.call('hgetall', KEYS[1]).map),
	order(redis.call('smembers', KEYS[2]).set), order(cjson.decode('{' .. table.concat(json, ',') .. '}')),
	order(cmsgpack.unpack(packed))}
---
-- Each decoded array gets its own read-only metatable.
local json = cjson.new()
json.decode_array_with_array_mt(true)
local outer = json.decode('[[]]')
local mt = getmetatable(outer)
return {tostring(mt == getmetatable(outer[1])), cjson.encode(mt), type(getmetatable(mt)), json.encode(outer),
	select(2, pcall(function() mt.x = 1 end))}
---
local function encode(t, flag) return cjson.encode(setmetatable(t, {__is_cjson_array = flag})) end
return {encode({}, true), encode({}, 1), encode({}, false), encode({1, 2, x = 1}, true),
	encode({1, nil, 3, [9] = 1}, true),
	cjson.encode(setmetatable({}, setmetatable({}, {__index = {__is_cjson_array = true}})))}
---
local mt = getmetatable(_G)
return {next(mt), type(mt.__index), type((next(mt, '__index'))),
	select(2, pcall(function() mt.x = 1 end))}
---
local mt = getmetatable('')
return {next(mt), tostring(mt.__index == string), type((next(mt, '__index'))),
	select(2, pcall(function() mt.x = 1 end))}
---
return {tostring(cjson.null), type(cjson.null), type(getmetatable(cjson.null))}
---
return {select('#', pcall(error)), type(select(2, pcall(error)))}
---
-- pcall replaces an error table by its err field, if that is a string or a number.
local function caught(e) return type(select(2, pcall(error, e))) end
return {caught({err = 'x'}), caught({err = 1}), caught({err = true}), caught({})}
---
-- A handler that fails is called again with its own error.
local n = 0
local _, e = xpcall(function() error('x') end, function(e) n = n + 1 if n < 3 then error('h' .. n) end return e end)
return {e, n}
---
local n = 0 local _, e = xpcall(error, function() n = n + 1 error('h') end) return {e, n > 190}
---
return {select(2, xpcall(error, nil)), select(2, xpcall(error, setmetatable({}, {__call = function() return 1 end})))}
---
-- Calls through library functions and metamethods nest 200 deep.
local n = 0 local function f() n = n + 1 string.gsub('a', 'a', f) end local _, e = pcall(f) return {n, e}
---
local n, last = 0 local function f() n = n + 1 local ok, e = pcall(f) if not ok then last = e end end
f()
return {n, last}
---
local n = 0
local t = setmetatable({}, {__index = function(t, key) n = n + 1 return t[key] end})
local _, e = pcall(function() return t.x end)
return {n, e}
---
local n = 0 local function f() n = n + 1 coroutine.wrap(f)() end local _, e = pcall(f) return {n, e:sub(-40)}
---
-- The depth of Lua recursion in Redis depends on earlier scripts, except in a new coroutine.
local n = 0 local function f() n = n + 1 f() end local _, e = pcall(f) return {n > 16000, e}
---
local n = 0 local function f() n = n + 1 f() end local _, e = coroutine.resume(coroutine.create(f)) return {n > 16000, e}
---
local function f() f() end
return {select(2, xpcall(f, function(e) return 'handled ' .. e end)), select(2, xpcall(f, f))}
