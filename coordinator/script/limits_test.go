package script

import (
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/shard/reply"
)

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// callerFunc is a Caller that calls a function and replies with 1.
type callerFunc func()

func (f callerFunc) Call(_ [][]byte, w *reply.Writer, _ bool) {
	f()
	w.Int(1)
}

// TestMemoryLimitMatchesTheHeap lets scripts grow until they fail, and compares the limit with the most that Go's heap
// held. Several scripts try to keep memory alive where a measurement would not find it.
func TestMemoryLimitMatchesTheHeap(t *testing.T) {
	const limit = 4 << 20
	for _, c := range []struct {
		item       string
		checkEvery int
	}{
		{"{}", 4000},
		{"{id = i, n = 1}", 2000},
		{"{[i * 1000] = 1, i, i}", 2000},
		{"'key:' .. i", 10000},
		{"(('x'):rep(60) .. i):sub(-10)", 3000},
		{"big:sub(2, 3)", 20000},
		{"(big .. i):match('^x')", 10000},
		{"cjson.decode('{\"a\":[1,2,3],\"b\":\"' .. i .. '\"}')", 500},
		{"cjson.encode({big})", 50},
		{"cjson.new()", 100},
		{"(function() local n = i return function() n = n + 1 end end)()", 3000},
		{"(big .. i):gmatch('x')", 50},
		{"loadstring('return 1 --' .. big:sub(1, 100), big .. i)", 50},
		{"coroutine.wrap(function() local s = big .. i coroutine.yield() end) all[i]()", 30},
		{"coroutine.wrap(function() (function(a, b) end)(1, big .. i) coroutine.yield() end) all[i]()", 30},
		{"{[big .. i] = 1} all[i][next(all[i])] = nil", 50},
	} {
		e := New(Options{MemoryLimit: limit})
		eval(t, e, "return 1", Request{})
		before, peak := liveHeap(), 0
		body := fmt.Sprintf("local all, big = {}, ('x'):rep(4000) for i = 1, 1e7 do all[i] = %s "+
			"if i %% %d == 0 then redis.call('check') end end", c.item, c.checkEvery)
		got := eval(t, e, body, Request{Caller: callerFunc(func() { peak = max(peak, liveHeap()-before) })})
		if !strings.Contains(got, lua.ErrMemory.Error()) || peak > limit*5/4 || peak < limit/3 {
			t.Errorf("%s: the heap grew by %d KiB, and the reply is %.100q", c.item, peak>>10, got)
		}
	}
}

func TestRunsShareAMemoryLimit(t *testing.T) {
	e := New(Options{MemoryLimit: 16 << 20, TotalMemoryLimit: 32 << 20})
	const large = "local s = ('x'):rep(1e7) redis.call('hold') return 1"
	var third, small, garbage string
	inner := callerFunc(func() {
		third = eval(t, e, large, Request{Caller: noopCaller{}})
		small = eval(t, e, "return #('x'):rep(5e5)", Request{})
		garbage = eval(t, e, "for i = 1, 100 do local s = ('x'):rep(1e6) end return 1", Request{})
	})
	outer := callerFunc(func() { eval(t, e, large, Request{Caller: inner}) })
	eval(t, e, large, Request{Caller: outer})
	if !strings.Contains(third, lua.ErrSharedMemory.Error()) || small != ":500000\r\n" || garbage != ":1\r\n" {
		t.Errorf("beside two large scripts, a third got %q, a small one %q, and one with only garbage %q",
			third, small, garbage)
	}
	if n := e.UsedMemory(); n != 0 {
		t.Errorf("%d bytes are still reserved", n)
	}
}

