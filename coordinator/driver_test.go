package coordinator

import (
	"fmt"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// loop is a Driver that runs on the test's goroutine.
type loop struct {
	posted chan func()
	out    []byte
	done   bool
}

func (*loop) SendRequest(topology.MemberNumber, *engine.SagaRequest) bool { return false }
func (*loop) SendMessage(topology.MemberNumber, *txn.Message) bool        { return false }
func (l *loop) Post(f func())                                             { l.posted <- f }
func (l *loop) IsLoop(any) bool                                           { return false }
func (l *loop) Done(_ uint64, out []byte) {
	l.out, l.done = append(l.out[:0], out...), true
}

// drive runs a call as a saga that this goroutine drives.
func (f *fixture) drive(l *loop, call *saga.Call) string {
	f.t.Helper()
	l.done = false
	f.sagas.Drive(l, 7, call, l.Post)
	for !l.done {
		(<-l.posted)()
	}
	f.drain(l.posted)
	call.Out.Buf = append(call.Out.Buf, l.out...)
	return flattenReply(l.out)
}

// drain runs a loop's posted functions until no saga is live. A saga may outlive its reply if its shards were busy.
func (f *fixture) drain(posted chan func()) {
	f.t.Helper()
	for deadline := time.Now().Add(waitTimeout); f.sagas.Live() > 0; {
		select {
		case fn := <-posted:
			fn()
		case <-time.After(time.Millisecond):
			if time.Now().After(deadline) {
				f.t.Fatalf("%d sagas are still live", f.sagas.Live())
			}
		}
	}
}

// A saga gives the same results on an event loop as it does in an actor.
func TestDrivenMatchesActor(t *testing.T) {
	slowtest.Skip(t)
	a, b := newFixture(t, 5), newFixture(t, 5)
	l := &loop{posted: make(chan func(), 1024)}
	checkNodesAgree(t, a, b, a.submit, func(c *saga.Call) string {
		if c.Block != nil || !b.node.Env.LoopSafe(c) {
			return b.submit(c)
		}
		return b.drive(l, c)
	})
}

// BenchmarkDriven runs MSET and MGET of ten keys on sixteen shards, driven by an event loop.
func BenchmarkDriven(b *testing.B) {
	for _, name := range []string{"MSET", "MGET"} {
		b.Run(name, func(b *testing.B) {
			f := newFixture(b, 16)
			set := []string{name}
			for i := range 10 {
				set = append(set, fmt.Sprint("key", i))
				if name == "MSET" {
					set = append(set, "value")
				}
			}
			call := f.call(set)
			l := &loop{posted: make(chan func(), 1024)}
			b.ReportAllocs()
			for range b.N {
				call.Out.Buf = call.Out.Buf[:0]
				f.drive(l, call)
			}
		})
	}
}

// A script that would block the event loop is rolled back and runs exactly once as an actor.
func TestLongScriptLeavesEventLoop(t *testing.T) {
	f := newFixture(t, 5)
	l := &loop{posted: make(chan func(), 1024)}
	const body = "redis.call('INCR', KEYS[1]); for i = 1, 400000 do end; return redis.call('INCR', KEYS[2])"
	for want := 1; want <= 3; want++ {
		call := f.call([]string{"EVAL", body, "2", "a", "b"})
		if got := f.drive(l, call); got != fmt.Sprint(":", want) {
			t.Fatalf("run %d: %q", want, got)
		}
	}
	if got := f.submit(f.call([]string{"MGET", "a", "b"})); got != "*2 $1 3 $1 3" {
		t.Errorf("final values: %q", got)
	}
	f.settle()
}
