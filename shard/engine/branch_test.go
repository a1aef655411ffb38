package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/types/list"
	"github.com/troupedb/troupe/shard/types/set"
	"github.com/troupedb/troupe/shard/types/str"
	"github.com/troupedb/troupe/shard/types/zset"
)

// testShard is a shard that records the results of its tasks and its responses to coordinators.
type testShard struct {
	*enginetest.Harness
	t        testing.TB
	got      []string
	attempts map[engine.SagaID]uint64 // the last attempt of each saga that had a task
}

func newTestShard(t testing.TB) *testShard {
	t.Helper()
	p := &testShard{
		Harness: enginetest.New(t, slices.Concat(str.Commands, list.Commands, set.Commands, zset.Commands,
			[]engine.Command{{Spec: &boomSpec, Run: boom}})),
		t: t, attempts: map[engine.SagaID]uint64{},
	}
	p.Engine.SetCoordinators(2, p)
	return p
}

// Respond implements engine.Coordinators.
func (p *testShard) Respond(a *engine.SagaResponse) {
	if a.Shard != 2 {
		p.t.Errorf("response from unexpected shard %d", a.Shard)
	}
	name := map[engine.ResponseKind]string{engine.ResponseWound: "wound", engine.ResponseWaiting: "waits",
		engine.ResponseKeyOffered: "handed"}[a.Kind]
	p.got = append(p.got, fmt.Sprint(a.Saga, " ", name))
}

func (p *testShard) done(t *engine.Task) {
	text := map[engine.TaskResult]string{engine.Failed: "failed", engine.Ran: "ran", engine.WrongNode: "elsewhere",
		engine.InDoubt: "doubtful"}[t.Result]
	if t.Result == engine.Ran {
		text += " " + strings.TrimSpace(strings.ReplaceAll(string(t.Out), "\r\n", " "))
	}
	p.got = append(p.got, strings.TrimSpace(fmt.Sprint(t.Saga, " ", text)))
}

// run returns a task with one step per command line.
func (p *testShard) run(saga engine.SagaID, attempt uint64, lines ...string) *engine.Task {
	t := &engine.Task{
		Saga: saga, Attempt: attempt, Now: p.Now, Proto: reply.RESP2, First: p.attempts[saga] != attempt, Done: p.done,
	}
	p.attempts[saga] = attempt
	for _, line := range lines {
		args := splitArgs(line)
		info, refusal := p.Table.Resolve(args)
		if refusal != "" {
			p.t.Fatal(refusal)
		}
		t.Steps = append(t.Steps, engine.SagaStep{Cmd: info, Key: 1, Args: args})
	}
	return t
}

func splitArgs(line string) (args [][]byte) {
	for _, w := range strings.Fields(line) {
		args = append(args, []byte(w))
	}
	return args
}

// do runs a task and expects exactly the given results and responses.
func (p *testShard) do(t *engine.Task, want ...string) {
	p.t.Helper()
	p.got = nil
	if p.Engine.HandleTask(t); t.Kind == engine.TaskRun && t.Result != engine.Waiting {
		p.done(t)
	}
	p.expect(want...)
}

func (p *testShard) commit(saga engine.SagaID, want ...string) {
	p.t.Helper()
	p.do(&engine.Task{Kind: engine.TaskCommit, Saga: saga, Attempt: p.attempts[saga], Now: p.Now}, want...)
}

func (p *testShard) abort(saga engine.SagaID, want ...string) {
	p.t.Helper()
	p.do(&engine.Task{Kind: engine.TaskAbort, Saga: saga, Attempt: p.attempts[saga], Now: p.Now}, want...)
}

func (p *testShard) expect(want ...string) {
	p.t.Helper()
	if !slices.Equal(p.got, want) {
		p.t.Errorf("got %q, want %q", p.got, want)
	}
	p.got = nil
}

func (p *testShard) expectIdle() {
	p.t.Helper()
	if p.Engine.SagaCount() != 0 || p.Engine.AnyLocked() {
		p.t.Errorf("shard is not idle: %d sagas, locked = %v", p.Engine.SagaCount(), p.Engine.AnyLocked())
	}
}

// post submits a command that may have to wait, and returns a pointer to its eventual reply.
func (p *testShard) post(line string) *string {
	args, out, text := splitArgs(line), &reply.Writer{}, new(string)
	info, _ := p.Table.Resolve(args)
	r := &engine.Request{Cmd: info, Slot: slot.Of(args[1]), Key: 1, Args: args, Out: out, Now: p.Now}
	r.Done = func() { *text += strings.TrimSpace(strings.ReplaceAll(string(out.Buf), "\r\n", " ")) }
	p.Engine.HandleMessage(r)
	return text
}

