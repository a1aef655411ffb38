package coordinator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/batch"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/txn"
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
func (*batchLoop) SendMessage(topology.MemberNumber, *txn.Message) bool        { return false }
func (l *batchLoop) Post(f func())                                             { l.posted <- f }
func (*batchLoop) IsLoop(any) bool                                             { return false }
func (l *batchLoop) Done(ticket uint64, out []byte)                            { l.out[ticket] += string(out) }

// await runs the loop until n replies have arrived.
func (l *batchLoop) await(f *fixture, batcher *Batcher, n int) {
	t := f.t
	t.Helper()
	for deadline := time.After(waitTimeout); len(l.out) < n; {
		batcher.StartReady(f.now)
		if len(l.out) >= n {
			return
		}
		select {
		case fn := <-l.posted:
			fn()
		case <-deadline:
			t.Fatalf("got %d of %d replies: %v", len(l.out), n, l.out)
		}
	}
}

// newBatcher returns a Batcher whose first batches may already have the given number of calls.
func (f *fixture) newBatcher(calls int) *Batcher {
	return batch.New(f.node.Env, batchHost{f.sagas}, calls)
}

// runBatched runs the calls through a Batcher and returns their replies.
func (f *fixture) runBatched(batcher *Batcher, calls ...*saga.Call) (replies []string) {
	t := f.t.(*testing.T)
	l := newBatchLoop()
	for i, call := range calls {
		if !batcher.Add(l, uint64(i), call) {
			t.Fatalf("%q was not batched", call.Args)
		}
	}
	l.await(f, batcher, len(calls))
	f.drain(l.posted)
	for i := range calls {
		replies = append(replies, flattenReply([]byte(l.out[uint64(i)])))
	}
	return replies
}

// A call gives the same results in a batch as it does in an actor.
func TestBatchedMatchesActor(t *testing.T) {
	slowtest.Skip(t)
	a, b := newFixture(t, 5), newFixture(t, 5)
	batcher, batched := b.sagas.NewBatcher(), 0
	checkNodesAgree(t, a, b, a.submit, func(c *saga.Call) string {
		l := newBatchLoop()
		if !b.node.Env.LoopSafe(c) || !batcher.Add(l, 0, c) {
			return b.submit(c)
		}
		batched++
		l.await(b, batcher, 1)
		b.drain(l.posted)
		return flattenReply([]byte(l.out[0]))
	})
	if batched < 10 {
		t.Errorf("only %d calls were batched", batched)
	}
}

// planBatches holds lists of calls. Each list forms one batch.
var planBatches = [][]string{
	{"MSET a 1 b 2 c 3", "DEL a nosuch", "MSET a 1 odd", "EXEC", "UNLINK b", "MSET a 5 l 6", "DEL nosuch"},
	{"MGET a b c l", "EXISTS a b c a", "TOUCH a nosuch", "EXEC", "MGET nosuch", "MGET a a"},
}

// Batched calls get the same replies as sequential calls.
func TestBatchMatchesSequential(t *testing.T) {
	a, b := newFixture(t, 5), newFixture(t, 5)
	batcher := b.newBatcher(batch.MaxCalls)
	for _, lines := range planBatches {
		var want []string
		var calls []*saga.Call
		for _, line := range lines {
			newCall := func(f *fixture) *saga.Call {
				argv := strings.Fields(line)
				if argv[0] != "EXEC" {
					return f.call(argv)
				}
				if lines[0] == planBatches[0][0] {
					return f.call(argv, []string{"SET", "e", "7"}, []string{"GET", "c"}, []string{"LPUSH", "e", "x"})
				}
				return f.call(argv, []string{"GET", "e"}, []string{"LLEN", "e"})
			}
			want = append(want, a.submit(newCall(a)))
			calls = append(calls, newCall(b))
		}
		if got := b.runBatched(batcher, calls...); !slices.Equal(got, want) {
			t.Errorf("got replies %q\n want %q", got, want)
		}
		if da, db := a.dump(), b.dump(); da != db {
			t.Errorf("the states differ:\n%s\n\n%s", da, db)
		}
	}
}

