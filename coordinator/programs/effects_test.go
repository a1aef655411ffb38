package programs

import (
	"testing"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/script"
)

func TestEffectsOfScripts(t *testing.T) {
	env := newLocalNode(t, 1).env
	effects := func(name, code string) saga.Effects {
		return env.EffectsOf(env.Table.Find(name), [][]byte{nil, []byte(code), []byte("1"), []byte("k")})
	}
	for body, want := range map[string]saga.Effects{
		"return ARGV[1]":                    0,
		"return redis.call('get', KEYS[1])": 0,
		"local k = KEYS[1] redis.pcall('SET', k, unpack(ARGV)) return redis.sha1hex(k)": saga.Updates,
		"for i = 1, #KEYS do server.call('DEL', KEYS[i], KEYS[1]) end":                  saga.Updates,
		"redis.call('XADD', KEYS[1], '*', 'f', 'v')":                                    saga.Enqueues,
		"redis.call('INCR', KEYS[1]) redis.call('LPUSH', KEYS[2], 'x')":                 saga.Updates | saga.Enqueues,
	} {
		if got := effects("eval", body); got != want {
			t.Errorf("%s: got effects %b, want %b", body, got, want)
		}
	}
	for _, body := range []string{
		"redis.call('GET', ARGV[1])",
		"redis.call('GET', KEYS[1] .. ':x')",
		"redis.call('GET', KEYS[2] or 'x')",
		"redis.call('GET', unpack(ARGV))",
		"redis.call(ARGV[1], KEYS[1])",
		"redis.call('DEL', KEYS[1], 'x')",
		"redis.call('DEL', KEYS[1], unpack(ARGV))",
		"redis.call('SORT', KEYS[1], 'BY', '*')",
		"redis.call('ZUNIONSTORE', KEYS[1], 1, 'x')",
		"redis.call('FLUSHALL')",
		"redis.call('SELECT', 1)",
		"KEYS[1] = 'x' redis.call('GET', KEYS[1])",
		"table.insert(KEYS, 1, 'x') redis.call('GET', KEYS[1])",
		"local t = KEYS t[1] = 'x' redis.call('GET', KEYS[1])",
		"local KEYS = ARGV redis.call('GET', KEYS[1])",
		"local k = KEYS[1] local function f() k = 'x' end f() redis.call('GET', k)",
		"local k = KEYS[1] do local k = 'x' redis.call('GET', k) end",
		"local call = redis.call call('GET', 'x')",
		"local r = redis r.call('GET', 'x')",
		"pcall(redis.call, 'GET', 'x')",
		"redis[ARGV[1]]('GET', 'x')",
		"_G.redis.call('GET', 'x')",
		"loadstring(ARGV[1])()",
		"syntax error",
	} {
		if got := effects("eval", body); got != saga.Unbounded {
			t.Errorf("%s: got effects %b, want them to be unbounded", body, got)
		}
	}

	const incr = "return redis.call('INCR', keys[1]) end "
	version := uint64(0)
	for code, want := range map[string]saga.Effects{
		"redis.register_function('f', function(keys) " + incr + ")":                            saga.Updates,
		"redis.register_function{function_name='f', callback=function(keys) " + incr + "}":     saga.Updates,
		"local function f(keys) " + incr + "redis.register_function('f', f)":                   saga.Updates,
		"redis.register_function('f', function(_, keys) " + incr + ")":                         saga.Unbounded,
		"redis.register_function('f', function(keys, args) keys = args " + incr + ")":          saga.Unbounded,
		"local function f(keys) " + incr + "redis.register_function('f', function() f{1} end)": saga.Unbounded,
		"local old redis.register_function('f', function(keys) old = old or function() " + incr +
			"old() end)": saga.Unbounded,
	} {
		library, err := env.Scripts.ReadLibrary("#!lua name=lib\n" + code)
		if err != nil {
			t.Fatal(code, err)
		}
		functions, err := script.NewFunctions([]*script.Library{library})
		if err != nil {
			t.Fatal(err)
		}
		version++
		env.Scripts.SetFunctions(version, functions)
		if got := effects("fcall", "f"); got != want {
			t.Errorf("%s: got effects %b, want %b", code, got, want)
		}
	}
	if effects("fcall", "missing") != saga.Unbounded || effects("evalsha", "missing") != saga.Unbounded {
		t.Error("the effects of missing code are bounded")
	}
}
