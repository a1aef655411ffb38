package conformance

// luaErrorRules is a grammar of programs that fail on purpose, so that the test can compare the wording, the variable
// name and the line number of each error. The programs never convert a table or function to a string, and never show a
// table that has one as a key, because the result would depend on an address.
var luaErrorRules = map[string]string{
	"errorprogram": `<fixture> return <attempt>, <attempt>, <attempt>`,
	"uncaught":     `<fixture> <locals> <fault>`,
	"attempt": `{pcall(<faulty>)} | {pcall(<faulty>, <<constant>>)} | {xpcall(<faulty>, <catcher>)}
		{coroutine.resume(coroutine.create(<faulty>), 1)} | {pcall(coroutine.wrap(<faulty>))}`,
	"faulty": `function(...) <locals> <fault> end`,
	"catcher": `pass | pass | pass | function(e) return {e} end | function() end | type | string.rep | nil
		function(e) return select(2, pcall(error, 'at', <level> + 1)) end
		function(e) if not t.failed then t.failed = true <raise> end return e end`,

	// The variables of the fixture are upvalues in a <faulty> function, and locals in an <uncaught> program.
	"fixture": `local none, text, yes, number, goto = nil, 'x', true, 2, <constant>
			local function pass(...) return ... end
			local function throw() <raise> end
			local function relay(f, ...) return f(...) end
			local t = {false, 'y', text = 'z', number = 3, sub = {}, pass = pass, throw = throw, rep = string.rep}
			local h = <handler>
			local object = setmetatable({}, {__index = h, __newindex = h, __call = h, __add = h, __sub = h, __mul = h,
			__div = h, __mod = h, __unm = h, __concat = h, __eq = h, __lt = h, __le = <optional>})
			local twin = setmetatable({}, getmetatable(object))`,
	"handler": `throw | throw | pass | string.rep | type | coroutine.yield | 1 | t | function() return none.x end
		function() return throw() end`,
	"optional": `h | nil`,
	"locals":   `local a, b = <constant>, <constant>; | local a, b; | local a = t do local b = 1 end local b = text;`,
	"constant": `nil | 1 | 'w' | '10' | true | false | {} | 1.5`,
	"raise": `error('boom') | error('boom', <level>) | error('boom', <level>) | error(<thrown>, <level>)
		assert(false) | assert(nil, <thrown>) | redis.call('nosuch') | redis.call('echo')`,
	"level":  `1 | 0 | 2 | 2 | 3 | 3 | 4 | 5`,
	"thrown": `'boom' | 12 | 1.5 | nil | true | {} | {err = 'MY failure'} | redis.error_reply('MY failure') | ''`,

	"operand": `<prefix> | <prefix> | <prefix> | <constant> | ... | 1`,
	"prefix": `<variable> | <variable> | <variable> | <selection> | <selection> | <global> | (<variable>)
		(<constant>) | pass(<operand>) | (<variable> or <selection>) | (<variable> and <variable>) | (<failing>)`,
	"variable": `none | text | yes | number | goto | a | a | b | b | t | pass | throw | object | object | twin`,
	"selection": `t.none | t.text | t.number | t.sub | t.sub.none | t.goto | t['two words'] | t[1] | t[2] | t[text]
		t[true] | t.throw | text.none | <prefix>.x`,
	"global": `_VERSION | type | undefined | math.pi | redis.none | cjson.null`,
	"failing": `<operand> <arith> <operand> | <operand> <arith> <operand> <arith> <operand> | - <prefix> | #<operand>
		<prefix> ^ 2 | <operand> .. <operand> | <operand> .. <operand> .. <operand> | <operand> <compare> <operand>
		object <compare> twin | <prefix>.x | <prefix>[<operand>] | <prefix>.x.y | {[<operand>] = 1}
		{1, <failing>, k = 2} | <invocation> | <invocation> | <invocation> | <invocation> | <invocation>`,
	"invocation": `<prefix>(<<operand>>) | <prefix>() | <prefix>{} | <prefix>'s' | <prefix>:<method>(<<operand>>)
		text:<method>(<<operand>>) | t:<method>() | <builtin>(<<operand>>) | <builtin>(<<operand>>) | <builtin>()
		relay(<builtin>, <<operand>>) | relay(throw) | throw() | pass(1, <failing>) | <misuse>`,
	"method": `rep | rep | sub | find | format | gsub | byte | none | goto | pass | throw`,
	"builtin": `string.rep | string.sub | string.format | string.char | string.gsub | string.gmatch | t.rep
		math.floor | math.max | math.fmod | table.concat | table.remove | table.sort | table.foreach | ipairs | pairs
		next | select | unpack | tonumber | rawget | rawequal | setmetatable | assert | type | pcall | xpcall
		loadstring | coroutine.create | coroutine.resume | coroutine.wrap | coroutine.status | coroutine.yield
		bit.band | bit.tohex | cjson.encode | cjson.decode | cmsgpack.unpack | struct.pack | struct.unpack
		redis.call | redis.pcall | redis.sha1hex | redis.status_reply | redis.error_reply | redis.setresp`,
	"misuse": `rawset({}, <operand>, 1) | table.insert(t.sub, <constant>, 1) | table.insert(t, 1, 2, 3)
		table.sort({3, 2, 1, 4, 5}, function() return true end) | setmetatable(math, {}) | rawset(math, 'x', 1)
		setmetatable(setmetatable({}, {__metatable = 1}), {}) | tostring(setmetatable({}, {__tostring = throw}))
		coroutine.wrap(function() return coroutine.resume(coroutine.running()) end)()
		coroutine.wrap(function() return pcall(coroutine.yield) end)()
		assert(pcall(loadstring('local x\n\nreturn x.y', <chunkname>))) | loadstring('return x.y', <chunkname>)()
		assert(loadstring('f\n(1)', <chunkname>))`,
	"chunkname": `nil | 'chunk' | '=chunk' | '@chunk' | ('long'):rep(30) | '@' .. ('long'):rep(30)`,

	"fault": `<mistake> | <mistake> | <mistake> | <raise> | <enclosed> | <enclosed>`,
	// If the iterator of a loop is not a function, Lua 5.1 names whichever variable last passed through the register of
	// the call. A call of pass before the loop prevents that.
	"mistake": `local r = <failing> | return <failing> | return <invocation> | return (<invocation>) | <invocation>
		a = <failing> | t.result = type(<failing>) | a, b = <failing>, <failing> | <assignable> = 1
		<assignable>, <assignable> = 1, 2 | a, <assignable>, b = pass(1, 2) | function <variable>.x() end
		function t.none:m() end | function undefined() end | local alias = <builtin> alias(<<operand>>)
		if <failing> then return 1 end | if none then return 1 elseif <failing> then return 2 end
		while <failing> do break end | repeat local c = <constant> until c.x or true
		for i = <operand>, <operand> do break end | for i = 1, 2, <operand> do break end
		local iterator = <operand> pass() for k, v in iterator do a = k break end
		for k in <builtin>, <operand> do a = k break end
		for k, v in pairs(t) do a = v .. k end | local co = coroutine.wrap(pass) co() co()`,
	"assignable": `<prefix>.x | <prefix>[1] | ({})[<operand>] | t[none] | t[0/0] | undefined | math.pi | a`,
	"enclosed": `do <fault> end | for i = 1, 2 do <fault> end | local function g(...) <fault> end g()
		local function g(...) <fault> end return g() | return relay(<faulty>) | relay(relay, <faulty>)
		t.m = <faulty> t:m() | coroutine.wrap(<faulty>)() | text:gsub('.', <faulty>) | table.sort({1, 2}, <faulty>)
		return setmetatable({}, {__index = <faulty>}).x | for k in <faulty> do break end
		local co = coroutine.wrap(function(...) coroutine.yield() <fault> end) co() co()
		local ok, e = pcall(<faulty>) if type(e) == 'string' then error(e, <level>) end`,
}