// TestCollidingKeysCountAsSteps uses numbers whose halves have the same sum, which is their hash.
func TestCollidingKeysCountAsSteps(t *testing.T) {
	var colliding, distinct [][]byte
	for i := range uint64(2000) {
		const one = 0x3ff00000
		colliding = append(colliding, fmt.Append(nil, math.Float64frombits((one+i)<<32|(2000-i))))
		distinct = append(distinct, fmt.Append(nil, math.Float64frombits((one+i)<<32)))
	}
	e, body := New(Options{}), []byte("local t = {} for _, n in ipairs(ARGV) do t[tonumber(n)] = true end")
	if runOnLoop(e, Request{Body: body, Args: distinct}) || !runOnLoop(e, Request{Body: body, Args: colliding}) {
		t.Error("the steps of a script do not depend on the collisions in its tables")
	}
}

func TestLibraryVariablesSurviveGarbage(t *testing.T) {
	e := New(Options{})
	l, err := e.ReadLibrary(libraryOf("local calls = 0", "calls = calls + 1 local s = ('x'):rep(1e6) return calls"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		if got := fcall(e, l, Request{}); got != fmt.Sprintf(":%d\r\n", i+1) {
			t.Fatalf("call %d returned %q", i+1, got)
		}
	}
}

// TestCallbacksCannotHideMemory makes a library function hold the only reference to a large string while it calls back.
func TestCallbacksCannotHideMemory(t *testing.T) {
	for _, call := range []string{
		`local t, c = {1, 2, 3, 4, 5}, 0
		table.sort(t, function(a, b)
			c = c + 1
			if c == 3 then t[3] = ('x'):rep(1e6) elseif c == 4 then a, b, t[3], t[4] = nil f(n - 1) error('') end
		end)`,
		`local t = {[('x'):rep(1e6)] = 1}
		table.foreach(t, function(k) t[k] = nil k = nil t.a = 1 t.b = 1 f(n - 1) return 1 end)`,
		`(('x'):rep(1e6) .. 'y'):gsub('y', function() f(n - 1) end)`,
	} {
		body := "local function f(n) if n > 0 then pcall(function() " + call + " end) end end f(20)"
		if got := eval(t, New(Options{MemoryLimit: 8 << 20}), body, Request{}); !strings.Contains(got, "not enough") {
			t.Errorf("%s: %.100q", call, got)
		}
	}
}

// TestEncodingDoesNotNest verifies that the limits on recursion cannot be multiplied, which would overflow Go's stack.
func TestEncodingDoesNotNest(t *testing.T) {
	const body = `local calls = 0
		cjson.encode(setmetatable({}, setmetatable({}, {__index = function() calls = calls + 1 end})))
		return calls`
	if got := eval(t, New(Options{}), body, Request{}); got != ":0\r\n" {
		t.Errorf("got %q", got)
	}
}

// TestRecursionLimits pins the two limits that differ from Redis's, which the differential cases can only bound.
func TestRecursionLimits(t *testing.T) {
	for body, want := range map[string]string{
		"local n = 0 xpcall(error, function() n = n + 1 error('h') end) return n":            ":198\r\n",
		"local n = 0 local function f() n = n + 1 f() end pcall(coroutine.wrap(f)) return n": ":20000\r\n",
	} {
		if got := eval(t, New(Options{}), body, Request{}); got != want {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
}

func TestDebuggerRefusesLargeScripts(t *testing.T) {
	var out reply.Writer
	req := Request{Body: []byte(strings.Repeat("\n", maxDebuggedBytes+1))}
	if err := New(Options{}).Debug(&req, nil, &Log{}, &out); err != nil || !strings.Contains(string(out.Buf), "KiB") {
		t.Errorf("got %q and %v", out.Buf, err)
	}
}

func TestShortStringsDoNotKeepTheirNeighboursAlive(t *testing.T) {
	const body = `local ids = {}
		for i = 1, 20000 do
			ids[i] = 'id' .. i
			for j = 1, 9 do local garbage = ('x'):rep(60) end
		end
		return #ids`
	if got := eval(t, New(Options{MemoryLimit: 4 << 20}), body, Request{}); !strings.Contains(got, "20000") {
		t.Errorf("got %s", got)
	}
}
