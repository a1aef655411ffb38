package coordinator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// company is a loop whose clients' calls are grouped.
type batchLoop struct {
	posted chan func()
	out    map[uint64]string
}

func newBatchLoop() *batchLoop {
	return &batchLoop{make(chan func(), 1024), map[uint64]string{}}
}

func (*batchLoop) SendRequest(topology.MemberNumber, *engine.SagaRequest) bool { return false }
func (c *batchLoop) Post(f func())                                             { c.posted <- f }
func (*batchLoop) IsLoop(any) bool                                             { return false }
func (c *batchLoop) Done(ticket uint64, out []byte)                            { c.out[ticket] += string(out) }

// await lets the loop run until so many replies are there.
func (c *batchLoop) await(r *rig, g *Batcher, n int) {
	t := r.t
	t.Helper()
	for deadline := time.After(waitTimeout); len(c.out) < n; {
		if g.StartReady(r.now); len(c.out) >= n {
			return
		}
		select {
		case f := <-c.posted:
			f()
		case <-deadline:
			t.Fatalf("%d of %d replies came: %v", len(c.out), n, c.out)
		}
	}
}

// group carries calls out together, and returns their replies.
func (r *rig) runBatched(g *Batcher, calls ...*saga.Call) (replies []string) {
	t := r.t.(*testing.T)
	c := newBatchLoop()
	for i, call := range calls {
		if !g.Add(c, uint64(i), call) {
			t.Fatalf("%q was not grouped", call.Args)
		}
	}
	c.await(r, g, len(calls))
	r.drain(c.posted)
	for i := range calls {
		replies = append(replies, flat([]byte(c.out[uint64(i)])))
	}
	return replies
}

// TestGrouped: a call that is grouped leaves what one leaves that an actor runs.
func TestBatchedMatchesActor(t *testing.T) {
	a, b := newRig(t, 5), newRig(t, 5)
	g, batched := b.sagas.NewBatcher(), 0
	agree(t, a, b, a.submit, func(c *saga.Call) string {
		if g.kindOf(c) == unbatched || !b.node.Env.LoopSafe(c) {
			return b.submit(c)
		}
		batched++
		text := b.runBatched(g, c)[0]
		return text
	})
	if batched < 10 {
		t.Errorf("only %d calls were grouped", batched)
	}
}

// together are calls that one group carries out.
var planBatches = [][]string{
	{"MSET a 1 b 2 c 3", "DEL a nosuch", "MSET a 1 odd", "EXEC", "UNLINK b", "MSET a 5 l 6", "DEL nosuch"},
	{"MGET a b c l", "EXISTS a b c a", "TOUCH a nosuch", "EXEC", "MGET nosuch", "MGET a a"},
}

// TestGroup: calls in company have the replies that they have one after the other.
func TestBatchMatchesSequential(t *testing.T) {
	a, b := newRig(t, 5), newRig(t, 5)
	g := b.sagas.NewBatcher()
	g.queues[planReads].maxCalls, g.queues[planWrites].maxCalls = maxBatchCalls, maxBatchCalls
	for _, lines := range planBatches {
		var wanted []string
		var calls []*saga.Call
		for _, line := range lines {
			make := func(r *rig) *saga.Call {
				argv := strings.Fields(line)
				if argv[0] != "EXEC" {
					return r.call(argv)
				}
				if lines[0] == planBatches[0][0] {
					return r.call(argv, []string{"SET", "e", "7"}, []string{"GET", "c"}, []string{"LPUSH", "e", "x"})
				}
				return r.call(argv, []string{"GET", "e"}, []string{"LLEN", "e"})
			}
			wanted = append(wanted, a.submit(make(a)))
			calls = append(calls, make(b))
		}
		if got := b.runBatched(g, calls...); !slices.Equal(got, wanted) {
			t.Errorf("replies %q\n    want %q", got, wanted)
		}
		if da, db := a.dump(), b.dump(); da != db {
			t.Errorf("the states differ:\n%s\n\n%s", da, db)
		}
	}
}