func TestCommitAndAbort(t *testing.T) {
	p := newTestShard(t)
	p.Do("SET a 1")
	p.ExpectEvents("set a")
	p.do(p.run(7, 1, "INCR a", "GET a"), "7 ran :2 $1 2")
	waits, passes := p.post("GET a"), p.post("GET b")
	if *waits != "" || *passes != "$-1" {
		t.Errorf("GET returned %q for the locked key and %q for another key", *waits, *passes)
	}
	p.ExpectEvents() // events are held back until the commit
	p.abort(7)
	if *waits != "$1 1" {
		t.Errorf("GET returned %q after the abort", *waits)
	}
	p.ExpectEvents()
	p.do(p.run(7, 2, "INCR a"), "7 ran :2")
	p.do(p.run(7, 2, "INCR a"), "7 ran :3")
	p.commit(7)
	p.ExpectEvents("incrby a", "incrby a")
	p.Expect("GET a", "$1 3")
	p.commit(7)
	p.expectIdle()
}

// TestAttempts verifies that tasks of a finished or unknown attempt change nothing.
func TestAttempts(t *testing.T) {
	p := newTestShard(t)
	p.do(p.run(7, 1, "INCR a"), "7 ran :1")
	old := p.run(7, 1, "INCR a")
	p.do(p.run(7, 2, "INCR a"), "7 ran :1") // rolls back the previous attempt
	p.do(old, "7 elsewhere")
	p.do(&engine.Task{Kind: engine.TaskAbort, Saga: 7, Attempt: 1, Now: p.Now})
	p.commit(7)
	p.Expect("GET a", "$1 1")
	p.do(p.run(7, 2), "7 elsewhere") // the branch no longer exists
	p.expectIdle()
}

func TestOlderWins(t *testing.T) {
	p := newTestShard(t)
	p.do(p.run(5, 1, "INCR a"), "5 ran :1")
	p.do(p.run(7, 1, "INCR a"), "7 waits") // younger than the holder
	p.do(p.run(3, 1, "INCR a"), "5 wound", "3 waits")
	p.abort(5, "3 ran :1")
	p.do(p.run(5, 2, "INCR a"), "5 waits")
	p.commit(3, "5 ran :2")
	p.commit(5, "7 ran :3")
	p.commit(7)
	p.expectIdle()
}

func TestWholeShard(t *testing.T) {
	p := newTestShard(t)
	p.do(p.run(5, 1, "SET a 1"), "5 ran +OK")
	all := p.run(7, 1)
	all.Locks = []engine.Lock{{Key: locks.Key{All: true}}}
	p.do(all, "7 waits")
	behind := p.post("GET b")
	p.commit(5, "7 ran")
	if *behind != "" {
		t.Errorf("a command bypassed the lock on all keys: %q", *behind)
	}
	p.commit(7)
	if *behind != "$-1" {
		t.Errorf("GET returned %q after the commit", *behind)
	}
	p.expectIdle()
}

// TestDiscardReplies verifies that a task with DiscardReplies keeps no replies.
func TestDiscardReplies(t *testing.T) {
	p := newTestShard(t)
	task := p.run(5, 1, "SET a 1", "GET a")
	task.DiscardReplies = true
	p.do(task, "5 ran")
	if len(task.Ends) != 0 || !task.Wrote {
		t.Errorf("%d replies, Wrote = %v", len(task.Ends), task.Wrote)
	}
	p.commit(5)
	p.Expect("GET a", "$1 1")
	p.expectIdle()
}

// TestServedAtCommit verifies that blocked clients are served when a saga commits, ahead of those waiting for its
// locks, and not when it aborts.
func TestServedAtCommit(t *testing.T) {
	p := newTestShard(t)
	var served string
	w := &engine.Waiter{
		Claim: func() bool { return true }, Done: func(out []byte) { served = string(out) },
		Serve: p.Table.Lookup([]byte("lpop")), Kind: 1,
		Args: func(key []byte) [][]byte { return [][]byte{nil, key} },
	}
	wait := func(attempt uint64) *engine.Task {
		task := p.run(3, attempt, "LLEN l")
		task.Steps[0].Wait = w
		return task
	}
	p.do(wait(1), "3 ran")
	p.abort(3)
	if p.Engine.Waiting() != 0 {
		t.Error("the waiter of an aborted saga is still queued")
	}
	p.do(wait(2), "3 ran")
	p.commit(3)
	p.do(p.run(5, 1, "RPUSH l x y"), "5 ran :2")
	p.post("GET other") // other commands in the meantime must not serve the waiter
	p.abort(5)
	p.do(p.run(6, 1, "RPUSH l x y"), "6 ran :2")
	popped := p.post("LPOP l")
	if served != "" {
		t.Errorf("served before the commit: %q", served)
	}
	p.commit(6)
	if served != "$1\r\nx\r\n" || *popped != "$1 y" {
		t.Errorf("served %q, and then popped %q", served, *popped)
	}
	p.expectIdle()
}

