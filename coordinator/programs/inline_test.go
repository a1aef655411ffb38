package programs

import (
	"bytes"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
)

// panicOnExpiry makes a shard panic when one of its keys expires.
type panicOnExpiry struct{ keyspace.Events }

func (panicOnExpiry) Expired(*keyspace.Key) { panic("injected panic") }

// TestInlinePanicRollsBack verifies that when a handler panics, the call's earlier changes are rolled back on every
// shard.
func TestInlinePanicRollsBack(t *testing.T) {
	n := newLocalNode(t, 8)
	panics := func(label string, run func() string) {
		t.Helper()
		defer func() {
			if p := recover(); p != "injected panic" {
				t.Errorf("%s: recovered %v, want the injected panic", label, p)
			}
		}()
		n.expect("SET bad x PX 10", "+OK")
		n.now += 20
		run()
	}
	for _, e := range n.engines {
		e.KS.ActiveExpiryOff = true
		e.KS.Events = panicOnExpiry{}
	}
	n.expect("MSET a 1 b 2 c 3", "+OK")
	n.expect("RPUSH list x", ":1")
	for _, line := range []string{
		"MSET a 9 b 9 c 9 d 9 bad 9", "DEL a b c bad", "MSETNX e 1 f 2 bad 3", "UNLINK list bad",
	} {
		panics(line, func() string { return n.do(line) })
	}
	queue := []string{"INCR a", "RPUSH list y", "SELECT 3", "SET a other", "SELECT 0", "DEL b", "APPEND bad z"}
	panics("EXEC "+strings.Join(queue, ", "), func() string { return n.exec(nil, queue...) })
	panics("EXEC RENAME, INCR", func() string { return n.exec(nil, "RENAME a g", "INCR bad") })
	n.expect("MGET a b c d e f g", "*7 $1 1 $1 2 $1 3 $-1 $-1 $-1 $-1")
	n.expect("LRANGE list 0 -1", "*1 $1 x")
	n.db = 3
	n.expect("EXISTS a", ":0")
}

// TestScriptsRespectLocks verifies that a script cannot access a key that another saga has locked, even if the script
// did not declare the key.
func TestScriptsRespectLocks(t *testing.T) {
	n := newLocalNode(t, 1)
	n.do("SET from new")
	n.engines[0].HandleTask(&engine.Task{
		Saga: 1, Attempt: 1, Now: n.now, Kind: engine.TaskRun, First: true,
		Work: engine.Work{Locks: []engine.Lock{{Key: locks.Key{Name: "locked"}}}},
	})
	for _, call := range []string{
		"'SET','locked',1", "'RENAME','from','locked'", "'RENAME','locked','from'", "'COPY','from','locked'",
	} {
		args := evalArgs("return redis.call("+call+")", "0")
		spec, _ := n.env.Table.Resolve(args)
		if n.runner.Inline(&saga.Call{Cmd: spec, Args: args, Now: n.now, Out: &reply.Writer{Proto: reply.RESP2}}) {
			t.Errorf("%s ran despite the lock", call)
		}
	}
}

// TestSmallCallsDoNotAllocate verifies that small multi-key commands do not allocate, because allocating the arguments
// of their steps would take much of their time.
func TestSmallCallsDoNotAllocate(t *testing.T) {
	if invariants.Enabled {
		t.Skip("the assertions of the invariants build tag allocate")
	}
	n := newLocalNode(t, 8)
	n.config.Notify = 0
	for _, line := range []string{"RPUSH a 1 2", "RPUSH b 3", "SADD s x y", "SADD u z", "SET k v"} {
		n.do(line)
	}
	out := &reply.Writer{Proto: reply.RESP2}
	for _, lines := range [][]string{
		{"RPOPLPUSH a b", "RPOPLPUSH b a"}, {"SMOVE s u x", "SMOVE u s x"}, {"MSETNX k 1 new 2"}, {"RANDOMKEY"},
	} {
		var calls []*saga.Call
		for _, line := range lines {
			args := bytes.Fields([]byte(line))
			cmd, _ := n.env.Table.Resolve(args)
			calls = append(calls, &saga.Call{Cmd: cmd, Args: args, Now: n.now, Out: out})
		}
		if allocs := testing.AllocsPerRun(20, func() {
			for _, call := range calls {
				if out.Buf = out.Buf[:0]; !n.runner.Inline(call) || out.Errs > 0 {
					t.Fatalf("%s failed: %q", call.Args, out.Buf)
				}
			}
		}); allocs > 0 {
			t.Errorf("%q: %v allocations", lines, allocs)
		}
	}
}
