package script

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/shard/reply"
)

var errLeaveLoop = errors.New("leave the event loop")

// runOnLoop runs a request with the limits that an event loop sets, and reports whether the run was aborted so that it
// could be retried off the loop.
func runOnLoop(e *Engine, req Request) (aborted bool) {
	req.MaxSteps, req.OutOfSteps, req.OnEventLoop = 1_000_000, errLeaveLoop, true
	if req.Caller == nil {
		req.Caller = noopCaller{}
	}
	return errors.Is(e.Run(&req, &reply.Writer{}), errLeaveLoop)
}

func TestLongTextIsNotCompiledOnAnEventLoop(t *testing.T) {
	e, body := New(Options{}), []byte("return {"+strings.Repeat("1,", maxInlineCompile)+"}")
	library := NewLibrary("l", libraryOf("", string(body)), []Function{{Name: "f"}})
	e.AddFromPeer(body, e.Generation(), true)
	for name, req := range map[string]Request{
		"EVAL":       {Body: append([]byte(" "), body...)},
		"EVALSHA":    {SHA: []byte(shaOf(body))},
		"FCALL":      {Function: &library.Functions[0]},
		"loadstring": {Body: []byte("pcall(loadstring, ARGV[1])"), Args: [][]byte{body}},
	} {
		if !runOnLoop(e, req) {
			t.Errorf("%s compiled on the event loop", name)
		}
	}
	eval(t, e, string(body), Request{})
	if runOnLoop(e, Request{Body: body}) {
		t.Error("a script that is already compiled left the event loop")
	}
}

// TestExpensiveCallsLeaveTheEventLoop uses scripts that execute few instructions but do a great deal of work in library
// calls. Each must be moved off the event loop.
func TestExpensiveCallsLeaveTheEventLoop(t *testing.T) {
	e := New(Options{})
	const megabyte = "local s = string.rep('a', 1e6) "
	for _, body := range []string{
		"string.rep('a', 1e8)",
		"local t = {} for i = 1, 2^14 do t[i] = i end t.a = 1 for i = 1, 4000 do t[i..''] = 1 t[i..''] = nil end",
		megabyte + "local t = {1, x = 1} for i = 1, 100 do local _ = t[s] end",
		megabyte + "for i = 1, 100 do tonumber(s) end",
		"for i = 1, 1e4 do pcall(error) end",
		megabyte + "for i = 1, 100 do redis.sha1hex(s) end",
		megabyte + "for i = 1, 100 do s:upper() end",
		megabyte + "s:find('[' .. s:gsub('a', 'b', 1e5):sub(1, 1e5) .. ']')",
		megabyte + "local t = {} for i = 1, 100 do t[i] = s end return t",
		megabyte + "local t = {} for i = 1, 100 do t[i] = s end redis.call('rpush', 'k', unpack(t))",
		megabyte + "s:find(s:sub(1, 5e5) .. 'b', 1, true)",
		megabyte + "struct.size(s:gsub('a', 'b'))",
		"cjson.encode_sparse_array(false, 0) cjson.encode({[2e9] = 1})",
		"local t = {unpack({}, 1, 7000)} local u = {} for i = 1, 1000 do u[i] = t end cmsgpack.pack(u)",
	} {
		if !runOnLoop(e, Request{Body: []byte(body)}) {
			t.Errorf("%s ran to completion on the event loop", body)
		}
	}
}

// overdueCaller is a Caller that always reports that its time on the event loop has run out.
type overdueCaller struct{ noopCaller }

func (overdueCaller) Overdue() bool { return true }

func TestChecksAreFrequentWithLargeOperands(t *testing.T) {
	e, large := New(Options{}), make([]byte, 8<<20)
	req := Request{Body: []byte("for i = 1, 20 do local _ = ARGV[1] < ARGV[2] end"), Caller: overdueCaller{}}
	if req.Args = [][]byte{large[:1], large[:1]}; runOnLoop(e, req) {
		t.Error("a short script with small arguments was preempted")
	}
	if req.Args = [][]byte{large, large}; !runOnLoop(e, req) {
		t.Error("a script that compares large strings was not preempted")
	}
}

