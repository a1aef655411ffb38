package conformance

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

var (
	luaSeed  = flag.Uint64("lua.seed", 1, "seed for the random Lua scripts (0 picks one at random)")
	luaCases = flag.Int("lua.cases", 3000, "number of random scripts in TestLuaDifferential")
)

// luaHarness wraps a case's code. It calls the code in protected mode and describes each result or the error exactly.
// Numbers are printed with their sign and 17 digits, and tables with their length and in the order of pairs. The depth
// is limited because a program can build a table whose description is exponentially long.
const luaHarness = `local function case(...) %s
end
local function show(v, depth)
	if type(v) == 'number' then return string.format('%%.17g', v) end
	if type(v) == 'string' then return '"' .. v end
	if type(v) == 'boolean' then return tostring(v) end
	if type(v) ~= 'table' or depth > 5 then return type(v) end
	local fields = {}
	for key, value in pairs(v) do
		fields[#fields + 1] = show(key, depth + 1) .. '=' .. show(value, depth + 1)
	end
	return '#' .. #v .. '{' .. table.concat(fields, ', ') .. '}'
end
local function report(ok, ...)
	if not ok then return {'error', show(..., 1)} end
	local results = {}
	for i = 1, select('#', ...) do results[i] = show(select(i, ...), 1) end
	return results
end
return report(pcall(case, 1, 'two', nil, 4))`

// stopCollector precedes every script. Redis's garbage collector discards the keys of deleted entries, so the position
// of a key that is inserted again would depend on when the collector last ran.
const stopCollector = `collectgarbage('stop') `

// luaCase is one script.
type luaCase struct {
	code string
	keys []string
	args []any
	// direct means that the code runs without luaHarness. This tests the conversion of its result to a reply.
	direct bool
	// completes means that the code is meant to run to its end, because an error would hide most of what it tests.
	completes bool
	// ulps is the number of units in the last place by which the single result may differ. It is 0 except for the
	// transcendental functions, whose last bits depend on Redis's C library.
	ulps uint64
}

// luaRegressions are inputs for which Troupe once differed from Redis.
var luaRegressions = []string{
	`return 1 % 0.1, tostring(-5 % 5), 5 % 0, 5 % math.huge, -5 % math.huge`,
	`local h = 5381 for i = 1, 40 do h = (h * 2654435761 + i) % 4294967296 end return h`,
	`local z = tonumber('0') return z * -1, z / -5, -z + -z, -z - z, 1 / (z * -1), -1e-200 * (z + 1e-200)`,
	`return 10 ^ 308, 10 ^ -5, 2 ^ 0.5, 2 ^ -1074, math.log10(1000), math.log10(1e15), math.exp(1), math.sin(math.pi)`,
	`local t = loadstring('return {' .. string.rep('7,', 30000) .. '8}')() return #t, t[25551], t[30001]`,
	`return loadstring('return {' .. string.rep('7,', 50) .. '...}')(1, 2)`,
	`return {1, 2, k = tostring(3)}, {unpack({1, 2}), k = unpack({3, 4})}`,
	`local t = {1, 2, 3, x = 4, y = 5} for k in pairs(t) do t[k] = nil end return t`,
	`return #setmetatable({1}, {__len = function() return 5 end}), '1' + setmetatable({}, {__add = rawequal})`,
	`return select(2, pcall(error, 12)), select(2, pcall(function() error(12) end)), 1e999, 0xffffffffffffffffff`,
	`local seen = {} seen[19539220] = 1 seen[60000000] = 2 return seen, tonumber('1\0')`,
	`return ('%c'):format(-2147483649), tostring(math.cos(2 ^ 63)), tostring(math.sin(1e300))`,
	`return struct.unpack('<i9', '\223abcdefgh'), struct.unpack('<fc0', struct.pack('<f', 1e30))`,
	`local function f(...) local function g() arg = arg.n end g() return arg end return f(1, 2)`,
}