// TestGroupsOfOneKind: calls of another database, or another version of the protocol,
// and those that are too many or too large are another group's, or none's.
func TestIncompatibleCallsUseSeparateBatches(t *testing.T) {
	r := newRig(t, 5)
	g, c := r.sagas.NewBatcher(), newBatchLoop()
	r.submit(r.call(fields("MSET a 1 b 2")))
	other, resp3, large := r.call(fields("MGET a b")), r.call(fields("MGET a x")), r.call(fields("MGET a b"))
	other.DB = 1
	resp3.Out.Proto = 3
	large.Args[1] = make([]byte, maxBatchedCallBytes+1)
	if g.Add(c, 9, large) || g.Add(c, 9, r.call(fields("SORT a"))) {
		t.Error("calls were grouped that must be by themselves")
	}
	g.queues[planReads].maxCalls = 2
	for i, call := range []*saga.Call{r.call(fields("MGET a b")), other, resp3, r.call(fields("MGET b")), r.call(fields("MGET a")), r.call(fields("MGET b a"))} {
		g.Add(c, uint64(i), call)
	}
	c.await(r, g, 6)
	for i, want := range []string{"*2 $1 1 $1 2", "*2 $-1 $-1", "*2 $1 1 _", "*1 $1 2", "*1 $1 1", "*2 $1 2 $1 1"} {
		if got := flat([]byte(c.out[uint64(i)])); got != want {
			t.Errorf("reply %d is %q, want %q", i, got, want)
		}
	}
	r.drain(c.posted)
	if running := g.queues[planReads].running; len(running) != 0 {
		t.Errorf("%d groups run", len(running))
	}
}

func fields(line string) []string { return strings.Fields(line) }

// tripwire makes a shard panic when a key of it expires.
type panicOnExpiry struct{}

func (panicOnExpiry) Expired(*keyspace.Key) { panic("stumbled") }

// TestGroupFallsApart: what one call ends in is not the others' matter.
func TestBatchIsolatesFailure(t *testing.T) {
	r := newRig(t, 5)
	bad := "bad"
	at := r.node.Env.ShardOf([]byte(bad))
	r.on(at, func(e *engine.Engine) { e.KS.ActiveExpiryOff = true })
	r.submit(r.call([]string{"EXEC"}, []string{"SET", bad, "x", "PX", "10"}))
	r.on(at, func(e *engine.Engine) { e.KS.Events = panicOnExpiry{} })
	r.now += 20
	g := r.sagas.NewBatcher()
	g.queues[planWrites].maxCalls = maxBatchCalls
	got := r.runBatched(g, r.call(fields("MSET a 1 b 2")), r.call([]string{"MSET", "c", "3", bad, "4"}), r.call(fields("DEL a nosuch")))
	if got[0] != "+OK" || got[1] != "-"+string(saga.ErrRolledBack) || got[2] != ":1" {
		t.Errorf("replies %q", got)
	}
	if got := r.submit(r.call(fields("MGET a b c"))); got != "*3 $-1 $1 2 $-1" {
		t.Errorf("then %q", got)
	}
}

// TestGroupIsRefused: what was grouped is not begun by a node that may not serve.
func TestBatcherReject(t *testing.T) {
	r := newRig(t, 5)
	g, c := r.sagas.NewBatcher(), newBatchLoop()
	g.Add(c, 1, r.call(fields("MGET a b")))
	g.Add(c, 2, r.call(fields("MSET a 1 b 2")))
	g.Reject(saga.ErrDown)
	if want := "-" + string(saga.ErrDown) + "\r\n"; c.out[1] != want || c.out[2] != want || g.Pending() {
		t.Errorf("replies %v", c.out)
	}
}

// TestNotRepeated: a SORT may take long, and then leaves its event loop by itself.
func TestSortIsNotBatched(t *testing.T) {
	r := newRig(t, 5)
	if r.sagas.NewBatcher().Add(newBatchLoop(), 1, r.call(fields("SORT l"))) {
		t.Error("it was grouped")
	}
}

