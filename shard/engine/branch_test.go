package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/command"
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
	enginetest.Coordinators
	t        testing.TB
	got      []string
	attempts map[engine.SagaID]uint64 // the last attempt of each saga that had a task
}

func newTestShard(t testing.TB, configure ...func(*engine.Options)) *testShard {
	t.Helper()
	s := &testShard{
		Harness: enginetest.New(t, slices.Concat(str.Commands, list.Commands, set.Commands, zset.Commands,
			[]engine.Command{{Spec: &boomSpec, Run: boom}}), configure...),
		t: t, attempts: map[engine.SagaID]uint64{},
	}
	s.Engine.SetCoordinators(2, s)
	return s
}

// Respond implements engine.Coordinators.
func (s *testShard) Respond(resp *engine.SagaResponse) {
	if resp.Shard != 2 {
		s.t.Errorf("response from unexpected shard %d", resp.Shard)
	}
	name := map[engine.ResponseKind]string{engine.ResponseWound: "wound", engine.ResponseWaiting: "waits",
		engine.ResponseKeyOffered: "offered"}[resp.Kind]
	s.got = append(s.got, fmt.Sprint(resp.Saga, " ", name))
}

func (s *testShard) done(t *engine.Task) {
	text := map[engine.TaskResult]string{engine.Failed: "failed", engine.Ran: "ran", engine.Rejected: "rejected",
		engine.InDoubt: "in-doubt"}[t.Result]
	if t.Result == engine.Ran {
		text += " " + strings.TrimSpace(strings.ReplaceAll(string(t.Out), "\r\n", " "))
	}
	s.got = append(s.got, strings.TrimSpace(fmt.Sprint(t.Saga, " ", text)))
}