// TestLuaDifferential runs random Lua expressions, library calls and programs on Redis 8.8 and on Troupe, and compares
// the replies, including the order of keys and the text of errors. To check that a change to the grammar is
// deterministic, set TROUPE_TARGET to the address of a second Redis server. For a long run:
//
//	go test ./bench/conformance -run LuaDifferential -lua.seed 0 -lua.cases 1000000 -timeout 1h
func TestLuaDifferential(t *testing.T) {
	slowtest.Skip(t)
	if *rewrite {
		t.Skip("skipped with -rewrite")
	}
	t.Setenv("LC_ALL", "C") // Redis compares strings in the order of its locale.
	var clients []*redis.Client
	troupe := os.Getenv(targetEnv)
	if troupe == "" {
		troupe = target.Start(t, configurations[0].troupe).Addr
	}
	for _, addr := range []string{target.StartRedis8(t).Addr, troupe} {
		c := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2, MaxRetries: -1, ReadTimeout: 2 * time.Minute})
		defer c.Close()
		clients = append(clients, c)
	}
	var batch []luaCase
	for _, code := range luaRegressions {
		batch = append(batch, luaCase{code: code})
	}
	const batchSize, maxDifferences = 200, 40
	g := newLuaGenerator(t)
	var differences, programs, incomplete int
	for left := *luaCases; left > 0 && differences < maxDifferences; batch = batch[:0] {
		for ; left > 0 && len(batch) < batchSize; left-- {
			batch = append(batch, g.next())
		}
		want, got := runLua(t, clients[0], batch), runLua(t, clients[1], batch)
		for i, c := range batch {
			if c.completes {
				programs++
				if isLuaFailure(want[i]) {
					incomplete++
				}
			}
			if !reflect.DeepEqual(want[i], got[i]) && !withinULPs(want[i], got[i], c.ulps) &&
				!isLogOfNegative(c.code, want[i], got[i]) {
				differences++
				expected, actual := fromDifference(fmt.Sprint(want[i]), fmt.Sprint(got[i]))
				t.Errorf("%d keys, %d arguments: %s\n Redis: %.400q\nTroupe: %.400q",
					len(c.keys), len(c.args), c.code, expected, actual)
			}
		}
	}
	t.Logf("%d of %d programs ended early on Redis", incomplete, programs)
	if incomplete > 1+programs/50 {
		t.Error("too many programs ended early; the grammar produces accidental errors")
	}
}

// isLuaFailure reports whether a reply is an error reply or luaHarness's description of an error.
func isLuaFailure(reply any) bool {
	text := fmt.Sprint(reply)
	return strings.HasPrefix(text, "error reply: ") || strings.HasPrefix(text, "[error ")
}

// fromDifference removes all but the last bytes of the common prefix of two texts.
func fromDifference(a, b string) (string, string) {
	const context = 100
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	if n <= context {
		return a, b
	}
	return "..." + a[n-context:], "..." + b[n-context:]
}

// isLogOfNegative reports whether two results differ only in the sign of the NaN that a logarithm has returned. That
// sign depends on the C library that Redis was linked with.
func isLogOfNegative(code string, want, got any) bool {
	return strings.Contains(code, "math.log") && fmt.Sprint(want) == strings.ReplaceAll(fmt.Sprint(got), "-nan", "nan")
}

// newLuaGenerator returns a generator for the seed that -lua.seed selects.
func newLuaGenerator(t *testing.T) *luaGenerator {
	seed := *luaSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("-lua.seed %d", seed)
	return &luaGenerator{Rand: rand.New(rand.NewPCG(seed, 0))}
}

// runLua returns the reply to each case.
func runLua(t *testing.T, c *redis.Client, cases []luaCase) []any {
	pipeline := c.Pipeline()
	calls := make([]*redis.Cmd, len(cases))
	for i, c := range cases {
		script := c.code
		if !c.direct {
			script = fmt.Sprintf(luaHarness, c.code)
		}
		calls[i] = pipeline.Eval(t.Context(), stopCollector+script, c.keys, c.args...)
	}
	pipeline.Eval(t.Context(), "collectgarbage()", nil)
	return luaReplies(t, pipeline, calls)
}

// luaReplies executes a pipeline and returns the replies to the given calls. An error reply is returned as a string.
func luaReplies(t *testing.T, pipeline redis.Pipeliner, calls []*redis.Cmd) []any {
	_, _ = pipeline.Exec(t.Context()) // Each call has its own error.
	replies := make([]any, len(calls))
	for i, call := range calls {
		switch err := call.Err().(type) {
		case nil:
			replies[i] = call.Val()
		case redis.Error:
			replies[i] = "error reply: " + err.Error()
		default:
			t.Fatalf("%v: %v", call.Args(), err)
		}
	}
	return replies
}

// withinULPs reports whether two replies are single numbers of the same sign that differ by at most ulps.
func withinULPs(a, b any, ulps uint64) bool {
	bits := func(reply any) (uint64, bool) {
		list, _ := reply.([]any)
		if len(list) != 1 {
			return 0, false
		}
		f, err := strconv.ParseFloat(fmt.Sprint(list[0]), 64)
		return math.Float64bits(f), err == nil && !math.IsNaN(f)
	}
	x, okX := bits(a)
	y, okY := bits(b)
	return okX && okY && max(x, y)-min(x, y) <= ulps
}
