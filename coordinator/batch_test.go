package coordinator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// batchLoop is a Driver for batched calls.
type batchLoop struct {
	posted chan func()
	out    map[uint64]string
}

func newBatchLoop() *batchLoop {
	return &batchLoop{make(chan func(), 1024), map[uint64]string{}}
}

func (*batchLoop) SendRequest(topology.MemberNumber, *engine.SagaRequest) bool { return false }
func (l *batchLoop) Post(f func())                                             { l.posted <- f }
func (*batchLoop) IsLoop(any) bool                                             { return false }
func (l *batchLoop) Done(ticket uint64, out []byte)                            { l.out[ticket] += string(out) }

// await runs the loop until n replies have arrived.
func (l *batchLoop) await(r *fixture, batcher *Batcher, n int) {
	t := r.t
	t.Helper()
	for deadline := time.After(waitTimeout); len(l.out) < n; {
		if batcher.StartReady(r.now); len(l.out) >= n {
			return
		}
		select {
		case f := <-l.posted:
			f()
		case <-deadline:
			t.Fatalf("got %d of %d replies: %v", len(l.out), n, l.out)
		}
	}
}

// runBatched runs the calls through a Batcher and returns their replies.
func (r *fixture) runBatched(batcher *Batcher, calls ...*saga.Call) (replies []string) {
	t := r.t.(*testing.T)
	c := newBatchLoop()
	for i, call := range calls {
		if !batcher.Add(c, uint64(i), call) {
			t.Fatalf("%q was not batched", call.Args)
		}
	}
	c.await(r, batcher, len(calls))
	r.drain(c.posted)
	for i := range calls {
		replies = append(replies, flattenReply([]byte(c.out[uint64(i)])))
	}
	return replies
}

// A batched call has the same results as one that an actor runs.
func TestBatchedMatchesActor(t *testing.T) {
	slowtest.Skip(t)
	a, b := newFixture(t, 5), newFixture(t, 5)
	batcher, batched := b.sagas.NewBatcher(), 0
	agree(t, a, b, a.submit, func(c *saga.Call) string {
		if batcher.kindOf(c) == unbatched || !b.node.Env.LoopSafe(c) {
			return b.submit(c)
		}
		batched++
		text := b.runBatched(batcher, c)[0]
		return text
	})
	if batched < 10 {
		t.Errorf("only %d calls were batched", batched)
	}
}

// planBatches holds lists of calls that each form one batch.
var planBatches = [][]string{
	{"MSET a 1 b 2 c 3", "DEL a nosuch", "MSET a 1 odd", "EXEC", "UNLINK b", "MSET a 5 l 6", "DEL nosuch"},
	{"MGET a b c l", "EXISTS a b c a", "TOUCH a nosuch", "EXEC", "MGET nosuch", "MGET a a"},
}

// The calls of a batch get the same replies as sequential calls.
func TestBatchMatchesSequential(t *testing.T) {
	a, b := newFixture(t, 5), newFixture(t, 5)
	batch := b.sagas.NewBatcher()
	batch.queues[planReads].maxCalls, batch.queues[planWrites].maxCalls = maxBatchCalls, maxBatchCalls
	for _, lines := range planBatches {
		var wanted []string
		var calls []*saga.Call
		for _, line := range lines {
			newCall := func(r *fixture) *saga.Call {
				argv := strings.Fields(line)
				if argv[0] != "EXEC" {
					return r.call(argv)
				}
				if lines[0] == planBatches[0][0] {
					return r.call(argv, []string{"SET", "e", "7"}, []string{"GET", "c"}, []string{"LPUSH", "e", "x"})
				}
				return r.call(argv, []string{"GET", "e"}, []string{"LLEN", "e"})
			}
			wanted = append(wanted, a.submit(newCall(a)))
			calls = append(calls, newCall(b))
		}
		if got := b.runBatched(batch, calls...); !slices.Equal(got, wanted) {
			t.Errorf("got replies %q\n want %q", got, wanted)
		}
		if da, db := a.dump(), b.dump(); da != db {
			t.Errorf("the states differ:\n%s\n\n%s", da, db)
		}
	}
}

