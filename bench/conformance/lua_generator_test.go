package conformance

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
)

// luaGenerator generates random Lua code from a grammar. In a production, <name> expands to a random production of that
// rule, <<name>> to a comma-separated list of up to four productions, and <<name 20>> to a list of up to 20. Beyond
// maxLuaDepth, a rule always expands to its first production, so that the expansion terminates.
type luaGenerator struct {
	*rand.Rand
	// keyKind is the production of <key> in the current case.
	keyKind string
}

const maxLuaDepth = 9

var luaSymbol = regexp.MustCompile(`<<[a-z]+( \d+)?>>|<[a-z]+>`)

// luaRules holds the productions of each rule.
var luaRules = splitProductions(luaCallRules, luaProgramRules, luaTableRules, luaErrorRules)

// luaCallRules generate expressions and calls to the libraries.
var luaCallRules = map[string]string{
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
	"char": `a | a | b | b | c | A | Z | 1 | 0 | \032 | \032 | . | , | - | % | ( | ) | [ | ] | ^ | $ | \" | \\ | / | \n
		\r | \t | \0 | \001 | \127 | \200 | \255`,
	"text": `<char> |  | <char><char><char> | <char><char><text> | <text><text> | hello world | k=v, a=1`,
	"string": `('<text>') | ('<text>') | ('<text>') | (<numeral>) | tostring(<number>) | (<string> .. <string>)
		(<string> .. <number>) | (<number> .. '') | <string>:upper() | <string>:lower() | <string>:reverse()
		<string>:sub(<index>, <index>) | <string>:rep(<digit>)`,
	"scalar":   `<leaf> | <number> | <string> | true | false`,
	"value":    `<scalar> | <scalar> | <scalar> | nil | {} | <array>`,
	"array":    `{<<leaf>>} | {<<scalar>>} | {<<string>>} | {<<small>>, <<small>>, <<small>>}`,
	"data":     `<scalar> | <scalar> | {} | {<<data>>} | {<<property>>} | {<<data>>, <<property>>} | cjson.null`,
	"property": `[<string>] = <data> | [<string>] = <data> | [<small>] = <data> | [1.5] = 1`,
	"class": `a | b | . | . | %a | %d | %s | %w | %p | %l | %u | %x | %c | %z | %A | %S | %W | %. | %% | <char>
		[ab] | [^a] | [a-c] | [%d%s] | []] | [^%w_] | [a-] | [<char><char><char>]`,
	"item": `<class> | <class> | <class>* | <class>+ | <class>- | <class>? | (<item>) | (<item><item>) | () | %1
		%b() | %bab | %f[%w] | %f[^a]`,
	"pattern":     `'<item>' | '<item><item>' | '<item><item><item>' | '^<item><item>' | '<item>$' | '<text>' | ''`,
	"replacement": `'<text>' | '%0%1' | '%2' | '%%' | <leaf> | {a = 'X', b = false} | string.upper | string.len | type`,
	"flags":       ` |  | - | + | 0 | # | \032 | -0 | +0 | #0`,
	"width":       ` |  | <digit> | 20 | .<digit> | 12.<digit> | .0 | .17 | .40 | . | 100`,
	"verb":        `d | i | u | o | x | X | c | e | E | f | f | g | g | G | s | q | y`,
	"json": `<small> | <float> | -0 | 1e999 | 0x1F | 01 | +1 | 1. | .5 | -inf | nan | true | false | null | "<text>"
		"\\u00e9\\n" | "\\ud83d\\ude00" | "\\ud83d" | "\\u0000" | [] | {} | [<<json>>] | {"a":<json>, "b" : <json>}
		<text> | 12345678901234567890`,
	"bytes":  `string.char(<<byte>>) | string.char(<<byte>>, <<byte>>, <<byte>>) | <string>`,
	"layout": `<order><field> | <order><field><field> | <order>!<digit><field><field> | <order>!<field><field>`,
	"order":  ` | > | <`,
	"field":  `b | B | h | H | l | L | T | i | I | i<digit> | I<digit> | i8 | I8 | f | d | x | s | c<digit> | \032`,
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
}

