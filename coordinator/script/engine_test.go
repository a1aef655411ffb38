package script

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/troupedb/troupe/shard/reply"
)

func TestCache(t *testing.T) {
	e := New(Options{})
	body := "#!lua flags=no-writes,allow-oom\nreturn KEYS[1]"
	sha, err := e.Load([]byte(body))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := e.Load([]byte("return (")); err == nil ||
		!strings.HasPrefix(err.Error(), "ERR Error compiling script (new function): user_script:1: ") {
		t.Errorf("Load of an invalid script returned %v, want a compile error", err)
	}
	if got, flags, ok := e.Script([]byte(sha)); !ok || got != body || flags != NoWrites|AllowOOM {
		t.Errorf("Script = %q, %b, %v", got, flags, ok)
	}
	if !e.Exists(strings.ToUpper(sha)) || e.Exists(sha[1:]) || e.Stats().Scripts != 1 {
		t.Errorf("Exists is wrong, or the cache has %d scripts", e.Stats().Scripts)
	}
	runBySHA := func() string {
		var out reply.Writer
		if err := e.Run(&Request{SHA: []byte(strings.ToUpper(sha)), Keys: [][]byte{[]byte("k")}, Caller: &fakeCaller{},
			ReadOnly: true}, &out); err != nil {
			t.Fatal(err)
		}
		return string(out.Buf)
	}
	if got := runBySHA(); got != "$1\r\nk\r\n" {
		t.Errorf("by SHA: %q", got)
	}
	e.Flush()
	if got := runBySHA(); got != "-"+string(reply.ErrNoScript)+"\r\n" {
		t.Errorf("after Flush: %q", got)
	}
	for range 2 { // Run by text. The second run needs no compilation.
		eval(t, e, body, Request{})
		if !e.Exists(sha) || e.Stats().Scripts != 1 {
			t.Error("EVAL after Flush did not cache the script")
		}
	}
	e.Flush()
	if e.Exists(sha) {
		t.Error("the script is still cached after Flush")
	}
	got := eval(t, e, "#!lua\nreturn 1", Request{ReadOnly: true})
	if got != "-ERR Can not execute a script with write flag using *_ro command.\r\n" {
		t.Errorf("EVAL_RO of a writing script: %q", got)
	}
}

func TestAddFromPeerAfterFlush(t *testing.T) {
	e, other := New(Options{}), New(Options{})
	sha, err := other.Load([]byte("return 1"))
	if err != nil {
		t.Fatal(err)
	}
	generation := e.Generation()
	if !e.AddFromPeer([]byte("return 1"), generation, false) || !e.Exists(sha) {
		t.Error("a script from another node was not added")
	}
	e.Flush()
	if e.AddFromPeer([]byte("return 1"), generation, false) || e.Exists(sha) {
		t.Error("a script that was requested before Flush was added after it")
	}

}

func TestCallerPanicIsCounted(t *testing.T) {
	e := New(Options{})
	got := eval(t, e, "return redis.pcall('boom')", Request{})
	if !strings.Contains(got, errPanic.Error()) || e.Recovered() != 1 {
		t.Errorf("%q, recovered %d", got, e.Recovered())
	}
}

func TestConcurrentRuns(t *testing.T) {
	e := New(Options{Idle: 2})
	var wg sync.WaitGroup
	for g := range 4 {
		wg.Go(func() {
			for i := range 50 {
				body := fmt.Sprintf("local t={} for i=1,%d do t[i]=i..KEYS[1] end return #t", i%7+1)
				var out reply.Writer
				req := Request{Body: []byte(body), Keys: [][]byte{[]byte("k")}, Caller: &fakeCaller{}}
				if err := e.Run(&req, &out); err != nil || string(out.Buf) != fmt.Sprintf(":%d\r\n", i%7+1) {
					t.Errorf("goroutine %d: %q %v", g, out.Buf, err)
				}
				if i%20 == 0 {
					e.Flush()
				}
			}
		})
	}
	wg.Wait()
}

func TestLogAndLimits(t *testing.T) {
	var lines []string
	e := New(Options{MaxSteps: 5000, Log: func(level int, message string) {
		lines = append(lines, fmt.Sprint(level, " ", message))
	}})
	eval(t, e, "redis.log(redis.LOG_WARNING,'a',1,{},'b')", Request{})
	if len(lines) != 1 || lines[0] != "3 a 1 b" {
		t.Errorf("logged %q", lines)
	}
	if got := eval(t, e, "while true do end", Request{}); !strings.Contains(got, errSteps.Error()) {
		t.Errorf("endless loop: %q", got)
	}
	if got := eval(t, e, "for i=1,100 do end return 1", Request{}); got != ":1\r\n" {
		t.Errorf("after the endless loop: %q", got)
	}
}

func TestInterpreterAffinity(t *testing.T) {
	e := New(Options{})
	first, pool := e.interpreter(false, 1)
	pool.put(first, 1)
	second, _ := e.interpreter(false, 2)
	pool.put(second, 2)
	if again, _ := e.interpreter(false, 1); again != first || second == first {
		t.Error("two event loops do not each keep their own interpreter")
	}
	e.Flush()
	if pool.get(2) != nil {
		t.Error("Flush kept an interpreter")
	}
}
