package batch

import (
	"testing"

	"github.com/troupedb/troupe/coordinator/saga"
)

type testClient int

func (testClient) Done(uint64, []byte) {}

// testQueue is a queue whose batches run until the test ends them.
type testQueue struct {
	queue[testClient]
	now            int64
	commitPosition uint64
	waitsForLocks  bool
	wounds         int
	started        []*Batch[testClient]
}

type testSaga struct {
	queue *testQueue
	batch *Batch[testClient]
}

func (s testSaga) Start()              { s.queue.started = append(s.queue.started, s.batch) }
func (s testSaga) WaitsForLocks() bool { return s.queue.waitsForLocks }
func (s testSaga) Contended() bool     { return s.queue.waitsForLocks }
func (s testSaga) Wounds() int         { return s.queue.wounds }

func newTestQueue(k kind) *testQueue {
	q := &testQueue{now: 1000}
	q.queue = queue[testClient]{kind: k, maxCalls: MaxCalls, committed: func() uint64 { return q.commitPosition }}
	return q
}

// iterate adds the given number of calls, advances the clock, and reports whether all batches have started.
func (q *testQueue) iterate(calls int, millis int64) bool {
	for range calls {
		if q.collecting != nil && len(q.collecting.members) == q.maxCalls {
			q.full, q.collecting = append(q.full, q.collecting), nil
		}
		if q.collecting == nil {
			q.collecting = &Batch[testClient]{call: saga.Call{Now: q.now}}
			q.collecting.saga = testSaga{q, q.collecting}
		}
		q.collecting.members = append(q.collecting.members, member[testClient]{})
	}
	q.now += millis
	q.startReady(q.now)
	return q.collecting == nil
}

func TestStartsImmediatelyUnderLightLoad(t *testing.T) {
	if q := newTestQueue(planWrites); !q.iterate(lightLoadCalls, 0) || !q.iterate(1, 0) {
		t.Error("a call was delayed under light load")
	}
}

func TestCollectsUnderLoad(t *testing.T) {
	if q := newTestQueue(planWrites); !q.iterate(8, 0) || q.iterate(15, 0) || !q.iterate(1, 0) {
		t.Error("want the second batch to start exactly when it is twice the size of the first")
	}
}

// A stuck batch delays other batches only briefly, whether they are full or still collecting calls.
func TestDelayIsBounded(t *testing.T) {
	q := newTestQueue(planWrites)
	q.waitsForLocks = true
	q.iterate(5*MaxCalls, 0)
	if len(q.started) != maxRunning {
		t.Fatalf("%d full batches have started", len(q.started))
	}
	q.iterate(1, MaxDelayMillis-1)
	if len(q.started) != maxRunning {
		t.Fatal("another batch started too early")
	}
	q.iterate(0, 1)
	if len(q.full) > 0 {
		t.Error("full batches are still held back")
	}
	if !q.iterate(0, MaxDelayMillis) {
		t.Error("the last batch is still held back")
	}
}

// Batches that abort each other are not joined by more of them merely because they are slow.
func TestWoundedBatchesDelayOthersForLonger(t *testing.T) {
	q := newTestQueue(planWrites)
	q.iterate(9*MaxCalls, 0)
	q.wounds = 1
	q.iterate(0, congestedDelayMillis-1)
	if len(q.started) != maxRunning {
		t.Fatalf("%d batches have started", len(q.started))
	}
	q.iterate(0, 1)
	if len(q.started) != 2*maxRunning {
		t.Fatalf("%d batches have started after the longer delay", len(q.started))
	}
	if q.wounds = 0; !q.iterate(0, congestedDelayMillis) && !q.iterate(0, MaxDelayMillis) {
		t.Error("batches are still held back after the wounds have stopped")
	}
}

// With many shards, the calls that would run as two batches of writes run as one.
func TestLargeBatchesRunOneAtATime(t *testing.T) {
	q, reads := newTestQueue(planWrites), newTestQueue(planReads)
	q.adjustLimit(MaxCalls, MaxCalls, manyShards-1)
	reads.adjustLimit(MaxCalls, MaxCalls, manyShards)
	if q.maxCalls != MaxCalls || reads.maxCalls != MaxCalls {
		t.Fatalf("the limits are %d with few shards and %d for reads, want MaxCalls", q.maxCalls, reads.maxCalls)
	}
	q.adjustLimit(MaxCalls, MaxCalls, manyShards)
	q.iterate(2*maxRunningCalls, 0)
	if len(q.started) != 1 || len(q.started[0].members) != maxRunningCalls {
		t.Fatalf("%d batches have started, want one with maxRunningCalls", len(q.started))
	}
	q.end(q.started[0], q.now, 0)
	if !q.iterate(0, 0) {
		t.Error("the second batch did not start after the first had ended")
	}
}

func TestBatchCountsAsRunningUntilItsDecisionIsCommitted(t *testing.T) {
	q := newTestQueue(planWrites)
	q.iterate(8, 0)
	q.end(q.started[0], q.now, 7)
	if q.iterate(1, 0) {
		t.Error("a small batch started while the replies of a larger one were held")
	}
	if q.commitPosition = 7; !q.iterate(0, 0) {
		t.Error("the batch did not start after the commit")
	}
}

// A batch of programs that waits for locks does not delay others, unless they repeat the same call.
func TestWaitingBatchesDelayOnlyRepeats(t *testing.T) {
	for k, want := range map[kind]int{programWrites: maxRunning + 1, repeatedCalls: maxRunning} {
		q := newTestQueue(k)
		q.waitsForLocks = true
		for range maxRunning + 1 {
			q.iterate(8, 0)
		}
		if len(q.started) != want {
			t.Errorf("kind %d: %d batches have started, want %d", k, len(q.started), want)
		}
		q.end(q.started[0], q.now, 0)
		if !q.iterate(0, 0) {
			t.Errorf("kind %d: the last batch did not start after the first had ended", k)
		}
	}
}

// The batches of a hot key wait for each other for as long as it takes, so that they stay large after a stall.
func TestGroupRunsOneBatchAtATime(t *testing.T) {
	q := newTestQueue(scriptCalls)
	q.serial, q.waitsForLocks = true, true
	if !q.iterate(1, 0) || q.iterate(MaxCalls+1, 100*MaxDelayMillis) || len(q.started) != 1 {
		t.Fatalf("%d batches have started", len(q.started))
	}
	q.end(q.started[0], q.now, 7)
	if q.iterate(0, 0) || len(q.started) != 2 || len(q.started[1].members) != MaxCalls {
		t.Error("want only the full batch to have started")
	}
}

func TestKeyIsHotOnlyIfClientsOverlap(t *testing.T) {
	for _, test := range []struct {
		clients, interval int64 // a call takes 5 ms
		waited, want      bool
	}{{2, 3, false, true}, {1, 3, false, false}, {2, 6, false, false}, {1, 6, true, true}} {
		h, isHot := hotKeys[testClient]{samples: map[uint64]keySample[testClient]{}}, false
		for i := range int64(minOverlaps + 1) {
			began := 1000 + i*test.interval
			isHot = h.isHot(1, sampledCall[testClient]{testClient(i % test.clients), began, began + 5, test.waited})
		}
		if isHot != test.want {
			t.Errorf("%+v: got %t", test, isHot)
		}
	}
}