// luaProgramRules generate programs that exercise control flow, scopes, closures and multiple values. A <term> and a
// <target> are always numbers, so that arithmetic does not end the program early. An <expr> and a <slot> have any type.
var luaProgramRules = map[string]string{
	"program": `local a, b, c, v, goto, t, log = 1, 2, 3, nil, 'g', {x = 4}, {}
			local function f(...) log[#log + 1] = {select('#', ...), ...} return ... end
			function t:m(p, ...) return self.x, p, ... end
			<block> <block> return a, b, c, v, goto, t, log`,
	"block": `<statement> | <statement> <statement> | <statement> <statement> <statement>`,
	"statement": `f(<term>); | <target> = <term>; | <slot> = <expr>; | f(<<expr>>); | do <block> end
		<target>, <target> = <term>, <term>, <<expr>>; | <target>, <<slot>> = <term>, <<expr>>;
		<slot>, <target>, <slot> = <expr>, <term>; | local <name> = <term>; | local <name>, <any> = <term>, <<expr>>;
		local v, goto = <<expr>>; | local <any>;
		if <test> then <block> end | if <test> then <block> elseif <test> then <block> else <block> end
		for <name> = 1, 2 do <block> if <test> then break end <block> end
		for <any>, <name> in ipairs({5, 6}) do <block> end
		do local n = 0 while n < 2 and <test> do n = n + 1 <block> end end
		do local n = 0 repeat n = n + 1 local <name> = <term>; <block> until n > 1 or <test> end
		do local function g(<name>, ...) <block> return <<expr>> end f(g(<term>, <<expr>>)) f(g(7)) end
		do local l, n = {}, 0 <loop> for _, g in ipairs(l) do f(g()) f(g(6)) end end
		f(pcall(function(...) <block> error(<expr>, <level>) end, 8));
		f(xpcall(function(...) <block> error(<expr>) end, function(...) <block> return <<expr>> end));
		f(coroutine.wrap(function(...) <block> return <<expr>> end)(9));
		do local co = coroutine.create(function(...) <block> f(coroutine.yield(<<expr>>)) <block> return <<expr>> end)
			for i = 1, 3 do f(coroutine.resume(co, <<expr>>)) f(coroutine.status(co)) end end`,
	"loop": `for <name> = 1, 2 do <capture> end | for <any>, <name> in ipairs({5, 6}) do <capture> end
		while n < 2 do n = n + 1 local <name> = n; <capture> if <test> then break end end
		repeat n = n + 1 local <name> = n; <capture> until n > 1 or <test>`,
	"capture": `l[#l + 1] = function(...) <statement> a, b = b + 1, c return a, b, c, <any> end <target> = <term>;`,
	"name":    `a | b | c`,
	"any":     `v | goto`,
	"target":  `<name> | <name> | <name> | t.x`,
	"slot":    `<any> | <any> | t.goto | t[<digit>] | t[<name>]`,
	"term": `<name> | <name> | <small> | t.x | (<term> <ring> <term>) | (- <term>) | (f(<term>)) | (t:m())
		(<test> and <term> or <term>) | (<name> or <term>) | (<name> and <term>) | #{<<expr>>}`,
	"ring": `+ | - | *`,
	"test": `<name> | <any> | <term> <compare> <term> | <term> <compare> <term> | not (<test>) | (<test> and <test>)
		(<test> or <test>) | true | false | nil | f(<expr>) | <any> == <slot>`,
	"expr": `<term> | <term> | <term> | <test> | <slot> | nil | ... | (...) | arg | f(<<expr>>) | t:m(<<expr>>)
		{<<expr>>} | {<expr>, k = <expr>} | {[<term>] = <expr>} | (<term> .. 'x' .. <term>):sub(1, 20)
		(<expr> or <expr>) | (<expr> and <expr>)`,
}

