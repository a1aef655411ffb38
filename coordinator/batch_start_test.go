package coordinator

import (
	"fmt"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/locks"
)

// stuckLoop is a loop whose calls on the key "held" wait for the lock of an older saga.
type stuckLoop struct {
	*batchLoop
	r       *rig
	g       *Batcher
	tickets uint64
}

func newStuckLoop(t *testing.T) *stuckLoop {
	r := newRig(t, 5)
	l := &stuckLoop{batchLoop: newBatchLoop(), r: r, g: r.sagas.NewBatcher()}
	l.g.queues[planWrites].maxCalls = maxBatchCalls
	l.task(engine.TaskRun)
	t.Cleanup(func() {
		l.task(engine.TaskAbort)
		l.await(r, l.g, int(l.tickets))
		r.drain(l.posted)
	})
	return l
}

func (l *stuckLoop) task(kind engine.TaskKind) {
	work := engine.Work{Locks: []engine.Lock{{Key: locks.Key{Name: "held"}}}}
	l.r.on(l.r.node.Env.ShardOf([]byte("held")), func(e *engine.Engine) {
		e.HandleTask(&engine.Task{Kind: kind, Saga: 2, Attempt: 1, First: true, Now: l.r.now, Work: work})
	})
}

// turn takes so many calls that set a key, lets time pass, and tells whether all groups have begun then.
func (l *stuckLoop) iterate(calls int, key string, millis int64) bool {
	for range calls {
		l.tickets++
		l.g.Add(l.batchLoop, l.tickets, l.r.call([]string{"MSET", key, "1", fmt.Sprint("own", l.tickets), "2"}))
	}
	l.r.now += millis
	l.g.StartReady(l.r.now)
	return !l.g.Pending()
}

func TestBatchStartsImmediatelyUnderLightLoad(t *testing.T) {
	if l := newStuckLoop(t); !l.iterate(lightLoadCalls, "held", 0) || !l.iterate(1, "free", 0) {
		t.Error("a call waits for a few others")
	}
}

func TestBatchCollectsUnderLoad(t *testing.T) {
	l := newStuckLoop(t)
	if !l.iterate(8, "held", 0) || l.iterate(15, "free", 0) || !l.iterate(1, "free", 0) {
		t.Error("the second group does not begin when it has twice the calls of the first")
	}
}

// TestGroupsAreNotHeldBackForLong: neither full groups nor the one that collects wait long for those that are stuck.
func TestBatchDelayIsBounded(t *testing.T) {
	l := newStuckLoop(t)
	if l.iterate(5*maxBatchCalls, "held", 0); len(l.g.queues[planWrites].running) != maxRunningBatches {
		t.Fatalf("%d full groups are under way", len(l.g.queues[planWrites].running))
	}
	if l.iterate(1, "free", MaxBatchDelayMillis-1); len(l.g.queues[planWrites].running) != maxRunningBatches {
		t.Fatal("a further group has begun early")
	}
	if l.iterate(0, "", 1); len(l.g.queues[planWrites].full) > 0 {
		t.Error("full groups are still held back")
	}
	if !l.iterate(0, "", MaxBatchDelayMillis) {
		t.Error("the last group is still held back")
	}
}
