package conformance

import (
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
)

// luaGenerator generates random Lua code from a grammar. In a production, <name> expands to a random production of that
// rule, and <<name>> to a comma-separated list of up to four productions. Beyond maxLuaDepth, a rule always expands to
// its first production, so that the expansion terminates.
type luaGenerator struct {
	*rand.Rand
}

const maxLuaDepth = 9

var luaSymbol = regexp.MustCompile(`<<[a-z]+>>|<[a-z]+>`)

// luaRules holds the productions of each rule, separated by " | " or a line break.
var luaRules = splitProductions(map[string]string{
	"special": `0 | 0 | -0 | 1 | -1 | 2 | 0.5 | -0.5 | 0.1 | 1.5 | 2.5 | 10 | 255 | 256 | 1e14 | 1e15 | 1e17 | 1e100
		1e308 | 1e-308 | 5e-324 | 1e999 | 0x10 | 0xFFFFFFFF | 010 | .5 | 3. | 2147483647 | 2147483648 | -2147483649
		4294967296 | 4294967297 | 9007199254740992 | 9007199254740993 | 9223372036854775807 | -9223372036854775808
		18446744073709551616 | 2654435761 | math.huge | -math.huge | math.pi | (0/0) | -(0/0)`,
	"literal": `<small> | <small> | <special> | <special> | <float>`,
	"leaf":    `<literal> | <literal> | tonumber(<literal>) | tonumber(<literal>)`,
	"number": `<leaf> | <leaf> | <leaf> | <leaf> | (<number> <arith> <number>) | (<number> <arith> <number>)
		<leaf> <arith> <leaf> <arith> <leaf> | (- <number>) | (<numeral> <arith> <leaf>) | <power> | #<string>
		math.<rounding>(<number>) | math.fmod(<number>, <number>) | math.max(<number>, <leaf>)
		math.min(<number>, <leaf>) | (<condition> and <number> or <leaf>) | math.ldexp(<leaf>, <index>)`,
	"power":    `(<base> ^ <digit>) | (2 ^ <small>) | math.pow(<base>, <digit>) | (tonumber(10) ^ <digit>)`,
	"base":     `3 | (<small>) | tonumber(<small>) | 0.5 | (-0) | math.huge`,
	"digit":    `2 | 0 | 1 | 3 | 4 | 5 | 7 | 9`,
	"arith":    `+ | - | * | / | % | %`,
	"compare":  `== | ~= | < | <= | > | >=`,
	"rounding": `floor | ceil | abs | sqrt | deg | rad`,
	"index":    `<small> | <digit> | <digit> | <digit> | -<digit> | <special> | '<digit>' | 1.9 | nil`,
	"place":    `<digit> | <digit> | <small> | 1.9 | '2'`,
	"condition": `true | false | nil | <number> <compare> <number> | <string> <compare> <string> | not (<condition>)
		(<condition> and <condition>) | (<condition> or <condition>) | <scalar> == <scalar> | <leaf>`,
	"numeral": `'<small>' | '<float>' | '<sign><digits>' | ' <digits> ' | '<sign><digits>.<digits>e<sign><digit>'
		'<sign>0x<digits>' | '0x1p<small>' | '0X.8' | '1e' | '1e999' | '' | ' ' | '.' | '5.' | '\t1\n' | '1\0' | '1 2'
		'<sign>inf' | '<sign>nan' | 'Infinity' | 'nan(1)' | '0x' | '1_0' | '0b1' | 'zz' | 'fF' | '-0' | '0x1p'
		'<digits><digits><digits><digits><digits><digits><digits>'`,
	"sign":   ` | - | +`,
	"digits": `<digit> | <digit><digit> | <digit><digit><digit><digit>`,
	"char": `a | a | b | b | c | A | Z | 1 | 0 | \32 | \32 | . | , | - | % | ( | ) | [ | ] | ^ | $ | \" | \\ | / | \n
		\r | \t | \0 | \001 | \127 | \200 | \255`,
	"text": `<char> |  | <char><char><char> | <char><char><text> | <text><text> | hello world | k=v, a=1`,
	"string": `('<text>') | ('<text>') | ('<text>') | (<numeral>) | tostring(<number>) | (<string> .. <string>)
		(<string> .. <number>) | (<number> .. '') | <string>:upper() | <string>:lower() | <string>:reverse()
		<string>:sub(<index>, <index>) | <string>:rep(<digit>)`,
	"scalar": `<leaf> | <number> | <string> | true | false`,
	"value":  `<scalar> | <scalar> | <scalar> | nil | {} | <array>`,
	"array":  `{<<leaf>>} | {<<scalar>>} | {<<string>>} | {<<small>>, <<small>>, <<small>>}`,
	// Objects have only one field, because the order of encoded fields is undefined.
	"data": `<scalar> | <scalar> | {} | {<<data>>} | {[<string>] = <data>} | {[<small>] = <data>} | {[1.5] = 1}
		cjson.null`,
	"class": `a | b | . | . | %a | %d | %s | %w | %p | %l | %u | %x | %c | %z | %A | %S | %W | %. | %% | <char>
		[ab] | [^a] | [a-c] | [%d%s] | []] | [^%w_] | [a-] | [<char><char><char>]`,
	"item": `<class> | <class> | <class>* | <class>+ | <class>- | <class>? | (<item>) | (<item><item>) | () | %1
		%b() | %bab | %f[%w] | %f[^a]`,
	"pattern":     `'<item>' | '<item><item>' | '<item><item><item>' | '^<item><item>' | '<item>$' | '<text>' | ''`,
	"replacement": `'<text>' | '%0%1' | '%2' | '%%' | <leaf> | {a = 'X', b = false} | string.upper | string.len | type`,
	"flags":       ` |  | - | + | 0 | # | \32 | -0 | +0 | #0`,
	"width":       ` |  | <digit> | 20 | .<digit> | 12.<digit> | .0 | .17 | .40 | . | 100`,
	"verb":        `d | i | u | o | x | X | c | e | E | f | f | g | g | G | s | q | y`,
	"json": `<small> | <float> | -0 | 1e999 | 0x1F | 01 | +1 | 1. | .5 | -inf | nan | true | false | null | "<text>"
		"\\u00e9\\n" | "\\ud83d\\ude00" | "\\ud83d" | "\\u0000" | [] | {} | [<<json>>] | {"a":<json>, "b" : <json>}
		<text> | 12345678901234567890`,
	"bytes":  `string.char(<<byte>>) | string.char(<<byte>>, <<byte>>, <<byte>>) | <string>`,
	"layout": `<order><field> | <order><field><field> | <order>!<digit><field><field> | <order>!<field><field>`,
	"order":  ` | > | <`,
	"field":  `b | B | h | H | l | L | T | i | I | i<digit> | I<digit> | i8 | I8 | f | d | x | s | c<digit> | \32`,
	"bitop":  `band | bor | bxor | lshift | rshift | arshift | rol | ror | tobit | bnot | bswap | tohex`,
	"call": `return <number> | return <number>, <number>, <number> | return <number>, <number>, <number>
		local a, b = <number>, <number> a = a <arith> b b = a <arith> b return a, b, a <arith> a
		return <condition> | return <value> <compare> <value> | return <value> <arith> <value> | return <string>
		return <value> .. <value> | return tostring(<scalar>), tonumber(<value>) | return tonumber(<numeral>)
		return tonumber(<numeral>, <radix>) | return - <numeral> | return math.modf(<number>)
		return math.frexp(<number>) | return math.<rounding>(<value>) | return math.max(<<scalar>>)
		math.randomseed(<leaf>) return math.random(), math.random(<leaf>), math.random(<small>, <leaf>)
		local t = {} for i = <bound>, <bound>, <bound> do t[#t + 1] = i if #t > 5 then break end end return t
		local t = {} for i = <bound>, <bound> do t[#t + 1] = i * -1 if #t > 5 then break end end return t
		local t = {} t[<scalar>] = 1 t[<scalar>] = 2 return t[<scalar>], t[0], t[1]
		return <string>:byte(<index>, <index>) | return string.char(<<index>>) | return string.len(<value>)
		return <string>:find(<pattern>, <index>) | return <string>:find(<string>, <index>, true)
		return <string>:match(<pattern>) | return <string>:match(<pattern>, <index>)
		return <string>:gsub(<pattern>, <replacement>) | return <string>:gsub(<pattern>, <replacement>, <index>)
		local t = {} for a, b in <string>:gmatch(<pattern>) do t[#t + 1] = {a, b} end return t
		return ('%<flags><width><verb>'):format(<scalar>) | return ('%<flags><width><verb>'):format(<number>)
		return string.format('<text>%<verb> %<verb>', <<scalar>>) | return string.rep(<scalar>, <place>)
		return table.concat(<array>, <scalar>) | return table.concat(<array>, ',', <index>, <index>)
		local t = <array> table.insert(t, <place>, <scalar>) return t | return table.maxn({[<leaf>] = 1, <<leaf>>})
		local t = <array> table.insert(t, <value>) return t, #t, table.getn(t)
		local t = <array> return table.remove(t, <index>), t, #t | local t = <array> table.sort(t) return t
		local t = <array> table.sort(t, function(a, b) return a <compare> b end) return t
		return unpack(<array>, <place>, <place>) | return unpack(<array>) | return select(<index>, <<value>>)
		return select('#', <<value>>), select(<small>, ...) | return bit.<bitop>(<<number>>)
		return bit.<bitop>(<scalar>, <small>) | return struct.pack('<layout>', <<scalar>>, <<leaf>>)
		return struct.unpack('<layout>', <bytes> .. <bytes>, <place>) | return struct.size('<layout>')
		return cjson.encode(<data>) | return cjson.decode('<json>') | return cjson.decode(cjson.encode(<data>))
		return cmsgpack.pack(<<data>>) | return cmsgpack.unpack(cmsgpack.pack(<<data>>))
		return cmsgpack.unpack(<bytes>) | return cmsgpack.unpack_one(<bytes>, <place>)
		return redis.sha1hex(<value>) | return redis.call('echo', <number>) | return redis.call('echo', <value>)`,
	"radix": `2 | 8 | 10 | 16 | 16 | 36 | <small>`,
	"bound": `<small> | <leaf> | <leaf> | <numeral>`,
	"reply": `return <leaf> | return {<<literal>>} | return {<<leaf>>, {<<leaf>>}, true, false, nil, 1}
		return <leaf> <arith> <leaf> | return {double = <leaf>} | return redis.call('echo', <leaf> <arith> <leaf>)`,
	"real": `<float> | <float> | <small> | <special> | <small> / 7 | <small> * math.pi / 2 | 1 + <small> / 1e9`,

	// Programs exercise control flow, scopes, closures and multiple values.
	"program": `local a, b, c, t, log = 1, 2, 3, {x = 4}, {} local function f(...) log[#log + 1] = {...} ` +
		`return ... end function t:m(p, ...) return self.x, p, ... end <block> <block> return a, b, c, t.x, log`,
	"block": `<statement> | <statement> <statement> | <statement> <statement> <statement>`,
	"statement": `f(<term>); | <target> = <term>; | <target> = <expr>; | <target>, <target> = <term>, <<expr>>;
		local <name> = <expr>; | local <name>, <name> = <<expr>>; | f(<<expr>>); | do <block> end
		if <test> then <block> end | if <test> then <block> elseif <test> then <block> else <block> end
		for <name> = 1, 2 do <block> if <test> then break end <block> end
		for _, <name> in ipairs({5, 6}) do <block> end
		do local n = 0 while n < 2 and <test> do n = n + 1 <block> end end
		do local n = 0 repeat n = n + 1 local <name> = <term>; <block> until n > 1 or <test> end
		do local function g(<name>, ...) <block> return <<expr>> end f(g(<<expr>>)) f(g(7)) end
		do local l = {} for i = 1, 2 do l[i] = function(...) <block> return i, <name> end end f(l[1]()) f(l[2]()) end
		f((pcall(function(...) <block> error({}) end, 8)));
		f(coroutine.wrap(function(...) <block> return 1 end)(9));`,
	"name":   `a | b | c`,
	"target": `<name> | <name> | t.x | t[<digit>]`,
	"term": `<name> | <name> | <small> | t.x | (<term> <ring> <term>) | (- <term>) | (f(<term>)) | (t:m())
		(<test> and <term> or <term>) | (<name> or <term>) | (<name> and <term>) | #{<<small>>}`,
	"ring": `+ | - | *`,
	"test": `<name> | <term> <compare> <term> | <term> <compare> <term> | not (<test>) | (<test> and <test>)
		(<test> or <test>) | true | false | nil | f(<expr>)`,
	"expr": `<term> | <term> | <term> | <test> | ... | (...) | f(<<expr>>) | t:m(<<expr>>) | {<<expr>>}
		{<expr>, k = <expr>} | {[<term>] = <expr>} | (<term> .. 'x' .. <term>):sub(1, 20)
		(<expr> or <expr>) | (<expr> and <expr>)`,
})

