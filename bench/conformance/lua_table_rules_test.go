package conformance

// luaTablePrelude defines the functions that the productions of luaTableRules call.
const luaTablePrelude = `local log = {}
local function note(...) log[#log + 1] = {...} end
local function pass(...) return ... end
local function keys(t)
	local list = {}
	for key in pairs(t) do list[#list + 1] = key end
	return list
end
local function query(resp, write, values, read, ...)
	redis.setresp(resp)
	redis.call('del', KEYS[1])
	redis.call(write, KEYS[1], unpack(values))
	return redis.call(read, KEYS[1], ...)
end
local function msgpack(marker, width, ...)
	return (cmsgpack.unpack(struct.pack('>BH', marker, select('#', ...) / width) .. cmsgpack.pack(...)))
end
`

// luaTableRules generate programs that edit a table and observe what depends on its layout: the order of its keys and
// the border that # finds. Tables and functions are never keys, because Redis orders them by address.
var luaTableRules = map[string]string{
	"tableprogram": `local t = <table> <look> <edits> <look> <edits> <look> return log, t`,
	"tablereply": `local t = <table> <edits> return {map = t} | local t = <table> <edits> return {set = t}
		local t = <table> <edits> return t | local t = <table> <edits> return {{map = t}, {set = t}, #t}`,

	// A case draws every <key> from one production of keykind. Otherwise nearly all tables would have keys of every
	// type, and few would have a large array part or could be encoded as JSON.
	"keykind":   `<dense> | <dense> | <integer> | <word> | <word> | <encodable> | <encodable> | <anykey> | <anykey>`,
	"anykey":    `<encodable> | <encodable> | <encodable> | <encodable> | <encodable> | <oddkey>`,
	"oddkey":    `true | false | true | false | cjson.null | math.huge | -math.huge`,
	"encodable": `<dense> | <integer> | <word> | <word> | <fraction>`,
	"dense":     `<digit> | <position> | <position> | #log + <digit>`,
	"integer":   `<dense> | <dense> | <small> | <large> | -<large> | <digit><digit><digit>`,
	"large": `404 | 7000000 | <position>000<digit> | 67108864 | 67108865 | 2147483647 | 2147483648 | 4294967297
		1700000000<position> | 9007199254740992 | 1e100`,
	"fraction": `0.5 | <small>.5 | <position>.<digit>1 | <float>`,
	"word": `'<identifier>' | '<identifier>' | '<identifier>:<position>' | '<position>' | '<text>'
		'a key that has more than thirty-two bytes, <position>, so that a hash that skips bytes collides'`,
	"identifier": `<letter> | <letter><letter> | <letter><position> | id | name | n | data | opts | timestamp`,
	"letter":     `a | b | c | d | e | k | x | y | z | A | _`,
	"series":     `i | i | i | i + <position> | i * 2 | -i | i / 2 | i * 1000003 | 2 ^ (i % 9) | 'k' .. i | i .. ''`,
	"range":      `1, <position> | <position>, 1, -1 | <digit>, <position>, 2 | 1, <position> * 3 | <small>, <small>`,

	"present": `<small> | <small> | <small> | <position> | '<letter>' | true | false`,
	"element": `<small> | <present> | <present> | <present> | nil`,
	"record":  `<identifier> = <present> | <identifier> = <element> | [<key>] = <element>`,
	"keyed":   `[<key>] = <element>`,
	"mixed":   `<element> | <element> | <record> | <keyed>`,
	"table":   `{} | {} | <constructor> | <constructor> | <constructor> | <constructor> | <decoded> | <given>`,
	"constructor": `{<<present 9>>} | {<<element 9>>} | {<<element 40>>} | {<<present 120>>} | {<<record>>}
		{<<record 40>>} | {<<keyed 9>>} | {<<keyed 40>>} | {<<mixed 9>>} | {<<mixed 90>>} | {...}
		{<<mixed 9>>, ...} | {<<mixed 9>>, pass(<<element 20>>)} | {<<element 70>>, pass(<<element>>)}
		{<<mixed>>, pass()} | {pass(<<element>>), <<record>>} | {<<mixed>>, (...)} | {unpack({<<element 20>>})}`,
	"decoded": `cjson.decode('[<<jsonvalue 20>>]') | cjson.decode('{<<jsonfield 20>>}')
		cjson.decode('[{<<jsonfield 9>>}]')[1] | msgpack(0xdc, 1, <<element 20>>) | msgpack(0xde, 2, <<entry 20>>)
		cmsgpack.unpack(cmsgpack.pack({<<record 20>>}))`,
	"jsonvalue": `<small> | <small> | "<letter>" | null | false | [<<small>>]`,
	"jsonfield": `"<identifier>":<jsonvalue> | "<position>":<jsonvalue>`,
	"entry":     `<word>, <element> | <integer>, <element> | <fraction>, <present> | true, <present>`,
	// The replies come from lists, sorted sets, small hashes and small sets of integers, whose order is defined.
	"given": `KEYS | ARGV | (function(...) return arg end)(<<element 20>>) | (function(a, ...) return arg end)()
		query(<resp>, 'rpush', {<<small 20>>}, 'lrange', 0, -1) | query(2, 'hset', {<<hashfield 20>>}, 'hgetall')
		query(3, 'hset', {<<hashfield 20>>}, 'hgetall').map | query(3, 'hset', {<<hashfield>>}, 'hgetall')
		query(<resp>, 'hset', {'a', 1, 'b', 2, <<hashfield>>}, 'hmget', <<member 12>>)
		query(2, 'sadd', {<<small 20>>}, 'smembers') | query(3, 'sadd', {<<small 20>>}, 'smembers').set
		query(<resp>, 'zadd', {<<scored 12>>}, 'zrange', 0, -1, 'withscores')`,
	"resp":      `2 | 3`,
	"member":    `'a' | 'b' | '<identifier>'`,
	"hashfield": `'<identifier>', <small>`,
	"scored":    `<small>, '<identifier>'`,

	"edits": `<edit> | <edit> <edit> <edit> | <edit> <edit> <edit> <edits> | <edit> <edit> <edits> <edits>`,
	"edit": `<store> | <store> | <store> <store> <store> | <store> <store> <store> | t[<key>] = nil; | note(#t);
		t[<key>], t[<key>] = <element>, <element>; | rawset(t, <key>, <element>);
		for i = <range> do t[<series>] = i end | for i = <range> do t[<series>] = nil end
		t[#t + 1] = <present>; | t[#t] = nil; | table.insert(t, <element>); | table.insert(t, <position>, <element>);
		note(table.remove(t)); | note(table.remove(t, <dense>)); | note(pcall(table.sort, t));
		note(pcall(table.sort, t, function(a, b) return type(a) < type(b) end));
		note(pcall(function() local n = 0 for k in pairs(t) do n = n + 1 if n > 200 then break end <visit> end end));
		local outer = setmetatable({}, {__newindex = t}) outer[<key>] = <element> outer[<key>] = <element>;
		setmetatable(t, {__newindex = <newindex>}) <store> <store> <store> setmetatable(t, nil);`,
	"store":    `t[<key>] = <present>; | t[<key>] = <present>; | t[<key>] = <element>;`,
	"newindex": `{} | rawset | pass | function(t, k, v) rawset(t, <key>, v) rawset(t, k, v) end`,
	// Assigning to an absent key during a traversal can rehash the table, even if the value is nil. The traversal then
	// skips or repeats keys, or fails.
	"visit": `t[k] = nil | t[k] = n | if n % 2 == 0 then t[k] = nil end | t[<key>] = nil note(k)
		if n == <digit> then t[k] = nil t[<key>] = <element> end note(k)`,

	"look": `note(#t, keys(t)); <inspect>`,
	"inspect": `note(pcall(cjson.encode, t)); | note(pcall(cjson.encode, t)); | note(cmsgpack.pack(t));
		note(unpack(t)); | note(pcall(next, t, <key>)); | note(next(t)); | note(table.getn(t), table.maxn(t));
		note(pcall(table.concat, t, ',')); | table.foreach(t, note); | table.foreachi(t, note);
		note(pcall(cmsgpack.unpack, cmsgpack.pack(t))); | for i in ipairs(t) do log.last = i end`,
}