// TestHandedOver verifies that a key is handed to a blocked client's saga before anything else can see it.
func TestHandedOver(t *testing.T) {
	p := newTestShard(t)
	var handed string
	w := &engine.Waiter{Claim: func() bool { return true }, Kind: 1, Saga: 9}
	w.Handoff = func(_ int, key []byte, position uint64) {
		handed = string(key) + string(num.AppendInt([]byte(" "), int64(position)))
	}
	wait := p.run(3, 1, "LLEN l")
	wait.Steps[0].Wait = w
	p.do(wait, "3 ran")
	p.commit(3)
	p.Do("RPUSH l x")
	popped := p.post("LPOP l")
	if handed != "l 1" || *popped != "" {
		t.Errorf("handed over %q, popped %q", handed, *popped)
	}
	p.do(p.run(4, 1, "LLEN l"), "9 wound", "4 waits") // older than the holder
	p.abort(9, "4 ran :1")
	p.do(p.run(9, 2, "LPOP l"), "9 waits")
	p.commit(4, "9 ran $1 x")
	p.commit(9)
	if *popped != "$-1" {
		t.Errorf("popped %q after the saga took the last element", *popped)
	}
	p.expectIdle()
}

// TestNotificationsAreResent verifies that the wait and wound notifications for a blocked saga are repeated
// periodically. The interval follows the node's clock, even if a task has advanced the shard's time.
func TestNotificationsAreResent(t *testing.T) {
	p := newTestShard(t)
	p.Engine.Tick(p.Now)
	p.do(p.run(7, 1, "SET b 1"), "7 ran +OK")
	waits := p.run(6, 1, "SET b 1")
	waits.Now += 60_000
	p.do(waits, "7 wound", "6 waits")
	p.Engine.Tick(p.Now + 500)
	p.expect()
	p.Engine.Tick(p.Now + 1500)
	p.expect("7 wound", "6 waits")
	p.Engine.Tick(p.Now + 1600)
	p.expect()
	p.Engine.Tick(p.Now - 60_000) // the clock is set back
	p.expect("7 wound", "6 waits")
}

var boomSpec = command.Spec{
	Name: "boom", Arity: 2, Flags: command.Write, Keys: command.Key1(command.RW), Route: command.RouteSingle,
}

// boom simulates a bug in a command handler.
func boom(*engine.Ctx) { panic("boom") }

// expectPanic runs f, which must panic in boom.
func (p *testShard) expectPanic(f func()) {
	p.t.Helper()
	defer func() {
		if r := recover(); r != "boom" {
			p.t.Errorf("recovered %v, want the panic from boom", r)
		}
	}()
	f()
}

// TestFailingStep verifies that a step that panics fails only its own saga.
func TestFailingStep(t *testing.T) {
	p := newTestShard(t)
	p.do(p.run(3, 1, "SET b 1"), "3 ran +OK")
	fails := p.run(5, 1, "SET a 1", "BOOM a")
	p.expectPanic(func() { p.Engine.HandleTask(fails) })
	if fails.Result != engine.Failed {
		t.Errorf("task result = %d, want Failed", fails.Result)
	}
	waits := p.post("GET a")
	p.abort(5)
	if *waits != "$-1" {
		t.Errorf("GET returned %q after the abort", *waits)
	}
	p.commit(3)
	p.expectIdle()
}

// TestFailingWaiter verifies that a command that panics after waiting for a lock gets an error reply, and that the
// other waiters for that lock still run.
func TestFailingWaiter(t *testing.T) {
	const internal = "-" + string(reply.ErrInternal)
	p := newTestShard(t)
	p.do(p.run(3, 1, "SET a 1"), "3 ran +OK")
	before, boom, again, after := p.post("GET a"), p.post("BOOM a"), p.post("BOOM a"), p.post("GET a")
	p.expectPanic(func() { p.commit(3) })
	for i, text := range []*string{before, boom, again, after} {
		if want := []string{"$1 1", internal, internal, "$1 1"}[i]; *text != want {
			t.Errorf("waiter %d: %q, want %q", i, *text, want)
		}
	}
	done := 0
	r := &engine.Request{Cmd: p.Table.Lookup([]byte("boom")), Slot: slot.Of([]byte("a")), Key: 1,
		Args: splitArgs("BOOM a"), Out: &reply.Writer{}, Now: p.Now}
	r.Done = func() { done++ }
	p.expectPanic(func() { p.Engine.HandleMessage(r) })
	if got := strings.TrimSpace(string(r.Out.Buf)); got != internal || done != 1 {
		t.Errorf("without waiting: reply %q, Done called %d times", got, done)
	}
	p.expectIdle()
}

// BenchmarkTask measures the lifetime of a saga on one shard: one step and a commit.
func BenchmarkTask(b *testing.B) {
	for _, line := range []string{"GET key", "SET key value"} {
		b.Run(line, func(b *testing.B) {
			p := newTestShard(b)
			p.Do("SET key value")
			t, steps := &engine.Task{}, p.run(1, 1, line).Steps
			b.ReportAllocs()
			for i := range b.N {
				id := engine.SagaID(i + 2)
				out := engine.Outcome{Out: t.Out[:0], Ends: t.Ends[:0]}
				*t = engine.Task{Saga: id, Attempt: 1, First: true, Proto: 2, Now: p.Now,
					Work: engine.Work{Steps: steps}, Outcome: out}
				p.Engine.HandleTask(t)
				t.Kind = engine.TaskCommit
				p.Engine.HandleTask(t)
			}
		})
	}
}