// Calls with a different database or RESP version, and calls beyond the size limit of a batch, go into separate
// batches. Oversized calls are not batched at all.
func TestIncompatibleCallsUseSeparateBatches(t *testing.T) {
	r := newFixture(t, 5)
	batcher, c := r.sagas.NewBatcher(), newBatchLoop()
	r.submit(r.call(fields("MSET a 1 b 2")))
	other, resp3, large := r.call(fields("MGET a b")), r.call(fields("MGET a x")), r.call(fields("MGET a b"))
	other.DB = 1
	resp3.Out.Proto = 3
	large.Args[1] = make([]byte, maxBatchedCallBytes+1)
	if batcher.Add(c, 9, large) || batcher.Add(c, 9, r.call(fields("SORT a"))) {
		t.Error("calls that must run alone were batched")
	}
	batcher.queues[planReads].maxCalls = 2
	for i, call := range []*saga.Call{r.call(fields("MGET a b")), other, resp3, r.call(fields("MGET b")),
		r.call(fields("MGET a")), r.call(fields("MGET b a"))} {
		batcher.Add(c, uint64(i), call)
	}
	c.await(r, batcher, 6)
	for i, want := range []string{"*2 $1 1 $1 2", "*2 $-1 $-1", "*2 $1 1 _", "*1 $1 2", "*1 $1 1", "*2 $1 2 $1 1"} {
		if got := flattenReply([]byte(c.out[uint64(i)])); got != want {
			t.Errorf("reply %d is %q, want %q", i, got, want)
		}
	}
	r.drain(c.posted)
	if running := batcher.queues[planReads].running; len(running) != 0 {
		t.Errorf("%d batches are still running", len(running))
	}
}

func fields(line string) []string { return strings.Fields(line) }

// panicOnExpiry makes a shard panic whenever one of its keys expires.
type panicOnExpiry struct{}

func (panicOnExpiry) Expired(*keyspace.Key) { panic("stumbled") }

// The failure of one call in a batch does not affect the others.
func TestBatchIsolatesFailure(t *testing.T) {
	r := newFixture(t, 5)
	bad := "bad"
	shardIndex := r.node.Env.ShardOf([]byte(bad))
	r.onShard(shardIndex, func(e *engine.Engine) { e.KS.ActiveExpiryOff = true })
	r.submit(r.call([]string{"EXEC"}, []string{"SET", bad, "x", "PX", "10"}))
	r.onShard(shardIndex, func(e *engine.Engine) { e.KS.Events = panicOnExpiry{} })
	r.now += 20
	batch := r.sagas.NewBatcher()
	batch.queues[planWrites].maxCalls = maxBatchCalls
	got := r.runBatched(batch, r.call(fields("MSET a 1 b 2")), r.call([]string{"MSET", "c", "3", bad, "4"}),
		r.call(fields("DEL a nosuch")))
	if got[0] != "+OK" || got[1] != "-"+string(saga.ErrRolledBack) || got[2] != ":1" {
		t.Errorf("got replies %q", got)
	}
	if got := r.submit(r.call(fields("MGET a b c"))); got != "*3 $-1 $1 2 $-1" {
		t.Errorf("final values: %q", got)
	}
}

// A node that may not serve rejects the calls that it has collected.
func TestBatcherReject(t *testing.T) {
	r := newFixture(t, 5)
	batcher, c := r.sagas.NewBatcher(), newBatchLoop()
	batcher.Add(c, 1, r.call(fields("MGET a b")))
	batcher.Add(c, 2, r.call(fields("MSET a 1 b 2")))
	batcher.Reject(saga.ErrDown)
	if want := "-" + string(saga.ErrDown) + "\r\n"; c.out[1] != want || c.out[2] != want || batcher.Pending() {
		t.Errorf("got replies %v", c.out)
	}
}

// SORT is not batched, because it may take long and leave its event loop.
func TestSortIsNotBatched(t *testing.T) {
	r := newFixture(t, 5)
	if r.sagas.NewBatcher().Add(newBatchLoop(), 1, r.call(fields("SORT l"))) {
		t.Error("SORT was batched")
	}
}