func TestHiddenMemoryIsCounted(t *testing.T) {
	e := New(Options{MemoryLimit: 4 << 20})
	const loopPrefix = "local all = {} for i = 1, 100 do "
	for _, body := range []string{
		loopPrefix + "all[i] = string.gmatch(string.rep('x', 1e6), 'x') end",
		loopPrefix + "all[i] = loadstring('return {' .. string.rep('1,', 5000) .. '}') end",
		loopPrefix + "all[i] = {unpack(all, 1, 7000)} end",
		loopPrefix + "all[i] = (function(...) return arg end)(unpack(all, 1, 7000)) end",
		loopPrefix + "all[i] = coroutine.wrap(function() unpack({}, 1, 7000) coroutine.yield() end) all[i]() end",
		"local s = string.rep('x', 1e6) " + loopPrefix + "all[i] = select(2, pcall(function() error(s) end)) end",
		"local s = string.rep('x', 1e6) " + loopPrefix + "all[i] = struct.unpack('c1000000', s) end",
		"local s = string.rep('x', 1e6) " + loopPrefix + "all[i] = s end redis.call('set', unpack(all))",
	} {
		if got := eval(t, e, body, Request{}); !strings.Contains(got, lua.ErrMemory.Error()) {
			t.Errorf("%s: %.200q", body, got)
		}
	}
}

func TestLargeFunctions(t *testing.T) {
	series := func(format string, n int) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, format, i)
		}
		return b.String()
	}
	e := New(Options{})
	for body, want := range map[string]string{
		"local t = {" + series("%d,", 60_000) + "} return t[#t]":                          ":59999\r\n",
		"local x, z = 1, 0 " + series("z = z * x - %d * z ", 12_000) + "return x":         ":1\r\n",
		"local t = {" + series("'%d',", 300) + "} local z = #t - 300 return z * -1 .. ''": "$2\r\n-0\r\n",
		"local x = 3 return x" + strings.Repeat(" * x % 7", 1500):                         ":3\r\n",
		"local a" +
			series(", a%d", 200): "more than 200 local variables",
		"return [" + strings.Repeat("=", 1e5) + "[" + strings.Repeat("]=", 1e5): "unfinished long string",
		strings.Repeat(" ", MaxScriptBytes+1): "chunk is larger " +
			"than 12 MiB",
	} {
		if got := eval(t, e, body, Request{}); !strings.Contains(got, want) {
			t.Errorf("%.60s: got %.200q, want %q", body, got, want)
		}
	}
}

// TestCacheCountsItsMemory verifies that the cache's size estimate is close to its actual heap usage.
func TestCacheCountsItsMemory(t *testing.T) {
	const scripts = 4000
	e, before := New(Options{}), liveHeap()
	for i := range scripts {
		if _, err := e.Load(fmt.Appendf(nil, "return redis.call('SET', KEYS[1], %d)", i)); err != nil {
			t.Fatal(err)
		}
	}
	actual, counted := (liveHeap()-before)/scripts, e.Stats().Bytes/scripts
	if actual > 2500 || actual > counted*3/2 {
		t.Errorf("a script takes %d bytes, but only %d are counted", actual, counted)
	}
}

func TestCacheIsBoundedInBytes(t *testing.T) {
	e := New(Options{})
	body := func(i int) []byte { return fmt.Appendf(nil, "return %d --%s", i, make([]byte, 4<<20)) }
	for i := range 12 {
		e.AddFromPeer(body(i), e.Generation(), true)
	}
	if stats := e.Stats(); stats.Bytes > MaxLoadedBytes+MaxEvalBytes || stats.Evicted == 0 {
		t.Errorf("the cache exceeds its limit or evicted nothing: %+v", stats)
	}
	if _, err := e.Load(body(11)); err != errCacheFull {
		t.Errorf("SCRIPT LOAD into a full cache: %v", err)
	}
	if _, err := e.Load(body(0)); err != nil {
		t.Errorf("SCRIPT LOAD of a loaded script: %v", err)
	}
}

func TestLibrariesShareABudget(t *testing.T) {
	e, code := New(Options{}), libraryOf("for i = 1, 6000 do end", "return 1")
	if _, err := e.readLibraries([]string{code}, 10_000, maxRestoredNames); err != nil {
		t.Fatal(err)
	}
	if _, err := e.readLibraries([]string{code, code}, 10_000, maxRestoredNames); err != errLoadTimeout {
		t.Errorf("two libraries that together exceed the budget: %v", err)
	}
}

func TestFindLongNeedle(t *testing.T) {
	const body = "local a = string.rep('a', 100) return {(a .. a .. 'b'):find(a .. 'b', 1, true), a:find(a .. " +
		"'b') or 0}"
	if got := eval(t, New(Options{}), body, Request{}); got != "*2\r\n:101\r\n:0\r\n" {
		t.Errorf("got %q", got)
	}
}