func splitProductions(rules map[string]string) map[string][]string {
	split := map[string][]string{}
	for name, text := range rules {
		split[name] = strings.Split(strings.ReplaceAll(text, "\n\t\t", " | "), " | ")
	}
	return split
}

// transcendentals lists calls to transcendental functions. ulps is how many units in the last place a result may differ
// from the C library's.
var transcendentals = []struct {
	call string
	ulps uint64
}{
	{"(<real>) ^ (<real>)", 1}, {"math.pow(<real>, <small>)", 1}, {"math.exp(<real>)", 1}, {"math.log(<real>)", 1},
	{"math.log10(<real>)", 2}, {"math.sin(<real>)", 4}, {"math.cos(<real>)", 4}, {"math.tan(<real>)", 4},
	{"math.asin(<real>)", 4}, {"math.acos(<real>)", 4}, {"math.atan(<real>)", 4}, {"math.atan2(<real>, <real>)", 4},
	{"math.sinh(<real>)", 4}, {"math.cosh(<real>)", 4}, {"math.tanh(<real>)", 4},
}

func (g *luaGenerator) next() luaCase {
	switch n := g.IntN(20); {
	case n == 0:
		return luaCase{code: g.expand("<reply>", 0), direct: true}
	case n <= 2:
		f := transcendentals[g.IntN(len(transcendentals))]
		return luaCase{code: "return " + g.expand(f.call, 0), ulps: f.ulps}
	case n <= 5:
		return luaCase{code: g.expand("<program>", 0)}
	}
	return luaCase{code: g.expand("<call>", 3)}
}