// splitProductions merges sets of rules and splits each rule into its productions. Productions are separated by " | "
// or a line break. A line that is indented by a third tab continues the production.
func splitProductions(sets ...map[string]string) map[string][]string {
	separators := strings.NewReplacer("\n\t\t\t", " ", "\n\t\t", " | ")
	split := map[string][]string{}
	for _, rules := range sets {
		for name, text := range rules {
			if split[name] != nil {
				panic("duplicate rule " + name)
			}
			split[name] = strings.Split(separators.Replace(text), " | ")
		}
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
	switch n := g.IntN(100); {
	case n < 4:
		return luaCase{code: g.expand("<reply>", 0), direct: true}
	case n < 12:
		f := transcendentals[g.IntN(len(transcendentals))]
		return luaCase{code: "return " + g.expand(f.call, 0), ulps: f.ulps}
	case n < 22:
		return luaCase{code: g.breakLines(g.expand("<program>", 2)), completes: true}
	case n < 32:
		return g.tableCase("<tableprogram>", false)
	case n < 34:
		return g.tableCase("<tablereply>", true)
	case n < 44:
		return luaCase{code: g.breakLines(g.expand("<errorprogram>", 0)), completes: true}
	case n < 48:
		return luaCase{code: g.breakLines(g.expand("<uncaught>", 0)), direct: true}
	}
	return luaCase{code: g.expand("<call>", 3)}
}

// tableCase returns a case from luaTableRules, with at least one key and any number of arguments.
func (g *luaGenerator) tableCase(production string, direct bool) luaCase {
	g.keyKind = g.pick(luaRules["keykind"])
	c := luaCase{code: luaTablePrelude + g.expand(production, 0), direct: direct, completes: true}
	for i := range 1 + g.IntN(9) {
		c.keys = append(c.keys, fmt.Sprint("{lua}", i))
	}
	for i := range g.IntN(20) {
		c.args = append(c.args, i)
	}
	return c
}

// luaToken matches a token together with the opening parentheses that follow it, because Lua 5.1 rejects a line break
// before the arguments of a call.
var luaToken = regexp.MustCompile(`('(\\.|[^'\\])*'|\.\.\.?|\d[\w.]*|\w+|[=~<>]=|\S)( *\()*`)

var luaLineBreaks = []string{"\n", "\n", "\n", "\n\n", "\r\n", " -- comment\n", " --[[\n]] "}

// breakLines inserts line breaks between the tokens of a program, at a rate that it chooses at random.
func (g *luaGenerator) breakLines(code string) string {
	rate := g.Float64() * g.Float64()
	return luaToken.ReplaceAllStringFunc(code, func(token string) string {
		if g.Float64() < rate {
			return token + g.pick(luaLineBreaks)
		}
		return token
	})
}

func (g *luaGenerator) pick(choices []string) string {
	return choices[g.IntN(len(choices))]
}

// expand replaces the symbols in a production.
func (g *luaGenerator) expand(production string, depth int) string {
	return luaSymbol.ReplaceAllStringFunc(production, func(symbol string) string {
		rule, limit, _ := strings.Cut(strings.Trim(symbol, "<>"), " ")
		if !strings.HasPrefix(symbol, "<<") {
			return g.produce(rule, depth)
		}
		most, _ := strconv.Atoi(cmp.Or(limit, "4")) // luaSymbol matches only digits.
		items := make([]string, 1+g.IntN(most))
		for i := range items {
			items[i] = g.produce(rule, depth)
		}
		return strings.Join(items, ", ")
	})
}

func (g *luaGenerator) produce(rule string, depth int) string {
	switch rule {
	case "small":
		return strconv.Itoa(g.IntN(25) - 8)
	case "position":
		return strconv.Itoa(1 + g.IntN(4<<g.IntN(4)))
	case "key":
		return g.expand(g.keyKind, 0) // The depth starts again, so that nested statements have varied keys too.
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
	return g.expand(g.pick(productions), depth+1)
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