// Successive batches of scripts share memory, but none of their keys or writes.
func TestReusedScriptBatchesMatchSequential(t *testing.T) {
	const script = "redis.call('APPEND', KEYS[1], ARGV[1]) return redis.call('APPEND', KEYS[2], KEYS[1])"
	a, b := newFixture(t, 5), newFixture(t, 5)
	batcher := b.newBatcher(batch.MaxCalls)
	for round, size := range []int{40, 3, 20, 1, 40} {
		var want []string
		var calls []*saga.Call
		for i := range size {
			argv := []string{"EVAL", script, "2", fmt.Sprint("a", 7*round+i), fmt.Sprint("b", i%9), fmt.Sprint(round)}
			want, calls = append(want, a.submit(a.call(argv))), append(calls, b.call(argv))
		}
		if got := b.runBatched(batcher, calls...); !slices.Equal(got, want) || a.dump() != b.dump() {
			t.Fatalf("round %d: got replies %q\n want %q\n or the states differ", round, got, want)
		}
	}
}

// Scripts whose keys depend on each other's writes share a few rehearsals, and each of their commands counts once.
func TestRehearsedBatchMatchesSequential(t *testing.T) {
	scripts := []string{
		"return redis.call('LLEN', KEYS[1])",
		"local id = redis.call('INCR', 'ids') redis.call('HSET', id, 'next', -id) redis.call('LPUSH', KEYS[1], id)",
		"local id = redis.call('RPOP', KEYS[1]) return redis.call('INCRBY', redis.call('HGET', id, 'next'), id)",
		"return redis.call('GET', 'ids') + redis.call('TTL', KEYS[1])",
	}
	a, b := newFixture(t, 5), newFixture(t, 5)
	batcher, random := b.newBatcher(batch.MaxCalls), rand.New(rand.NewPCG(1, 2))
	var surplus atomic.Int64
	a.node.Env.OnScriptCalls = func(calls []saga.ScriptCall) { surplus.Add(-int64(len(calls))) }
	b.node.Env.OnScriptCalls = func(calls []saga.ScriptCall) { surplus.Add(int64(len(calls))) }
	const batches = 20
	for range batches {
		var want []string
		var calls []*saga.Call
		for range 30 {
			argv := []string{"EVAL", scripts[random.IntN(len(scripts))], "1", "queue"}
			want, calls = append(want, a.submit(a.call(argv))), append(calls, b.call(argv))
		}
		if got := b.runBatched(batcher, calls...); !slices.Equal(got, want) || a.dump() != b.dump() {
			t.Fatalf("got replies %q\n want %q\n or the states differ", got, want)
		}
	}
	if n := b.node.Env.Rehearsals.Load(); n == 0 || n > 4*batches || surplus.Load() != 0 {
		t.Errorf("%d rehearsals have counted %d commands too many", n, surplus.Load())
	}
}

