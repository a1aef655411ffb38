package coordinator

import (
	"fmt"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/slot"
)

// stuckLoop is an event loop whose calls on the key "held" wait for the lock of an older saga.
type stuckLoop struct {
	*batchLoop
	fixture *fixture
	batcher *Batcher
	tickets uint64
}

func newStuckLoop(t *testing.T) *stuckLoop {
	f := newFixture(t, 5)
	l := &stuckLoop{batchLoop: newBatchLoop(), fixture: f, batcher: f.sagas.NewBatcher()}
	l.batcher.queues[planWrites].maxCalls = maxBatchCalls
	l.sendLockTask(engine.TaskRun)
	t.Cleanup(func() {
		l.sendLockTask(engine.TaskAbort)
		l.await(f, l.batcher, int(l.tickets))
		f.drain(l.posted)
	})
	return l
}

func (l *stuckLoop) sendLockTask(kind engine.TaskKind) {
	work := engine.Work{Locks: []engine.Lock{{Key: locks.Key{Name: "held"}}}}
	l.fixture.onShard(l.fixture.node.Env.Topology.Load().Shard(slot.Of([]byte("held"))), func(e *engine.Engine) {
		e.HandleTask(&engine.Task{Kind: kind, Saga: 2, Attempt: 1, First: true, Now: l.fixture.now, Work: work})
	})
}

// iterate adds the given number of calls that set key, advances the clock, and reports whether all batches have
// started.
func (l *stuckLoop) iterate(calls int, key string, millis int64) bool {
	for range calls {
		l.tickets++
		l.batcher.Add(l.batchLoop, l.tickets,
			l.fixture.call([]string{"MSET", key, "1", fmt.Sprint("own", l.tickets), "2"}))
	}
	l.fixture.now += millis
	l.batcher.StartReady(l.fixture.now)
	return !l.batcher.Pending()
}

func TestBatchStartsImmediatelyUnderLightLoad(t *testing.T) {
	if l := newStuckLoop(t); !l.iterate(lightLoadCalls, "held", 0) || !l.iterate(1, "free", 0) {
		t.Error("a call was delayed under light load")
	}
}

func TestBatchCollectsUnderLoad(t *testing.T) {
	l := newStuckLoop(t)
	if !l.iterate(8, "held", 0) || l.iterate(15, "free", 0) || !l.iterate(1, "free", 0) {
		t.Error("want the second batch to start exactly when it is twice the size of the first")
	}
}

// A stuck batch delays other batches only briefly, whether they are full or still collecting calls.
func TestBatchDelayIsBounded(t *testing.T) {
	l := newStuckLoop(t)
	if l.iterate(5*maxBatchCalls, "held", 0); len(l.batcher.queues[planWrites].running) != maxRunningBatches {
		t.Fatalf("%d full batches are running", len(l.batcher.queues[planWrites].running))
	}
	if l.iterate(1, "free", MaxBatchDelayMillis-1); len(l.batcher.queues[planWrites].running) != maxRunningBatches {
		t.Fatal("another batch started too early")
	}
	if l.iterate(0, "", 1); len(l.batcher.queues[planWrites].full) > 0 {
		t.Error("full batches are still held back")
	}
	if !l.iterate(0, "", MaxBatchDelayMillis) {
		t.Error("the last batch is still held back")
	}
}