// Batched calls that take long leave the event loop, and all of them get their replies.
func TestLongBatchedCallsEscalate(t *testing.T) {
	r := newFixture(t, 5)
	r.submit(r.call([]string{"MSET", "large", strings.Repeat("0123456789", 200_000)}))
	batch := r.sagas.NewBatcher()
	batch.queues[programReads].maxCalls = maxBatchCalls
	want := r.submit(r.call(fields("DUMP large")))
	for i, got := range r.runBatched(batch, r.call(fields("DUMP large")), r.call(fields("DUMP large"))) {
		if got != want {
			t.Errorf("reply %d has %d bytes, want %d", i, len(got), len(want))
		}
	}
}

// A batch of identical calls gives the same replies and the same final state as sequential calls.
func TestRepeatedMatchesSequential(t *testing.T) {
	slowtest.Skip(t)
	for _, line := range []string{
		"RPOPLPUSH l other", "LMOVE l other LEFT RIGHT", "LMOVE l nosuch RIGHT RIGHT", "RPOPLPUSH nosuch l",
		"RPOPLPUSH l a", "RPOPLPUSH a l",
		"RPOPLPUSH nosuch a", "LMOVE l other LEFT UP", "LMOVE long l LEFT LEFT", "SINTER s1 s2", "SUNION s1 l",
		"ZUNION 1 nosuch",
	} {
		a, b := newFixture(t, 5), newFixture(t, 5)
		for _, r := range []*fixture{a, b} {
			r.submit(r.call(fields("EXEC"), fields("SET a 1"), fields("RPUSH l 1 2 3"), fields("RPUSH other x"),
				fields("RPUSH long 1 2 3 4 5 6 7 8 9"), fields("SADD s1 1 2"), fields("SADD s2 2 3")))
		}
		batch := b.sagas.NewBatcher()
		batch.queues[repeatedCalls].maxCalls, batch.queues[programReads].maxCalls = maxBatchCalls, maxBatchCalls
		var wanted []string
		var calls []*saga.Call
		for range 5 {
			wanted = append(wanted, a.submit(a.call(fields(line))))
			calls = append(calls, b.call(fields(line)))
		}
		if got := b.runBatched(batch, calls...); !slices.Equal(got, wanted) {
			t.Errorf("%s: got replies %q\n want %q", line, got, wanted)
		}
		if da, db := a.dump(), b.dump(); da != db {
			t.Errorf("%s: the states differ:\n%s\n\n%s", line, da, db)
		}
	}
}

// panicOnceOnExpiry makes a shard panic the first time that one of its keys expires.
type panicOnceOnExpiry struct{ done bool }

func (s *panicOnceOnExpiry) Expired(*keyspace.Key) {
	if !s.done {
		s.done = true
		panic("stumbled")
	}
}

// Identical calls run in order even if their batch is split, because they may come from one client.
func TestRepeatedCallsKeepOrderAfterSplit(t *testing.T) {
	r := newFixture(t, 5)
	r.submit(r.call(fields("EXEC"), fields("RPUSH l 1 2 3 4 5 6 7 8 9"), fields("SET gone x PX 10")))
	shardIndex, once := r.node.Env.ShardOf([]byte("gone")), &panicOnceOnExpiry{}
	r.onShard(shardIndex, func(e *engine.Engine) { e.KS.ActiveExpiryOff, e.KS.Events = true, once })
	r.now += 20
	batch := r.sagas.NewBatcher()
	batch.queues[repeatedCalls].maxCalls = maxBatchCalls
	var calls []*saga.Call
	for range 8 {
		calls = append(calls, r.call(fields("LMOVE l gone LEFT RIGHT")))
	}
	batch.lastHash = hashArgs(calls[0]) // Make the first call join the batch too.
	if got := r.runBatched(batch, calls...); !slices.Equal(got,
		strings.Split("$1 1,$1 2,$1 3,$1 4,$1 5,$1 6,$1 7,$1 8", ",")) || !once.done {
		t.Errorf("got replies %q", got)
	}
}
