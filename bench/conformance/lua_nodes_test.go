package conformance

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/bench/slowtest"
)

// revealingHarness wraps a case's code. Unlike luaHarness, it also reports the addresses of objects, which Redis does
// not reproduce. It removes only the position of an error, which differs between a script and a library.
const revealingHarness = `local function case(...) %s
end
local function show(v, depth)
	if type(v) == 'number' then return string.format('%%.17g', v) end
	if type(v) ~= 'table' or depth > 4 then return tostring(v) end
	local fields = {}
	for key, value in pairs(v) do
		fields[#fields + 1] = show(key, depth + 1) .. '=' .. show(value, depth + 1)
	end
	return '{' .. table.concat(fields, ', ') .. '}'
end
return (show({pcall(case, 1, 'two', nil, 4)}, 1):gsub('user_%%a+:%%d+', ''))`

// interpreterProbes are cases that look at the interpreter itself, or leave something behind in it.
var interpreterProbes = []string{
	`return cjson.null, tostring({}), function() end, coroutine.create(function() end), redis.call, tostring(string)`,
	`return string, table, math, coroutine, bit, struct, cmsgpack, cjson, cjson.new(), getmetatable('')`,
	`local t = {} for k in pairs(_G) do t[#t + 1] = k:match('^%l+$') end return t`,
	`local t = {} for k in pairs(redis) do t[#t + 1] = k:match('^%u.*') end return t`,
	`return cmsgpack.pack(math), next(string), {[{}] = 1, [{}] = 2, [type] = 3}`,
	`local before = cjson.encode(math.pi) cjson.encode_number_precision(3) return before`,
	`return cjson.encode(math.pi), cjson.decode('{"a":1,"b":2,"c":3,"d":4,"e":5,"f":6,"g":7,"h":8,"i":9}')`,
	`local t return t[{}]`,
}

// TestLuaResultsAreTheSameEverywhere runs random Lua code on both nodes of a cluster, with EVAL and with FCALL, before
// and after a restart, and in both directions. All replies to a case must be identical.
func TestLuaResultsAreTheSameEverywhere(t *testing.T) {
	slowtest.BeforeMerge(t)
	const casesPerLibrary = 100
	dirs := []string{t.TempDir(), t.TempDir()}
	nodes, clients := startNodes(t, dirs)
	var inputs []luaCase
	for _, code := range slices.Concat(interpreterProbes, luaRegressions) {
		inputs = append(inputs, luaCase{code: code})
	}
	for g := newLuaGenerator(t); len(inputs) < *luaCases/10; {
		inputs = append(inputs, g.next())
	}
	var cases []recordedLuaCase
	for _, c := range inputs {
		body := fmt.Sprintf(revealingHarness, c.code)
		if want, err := clients[0].Eval(t.Context(), body, c.keys, c.args...).Result(); err == nil {
			cases = append(cases, recordedLuaCase{c, fmt.Sprint("f", len(cases)), body, want})
		}
	}
	if len(cases) < len(inputs)*9/10 {
		t.Fatalf("only %d of %d cases ran", len(cases), len(inputs))
	}
	compare := func(when string) {
		for batch := range slices.Chunk(cases, casesPerLibrary) {
			loadLuaCases(t, clients[0], batch)
			for i, c := range clients {
				slices.Reverse(batch)
				replayLuaCases(t, c, batch, fmt.Sprintf("node %d %s the restart", i+1, when))
			}
		}
	}
	compare("before")
	for _, node := range nodes {
		node.Kill()
	}
	_, clients = startNodes(t, dirs)
	compare("after")
}

// recordedLuaCase is a case together with its first reply.
type recordedLuaCase struct {
	luaCase
	function, body string
	want           any
}

// startNodes starts one node of a cluster for each data directory, and waits until all of them serve.
func startNodes(t *testing.T, dirs []string, args ...string) (nodes []*target.Server, clients []*redis.Client) {
	ports, err := freeport.Find(len(dirs))
	if err != nil {
		t.Fatal(err)
	}
	var seeds []string
	for _, port := range ports {
		seeds = append(seeds, fmt.Sprint("127.0.0.1:", port))
	}
	for i, dir := range dirs {
		node := target.Start(t, target.Options{Args: append([]string{
			"--isolated=false", "--dir", dir, "--name", fmt.Sprint("node", i), "--gossip-port", strconv.Itoa(ports[i]),
			"--join", strings.Join(seeds, ","), "--bootstrap-expect", strconv.Itoa(len(dirs)),
			"--placement", "sparse",
		}, args...)})
		t.Cleanup(node.Kill)
		c := redis.NewClient(&redis.Options{Addr: node.Addr, Protocol: 2, MaxRetries: -1, ReadTimeout: 2 * time.Minute})
		t.Cleanup(func() { c.Close() })
		nodes, clients = append(nodes, node), append(clients, c)
	}
	for _, c := range clients {
		for end := time.Now().Add(time.Minute); c.DBSize(t.Context()).Err() != nil; time.Sleep(20 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("the cluster did not become ready")
			}
		}
	}
	return nodes, clients
}

func loadLuaCases(t *testing.T, c *redis.Client, cases []recordedLuaCase) {
	library := []byte("#!lua name=cases\n")
	for _, r := range cases {
		library = fmt.Appendf(library, "redis.register_function('%s', function(KEYS, ARGV) %s\nend)\n",
			r.function, r.body)
	}
	if err := c.FunctionLoadReplace(t.Context(), string(library)).Err(); err != nil {
		t.Fatal(err)
	}
}

func replayLuaCases(t *testing.T, c *redis.Client, cases []recordedLuaCase, where string) {
	pipeline := c.Pipeline()
	var calls []*redis.Cmd
	for _, r := range cases {
		calls = append(calls, pipeline.Eval(t.Context(), r.body, r.keys, r.args...),
			pipeline.FCall(t.Context(), r.function, r.keys, r.args...))
	}
	for i, got := range luaReplies(t, pipeline, calls) {
		if r := cases[i/2]; !reflect.DeepEqual(got, r.want) {
			t.Errorf("%s on %s: %s\n got %.400q\nwant %.400q", calls[i].Name(), where, r.code, got, r.want)
		}
	}
}