// TestGroupTakesLong: calls of a group that take long leave the event loop, and all of them are answered.
func TestLongBatchedCallsEscalate(t *testing.T) {
	r := newRig(t, 5)
	r.submit(r.call([]string{"MSET", "large", strings.Repeat("0123456789", 200_000)}))
	g := r.sagas.NewBatcher()
	g.queues[programReads].maxCalls = maxBatchCalls
	one := r.submit(r.call(fields("DUMP large")))
	for i, got := range r.runBatched(g, r.call(fields("DUMP large")), r.call(fields("DUMP large"))) {
		if got != one {
			t.Errorf("reply %d has %d bytes, not %d", i, len(got), len(one))
		}
	}
}

// TestRepeated: calls with the same words that one saga carries out have the replies, and leave what they leave, one
// after the other.
func TestRepeatedMatchesSequential(t *testing.T) {
	for _, line := range []string{
		"RPOPLPUSH l other", "LMOVE l other LEFT RIGHT", "LMOVE l nosuch RIGHT RIGHT", "RPOPLPUSH nosuch l", "RPOPLPUSH l a", "RPOPLPUSH a l",
		"RPOPLPUSH nosuch a", "LMOVE l other LEFT UP", "LMOVE long l LEFT LEFT", "SINTER s1 s2", "SUNION s1 l", "ZUNION 1 nosuch",
	} {
		a, b := newRig(t, 5), newRig(t, 5)
		for _, r := range []*rig{a, b} {
			r.submit(r.call(fields("EXEC"), fields("SET a 1"), fields("RPUSH l 1 2 3"), fields("RPUSH other x"),
				fields("RPUSH long 1 2 3 4 5 6 7 8 9"), fields("SADD s1 1 2"), fields("SADD s2 2 3")))
		}
		g := b.sagas.NewBatcher()
		g.queues[repeatedCalls].maxCalls, g.queues[programReads].maxCalls = maxBatchCalls, maxBatchCalls
		var wanted []string
		var calls []*saga.Call
		for range 5 {
			wanted = append(wanted, a.submit(a.call(fields(line))))
			calls = append(calls, b.call(fields(line)))
		}
		if got := b.runBatched(g, calls...); !slices.Equal(got, wanted) {
			t.Errorf("%s: replies %q\n    want %q", line, got, wanted)
		}
		if da, db := a.dump(), b.dump(); da != db {
			t.Errorf("%s: the states differ:\n%s\n\n%s", line, da, db)
		}
	}
}

// stumble makes a shard panic once when a key of it expires.
type panicOnceOnExpiry struct{ done bool }

func (s *panicOnceOnExpiry) Expired(*keyspace.Key) {
	if !s.done {
		s.done = true
		panic("stumbled")
	}
}

// TestRepeatedInTurn: calls with the same words run in their order also if their group falls apart, as they may be one
// client's.
func TestRepeatedCallsKeepOrderAfterSplit(t *testing.T) {
	r := newRig(t, 5)
	r.submit(r.call(fields("EXEC"), fields("RPUSH l 1 2 3 4 5 6 7 8 9"), fields("SET gone x PX 10")))
	at, once := r.node.Env.ShardOf([]byte("gone")), &panicOnceOnExpiry{}
	r.on(at, func(e *engine.Engine) { e.KS.ActiveExpiryOff, e.KS.Events = true, once })
	r.now += 20
	g := r.sagas.NewBatcher()
	g.queues[repeatedCalls].maxCalls = maxBatchCalls
	var calls []*saga.Call
	for range 8 {
		calls = append(calls, r.call(fields("LMOVE l gone LEFT RIGHT")))
	}
	g.lastHash = hashArgs(calls[0]) // so that the first one is in the group, too
	if got := r.runBatched(g, calls...); !slices.Equal(got, strings.Split("$1 1,$1 2,$1 3,$1 4,$1 5,$1 6,$1 7,$1 8", ",")) || !once.done {
		t.Errorf("replies %q", got)
	}
}