// The calls of a batch share the rounds that apply compaction rules, unless one of them uses an earlier one's
// destination.
func TestBatchWithFollowUpsMatchesSequential(t *testing.T) {
	a, b := newFixture(t, 5), newFixture(t, 5)
	batcher := b.newBatcher(batch.MaxCalls)
	run := func(lines ...string) []string {
		var calls []*saga.Call
		for _, line := range lines {
			calls = append(calls, b.call(fields(line)))
		}
		return b.runBatched(batcher, calls...)
	}
	for _, line := range []string{"TS.ADD s 0 1", "TS.ADD d 0 1", "TS.CREATERULE s d AGGREGATION sum 10"} {
		a.submit(a.call(fields(line)))
		b.submit(b.call(fields(line)))
	}
	lines := []string{
		"TS.ADD d 20 7", "TS.MADD s 11 1 x 1 1 s 21 2", "MSET x 1 y 2", "TS.MADD s 1 1 s",
		"TS.ADD s 31 4", "TS.DEL s 11 11",
	}
	for i, got := range run(lines...) {
		if want := a.submit(a.call(fields(lines[i]))); got != want {
			t.Errorf("%s: got %q, want %q", lines[i], got, want)
		}
	}
	query := fields("TS.RANGE d - + LATEST")
	if got, want := b.submit(b.call(query)), a.submit(a.call(query)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	// The second call must see both effects of the first one, or neither.
	got := run("TS.ADD s 41 1", "TS.MADD d 30 1 s 41 1")
	if duplicates := strings.Count(got[1], "-ERR"); duplicates == 1 {
		t.Errorf("got %q", got)
	}
}

// A call starts a new batch if its database or RESP version differs, or if the current batch is full. Oversized calls
// are not batched at all.
func TestIncompatibleCallsUseSeparateBatches(t *testing.T) {
	f := newFixture(t, 5)
	batcher, l := f.newBatcher(2), newBatchLoop()
	f.submit(f.call(fields("MSET a 1 b 2")))
	other, resp3, large := f.call(fields("MGET a b")), f.call(fields("MGET a x")), f.call(fields("MGET a b"))
	other.DB = 1
	resp3.Out.Proto = 3
	large.Args[1] = make([]byte, batch.MaxCallBytes+1)
	if batcher.Add(l, 9, large) || batcher.Add(l, 9, f.call(fields("SORT a"))) {
		t.Error("calls that must run alone were batched")
	}
	for i, call := range []*saga.Call{f.call(fields("MGET a b")), other, resp3, f.call(fields("MGET b")),
		f.call(fields("MGET a")), f.call(fields("MGET b a"))} {
		batcher.Add(l, uint64(i), call)
	}
	l.await(f, batcher, 6)
	for i, want := range []string{"*2 $1 1 $1 2", "*2 $-1 $-1", "*2 $1 1 _", "*1 $1 2", "*1 $1 1", "*2 $1 2 $1 1"} {
		if got := flattenReply([]byte(l.out[uint64(i)])); got != want {
			t.Errorf("reply %d is %q, want %q", i, got, want)
		}
	}
	f.drain(l.posted)
	if live := f.sagas.Live(); live != 0 {
		t.Errorf("%d batches are still running", live)
	}
}

func fields(line string) []string { return strings.Fields(line) }

// panicOnExpiry makes a shard panic whenever one of its keys expires.
type panicOnExpiry struct{ keyspace.Events }

func (panicOnExpiry) Expired(*keyspace.Key) { panic("injected panic") }

// The failure of one call in a batch does not affect the others.
func TestBatchIsolatesFailure(t *testing.T) {
	f := newFixture(t, 5)
	bad := "bad"
	shardIndex := f.node.Env.Topology.Load().Shard(slot.Of([]byte(bad)))
	f.onShard(shardIndex, func(e *engine.Engine) { e.KS.ActiveExpiryOff = true })
	f.submit(f.call([]string{"EXEC"}, []string{"SET", bad, "x", "PX", "10"}))
	f.onShard(shardIndex, func(e *engine.Engine) { e.KS.Events = panicOnExpiry{} })
	f.now += 20
	batcher := f.newBatcher(batch.MaxCalls)
	got := f.runBatched(batcher, f.call(fields("MSET a 1 b 2")), f.call([]string{"MSET", "c", "3", bad, "4"}),
		f.call(fields("DEL a nosuch")))
	if got[0] != "+OK" || got[1] != "-"+string(saga.ErrRolledBack) || got[2] != ":1" {
		t.Errorf("got replies %q", got)
	}
	if got := f.submit(f.call(fields("MGET a b c"))); got != "*3 $-1 $1 2 $-1" {
		t.Errorf("final values: %q", got)
	}
}

// A node that is no longer allowed to serve rejects the calls that it has collected.
func TestBatcherReject(t *testing.T) {
	f := newFixture(t, 5)
	batcher, l := f.sagas.NewBatcher(), newBatchLoop()
	batcher.Add(l, 1, f.call(fields("MGET a b")))
	batcher.Add(l, 2, f.call(fields("MSET a 1 b 2")))
	batcher.Reject(saga.ErrDown)
	if want := "-" + string(saga.ErrDown) + "\r\n"; l.out[1] != want || l.out[2] != want || batcher.Pending() {
		t.Errorf("got replies %v", l.out)
	}
}

// SORT is not batched, because it may be slow and have to leave its event loop.
func TestSortIsNotBatched(t *testing.T) {
	f := newFixture(t, 5)
	if f.sagas.NewBatcher().Add(newBatchLoop(), 1, f.call(fields("SORT l"))) {
		t.Error("SORT was batched")
	}
}

// Slow batched calls leave the event loop, and all of them still get their replies.
func TestLongBatchedCallsEscalate(t *testing.T) {
	f := newFixture(t, 5)
	f.submit(f.call([]string{"MSET", "large", strings.Repeat("0123456789", 200_000)}))
	batcher := f.newBatcher(batch.MaxCalls)
	want := f.submit(f.call(fields("DUMP large")))
	for i, got := range f.runBatched(batcher, f.call(fields("DUMP large")), f.call(fields("DUMP large"))) {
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
		for _, f := range []*fixture{a, b} {
			f.submit(f.call(fields("EXEC"), fields("SET a 1"), fields("RPUSH l 1 2 3"), fields("RPUSH other x"),
				fields("RPUSH long 1 2 3 4 5 6 7 8 9"), fields("SADD s1 1 2"), fields("SADD s2 2 3")))
		}
		batcher := b.newBatcher(batch.MaxCalls)
		var want []string
		var calls []*saga.Call
		for range 5 {
			want = append(want, a.submit(a.call(fields(line))))
			calls = append(calls, b.call(fields(line)))
		}
		if got := b.runBatched(batcher, calls...); !slices.Equal(got, want) {
			t.Errorf("%s: got replies %q\n want %q", line, got, want)
		}
		if da, db := a.dump(), b.dump(); da != db {
			t.Errorf("%s: the states differ:\n%s\n\n%s", line, da, db)
		}
	}
}

// panicOnceOnExpiry makes a shard panic the first time that one of its keys expires.
type panicOnceOnExpiry struct {
	keyspace.Events
	done bool
}

func (s *panicOnceOnExpiry) Expired(*keyspace.Key) {
	if !s.done {
		s.done = true
		panic("injected panic")
	}
}

// Identical calls run in order even if their batch is split, because they may come from one client.
func TestRepeatedCallsKeepOrderAfterSplit(t *testing.T) {
	f := newFixture(t, 5)
	f.submit(f.call(fields("EXEC"), fields("RPUSH l 1 2 3 4 5 6 7 8 9"), fields("SET gone x PX 10")))
	shardIndex, once := f.node.Env.Topology.Load().Shard(slot.Of([]byte("gone"))), &panicOnceOnExpiry{}
	f.onShard(shardIndex, func(e *engine.Engine) { e.KS.ActiveExpiryOff, e.KS.Events = true, once })
	f.now += 20
	batcher := f.newBatcher(batch.MaxCalls)
	var calls []*saga.Call
	for range 8 {
		calls = append(calls, f.call(fields("LMOVE l gone LEFT RIGHT")))
	}
	// A call joins a batch of identical calls only if it repeats the previous one.
	batcher.Add(newBatchLoop(), 0, calls[0])
	batcher.Reject(saga.ErrDown)
	if got := f.runBatched(batcher, calls...); !slices.Equal(got,
		strings.Split("$1 1,$1 2,$1 3,$1 4,$1 5,$1 6,$1 7,$1 8", ",")) || !once.done {
		t.Errorf("got replies %q", got)
	}
}