// expand replaces the symbols in a production.
func (g *luaGenerator) expand(production string, depth int) string {
	return luaSymbol.ReplaceAllStringFunc(production, func(symbol string) string {
		items := make([]string, 1, 4)
		if strings.HasPrefix(symbol, "<<") {
			items = items[:1+g.IntN(cap(items))]
		}
		for i := range items {
			items[i] = g.produce(strings.Trim(symbol, "<>"), depth)
		}
		return strings.Join(items, ", ")
	})
}

func (g *luaGenerator) produce(rule string, depth int) string {
	switch rule {
	case "small":
		return strconv.Itoa(g.IntN(25) - 8)
	case "byte":
		return strconv.Itoa(g.IntN(256))
	case "float":
		return g.float()
	}
	productions := luaRules[rule]
	if len(productions) == 0 {
		panic("no rule " + rule)
	}
	if depth > maxLuaDepth {
		return g.expand(productions[0], depth)
	}
	return g.expand(productions[g.IntN(len(productions))], depth+1)
}

// float returns a random finite number: a short decimal, a large integer, a value near 0, or a value of any magnitude.
func (g *luaGenerator) float() string {
	switch g.IntN(4) {
	case 0:
		return fmt.Sprintf("%.*f", g.IntN(4), g.NormFloat64()*100)
	case 1:
		return strconv.FormatInt(int64(g.Uint64())>>g.IntN(40), 10)
	case 2:
		return fmt.Sprint(g.NormFloat64())
	}
	return fmt.Sprint(math.Ldexp(g.NormFloat64(), g.IntN(2090)-1074))
}