// runTask returns a TaskRun with one step per command line.
func (s *testShard) runTask(saga engine.SagaID, attempt uint64, lines ...string) *engine.Task {
	t := &engine.Task{
		Saga: saga, Attempt: attempt, Now: s.Now, Time: s.Now, Proto: reply.RESP2,
		First: s.attempts[saga] != attempt, Done: s.done,
	}
	s.attempts[saga] = attempt
	for _, line := range lines {
		args := splitArgs(line)
		info, errReply := s.Table.Resolve(args)
		if errReply != "" {
			s.t.Fatal(errReply)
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
func (s *testShard) do(t *engine.Task, want ...string) {
	s.t.Helper()
	s.got = nil
	s.Engine.HandleTask(t)
	if t.Kind == engine.TaskRun && t.Result != engine.Waiting {
		s.done(t)
	}
	s.expect(want...)
}

func (s *testShard) commit(saga engine.SagaID, want ...string) {
	s.t.Helper()
	s.do(&engine.Task{Kind: engine.TaskCommit, Saga: saga, Attempt: s.attempts[saga], Now: s.Now}, want...)
}

func (s *testShard) abort(saga engine.SagaID, want ...string) {
	s.t.Helper()
	s.do(&engine.Task{Kind: engine.TaskAbort, Saga: saga, Attempt: s.attempts[saga], Now: s.Now}, want...)
}

func (s *testShard) expect(want ...string) {
	s.t.Helper()
	if !slices.Equal(s.got, want) {
		s.t.Errorf("got %q, want %q", s.got, want)
	}
	s.got = nil
}

func (s *testShard) expectIdle() {
	s.t.Helper()
	if s.Engine.SagaCount() != 0 || s.Engine.AnyLocked() {
		s.t.Errorf("shard is not idle: %d sagas, locked = %v", s.Engine.SagaCount(), s.Engine.AnyLocked())
	}
}

// post submits a command that may have to wait, and returns a pointer to its eventual reply.
func (s *testShard) post(line string) *string {
	args, out, text := splitArgs(line), &reply.Writer{}, new(string)
	info, _ := s.Table.Resolve(args)
	r := &engine.Request{Cmd: info, Slot: slot.Of(args[1]), Key: 1, Args: args, Out: out, Now: s.Now}
	r.Done = func() { *text += strings.TrimSpace(strings.ReplaceAll(string(out.Buf), "\r\n", " ")) }
	s.Engine.HandleMessage(r)
	return text
}

func TestCommitAndAbort(t *testing.T) {
	s := newTestShard(t)
	s.Do("SET a 1")
	s.ExpectEvents("set a")
	s.do(s.runTask(7, 1, "INCR a", "GET a"), "7 ran :2 $1 2")
	blocked, unblocked := s.post("GET a"), s.post("GET b")
	if *blocked != "" || *unblocked != "$-1" {
		t.Errorf("GET returned %q for the locked key and %q for another key", *blocked, *unblocked)
	}
	s.ExpectEvents() // events are held back until the commit
	s.abort(7)
	if *blocked != "$1 1" {
		t.Errorf("GET returned %q after the abort", *blocked)
	}
	s.ExpectEvents()
	s.do(s.runTask(7, 2, "INCR a"), "7 ran :2")
	s.do(s.runTask(7, 2, "INCR a"), "7 ran :3")
	s.commit(7)
	s.ExpectEvents("incrby a", "incrby a")
	s.Expect("GET a", "$1 3")
	s.commit(7)
	s.expectIdle()
}

// TestAttempts verifies that tasks of a finished or unknown attempt change nothing.
func TestAttempts(t *testing.T) {
	s := newTestShard(t)
	s.do(s.runTask(7, 1, "INCR a"), "7 ran :1")
	old := s.runTask(7, 1, "INCR a")
	s.do(s.runTask(7, 2, "INCR a"), "7 ran :1") // rolls back the previous attempt
	s.do(old, "7 rejected")
	s.do(&engine.Task{Kind: engine.TaskAbort, Saga: 7, Attempt: 1, Now: s.Now})
	s.commit(7)
	s.Expect("GET a", "$1 1")
	s.do(s.runTask(7, 2), "7 rejected") // the branch no longer exists
	s.expectIdle()
}

func TestOlderSagaWinsLockConflict(t *testing.T) {
	s := newTestShard(t)
	s.do(s.runTask(5, 1, "INCR a"), "5 ran :1")
	s.do(s.runTask(7, 1, "INCR a"), "7 waits") // younger than the holder
	s.do(s.runTask(3, 1, "INCR a"), "5 wound", "3 waits")
	s.abort(5, "3 ran :1")
	s.do(s.runTask(5, 2, "INCR a"), "5 waits")
	s.commit(3, "5 ran :2")
	s.commit(5, "7 ran :3")
	s.commit(7)
	s.expectIdle()
}

func TestAllKeysLockBlocksCommands(t *testing.T) {
	s := newTestShard(t)
	s.do(s.runTask(5, 1, "SET a 1"), "5 ran +OK")
	all := s.runTask(7, 1)
	all.Locks = []engine.Lock{{Key: locks.Key{All: true}}}
	s.do(all, "7 waits")
	blocked := s.post("GET b")
	s.commit(5, "7 ran")
	if *blocked != "" {
		t.Errorf("a command bypassed the lock on all keys: %q", *blocked)
	}
	s.commit(7)
	if *blocked != "$-1" {
		t.Errorf("GET returned %q after the commit", *blocked)
	}
	s.expectIdle()
}

// TestDiscardReplies verifies that a task with DiscardReplies keeps no replies.
func TestDiscardReplies(t *testing.T) {
	s := newTestShard(t)
	task := s.runTask(5, 1, "SET a 1", "GET a")
	task.DiscardReplies = true
	s.do(task, "5 ran")
	if len(task.Ends) != 0 || !task.Wrote {
		t.Errorf("%d replies, Wrote = %v", len(task.Ends), task.Wrote)
	}
	s.commit(5)
	s.Expect("GET a", "$1 1")
	s.expectIdle()
}

// TestServedAtCommit verifies that blocked clients are served when a saga commits, ahead of the commands waiting for
// the saga's locks. An abort must not serve them.
func TestServedAtCommit(t *testing.T) {
	s := newTestShard(t)
	var served string
	w := &engine.Waiter{
		Claim: func() bool { return true }, Done: func(out []byte) { served = string(out) },
		Serve: s.Table.Lookup([]byte("lpop")), Kind: 1,
		Args: func(key []byte) [][]byte { return [][]byte{nil, key} },
	}
	wait := func(attempt uint64) *engine.Task {
		task := s.runTask(3, attempt, "LLEN l")
		task.Steps[0].Wait, task.Steps[0].Position = w, 7
		return task
	}
	s.do(wait(1), "3 ran :7")
	s.abort(3)
	if s.Engine.BlockedKeyCount() != 0 {
		t.Error("the waiter of an aborted saga is still queued")
	}
	s.do(wait(2), "3 ran :7")
	s.commit(3)
	s.do(s.runTask(5, 1, "RPUSH l x y"), "5 ran :2")
	s.post("GET other") // other commands in the meantime must not serve the waiter
	s.abort(5)
	s.do(s.runTask(6, 1, "RPUSH l x y"), "6 ran :2")
	popped := s.post("LPOP l")
	if served != "" {
		t.Errorf("served before the commit: %q", served)
	}
	s.commit(6)
	if served != "$1\r\nx\r\n" || *popped != "$1 y" {
		t.Errorf("served %q, and then popped %q", served, *popped)
	}
	s.expectIdle()
}

// TestHandedOver verifies that a key is handed to a blocked client's saga before anything else can see it.
func TestHandedOver(t *testing.T) {
	s := newTestShard(t)
	var handed string
	w := &engine.Waiter{Claim: func() bool { return true }, Kind: 1, Saga: 9}
	w.Handoff = func(_ int, key []byte) { handed = string(key) }
	wait := s.runTask(3, 1, "LLEN l")
	wait.Steps[0].Wait, wait.Steps[0].Position = w, 7
	s.do(wait, "3 ran :7")
	s.commit(3)
	s.Do("RPUSH l x")
	popped := s.post("LPOP l")
	if handed != "l" || *popped != "" {
		t.Errorf("handed over %q, popped %q", handed, *popped)
	}
	s.do(s.runTask(4, 1, "LLEN l"), "9 wound", "4 waits") // older than the holder
	s.abort(9, "4 ran :1")
	s.do(s.runTask(9, 2, "LPOP l"), "9 waits")
	s.commit(4, "9 ran $1 x")
	s.commit(9)
	if *popped != "$-1" {
		t.Errorf("popped %q after the saga took the last element", *popped)
	}
	s.expectIdle()
}

// TestNotificationsAreResent verifies that the wait and wound notifications for a blocked saga are repeated
// periodically. The interval follows the node's clock, even if a task has advanced the shard's time.
func TestNotificationsAreResent(t *testing.T) {
	s := newTestShard(t)
	s.Engine.Tick(s.Now)
	s.do(s.runTask(7, 1, "SET b 1"), "7 ran +OK")
	blocked := s.runTask(6, 1, "SET b 1")
	blocked.Now += 60_000
	s.do(blocked, "7 wound", "6 waits")
	s.Engine.Tick(s.Now + 500)
	s.expect()
	s.Engine.Tick(s.Now + 1500)
	s.expect("7 wound", "6 waits")
	s.Engine.Tick(s.Now + 1600)
	s.expect()
	s.Engine.Tick(s.Now - 60_000) // the clock is set back
	s.expect("7 wound", "6 waits")
}

var boomSpec = command.Spec{
	Name: "boom", Arity: 2, Flags: command.Write, Keys: command.Key1(command.RW), Route: command.RouteSingle,
}

// boom simulates a bug in a command handler.
func boom(*engine.Ctx) { panic("boom") }

// expectPanic runs f, which must panic in boom.
func (s *testShard) expectPanic(f func()) {
	s.t.Helper()
	defer func() {
		if r := recover(); r != "boom" {
			s.t.Errorf("recovered %v, want the panic from boom", r)
		}
	}()
	f()
}

// TestFailingStep verifies that a step that panics fails only its own saga.
func TestFailingStep(t *testing.T) {
	s := newTestShard(t)
	s.do(s.runTask(3, 1, "SET b 1"), "3 ran +OK")
	failing := s.runTask(5, 1, "SET a 1", "BOOM a")
	s.expectPanic(func() { s.Engine.HandleTask(failing) })
	if failing.Result != engine.Failed {
		t.Errorf("task result = %d, want Failed", failing.Result)
	}
	blocked := s.post("GET a")
	s.abort(5)
	if *blocked != "$-1" {
		t.Errorf("GET returned %q after the abort", *blocked)
	}
	s.commit(3)
	s.expectIdle()
}

// TestFailingWaiter verifies that a command that panics after waiting for a lock gets an error reply, and that the
// other waiters for that lock still run.
func TestFailingWaiter(t *testing.T) {
	const internal = "-" + string(reply.ErrInternal)
	s := newTestShard(t)
	s.do(s.runTask(3, 1, "SET a 1"), "3 ran +OK")
	before, boom, again, after := s.post("GET a"), s.post("BOOM a"), s.post("BOOM a"), s.post("GET a")
	s.expectPanic(func() { s.commit(3) })
	for i, text := range []*string{before, boom, again, after} {
		if want := []string{"$1 1", internal, internal, "$1 1"}[i]; *text != want {
			t.Errorf("waiter %d: %q, want %q", i, *text, want)
		}
	}
	done := 0
	r := &engine.Request{Cmd: s.Table.Lookup([]byte("boom")), Slot: slot.Of([]byte("a")), Key: 1,
		Args: splitArgs("BOOM a"), Out: &reply.Writer{}, Now: s.Now}
	r.Done = func() { done++ }
	s.expectPanic(func() { s.Engine.HandleMessage(r) })
	if got := strings.TrimSpace(string(r.Out.Buf)); got != internal || done != 1 {
		t.Errorf("without waiting: reply %q, Done called %d times", got, done)
	}
	s.expectIdle()
}

// BenchmarkTask measures the lifetime of a saga on one shard: one step and a commit.
func BenchmarkTask(b *testing.B) {
	for _, line := range []string{"GET key", "SET key value"} {
		b.Run(line, func(b *testing.B) {
			s := newTestShard(b)
			s.Do("SET key value")
			t, steps := &engine.Task{}, s.runTask(1, 1, line).Steps
			b.ReportAllocs()
			for i := range b.N {
				id := engine.SagaID(i + 2)
				out := engine.Outcome{Out: t.Out[:0], Ends: t.Ends[:0]}
				*t = engine.Task{Saga: id, Attempt: 1, First: true, Proto: 2, Now: s.Now,
					Work: engine.Work{Steps: steps}, Outcome: out}
				s.Engine.HandleTask(t)
				t.Kind = engine.TaskCommit
				s.Engine.HandleTask(t)
			}
		})
	}
}
