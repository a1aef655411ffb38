package coordinator

import (
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
)

// BenchmarkContended runs MSET of ten keys on four shards from four goroutines, inline whenever the mailboxes can be
// locked. The metric msgs/op is the fraction of calls that needed a coordinator.
func BenchmarkContended(b *testing.B) {
	const goroutines = 4
	f := newFixture(b, 4)
	var coordinated atomic.Int64
	var wg sync.WaitGroup
	b.ResetTimer()
	for g := range goroutines {
		wg.Go(func() {
			client := *f
			client.runner = f.node.Env.NewRunner()
			set := []string{"MSET"}
			for i := range 10 {
				set = append(set, fmt.Sprint("key", g, ":", i), "value")
			}
			call := client.call(set)
			for range b.N / goroutines {
				call.Out.Buf = call.Out.Buf[:0]
				if !client.runner.Inline(call) {
					coordinated.Add(1)
					client.submit(call)
				}
			}
		})
	}
	wg.Wait()
	b.ReportMetric(float64(coordinated.Load())/float64(b.N), "msgs/op")
}

// TestInlineRetriesBusyComputedKey verifies that a program that reaches a busy shard is rolled back and runs inline
// again, with that shard locked from the start.
func TestInlineRetriesBusyComputedKey(t *testing.T) {
	spec := command.Spec{Name: "both", Group: command.GroupGeneric, Arity: 1, Route: command.RouteSaga}
	var busy *shard.Handle
	var lockedAtStart []bool
	f := newFixture(t, 2, saga.Command{Spec: &spec, Dynamic: true, Run: func(t *saga.Tx) {
		isIdle := busy.TryLock()
		if lockedAtStart = append(lockedAtStart, !isIdle); isIdle {
			defer busy.Unlock()
		}
		t.DoOne(t.Find("incr"), nil, []byte("b"))
		t.DoOne(t.Find("incr"), nil, []byte("a"))
		t.Out.OK()
	}})
	busy = f.node.Shards.Get(1) // This is the shard of a, whereas b is on shard 0.
	for _, h := range f.node.Shards.All() {
		for !h.TryLock() { // A shard may still be finishing its start message.
			runtime.Gosched()
		}
		h.Unlock()
	}
	if !f.runner.Inline(f.call([]string{"BOTH"})) || !slices.Equal(lockedAtStart, []bool{false, true}) {
		t.Fatalf("the call did not complete in a second inline attempt: %v", lockedAtStart)
	}
	if got := f.submit(f.call([]string{"MGET", "a", "b"})); got != "*2 $1 1 $1 1" {
		t.Errorf("MGET replied %s", got)
	}
}
