package engine_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// send submits a command under the given epoch. It returns a pointer to the eventual reply, which is "refused" if the
// shard rejects the command.
func (s *testShard) send(epoch uint64, line string) *string {
	args, out, text := splitArgs(line), &reply.Writer{}, new(string)
	info, _ := s.Table.Resolve(args)
	r := &engine.Request{Cmd: info, Slot: slot.Of(args[1]), Key: 1, Args: args, Out: out, Now: s.Now, Epoch: epoch}
	r.Done = func() {
		*text = strings.TrimSpace(strings.ReplaceAll(string(out.Buf), "\r\n", " "))
		if r.Refused {
			*text = "refused" + *text
		}
	}
	if !s.Engine.Handle(r) {
		r.Done()
	}
	return text
}

func (s *testShard) expectReply(epoch uint64, line, want string) {
	s.t.Helper()
	if got := *s.send(epoch, line); got != want {
		s.t.Errorf("%s under epoch %d: got %q, want %q", line, epoch, got, want)
	}
}

func TestEpochs(t *testing.T) {
	s := newTestShard(t)
	s.expectReply(0, "SET a 1", "+OK")
	s.expectReply(1, "GET a", "$1 1")
	s.expectReply(2, "GET a", "refused")
	s.Engine.Close()
	s.expectReply(0, "GET a", "refused")
	s.expectReply(1, "GET a", "refused")
	run := s.runTask(7, 1, "SET a 2")
	s.do(run, "7 rejected")
	s.Engine.Open(5)
	s.expectReply(1, "GET a", "refused")
	s.expectReply(5, "GET a", "$1 1")
	run.Epoch = 1
	s.do(run, "7 rejected")
	run.Epoch = 5
	s.do(run, "7 ran +OK")
	s.abort(7)
	s.expectIdle()
}

// TestSeal verifies that a seal wounds the running sagas, waits for them to end, and holds back all other work. Unseal
// resumes that work, and Close rejects it.
func TestSeal(t *testing.T) {
	s := newTestShard(t)
	s.do(s.runTask(7, 1, "SET a 1"), "7 ran +OK")
	s.Engine.Seal()
	s.expect("7 wound")
	if s.Engine.Sealed() {
		t.Error("sealed while a saga is active")
	}
	blocked := s.send(1, "GET b")
	s.abort(7)
	s.do(s.runTask(7, 2, "SET a 2"), "7 waits")
	if !s.Engine.Sealed() || s.Engine.SagaCount() != 1 || *blocked != "" {
		t.Errorf("sealed = %v with %d sagas; GET returned %q", s.Engine.Sealed(), s.Engine.SagaCount(), *blocked)
	}
	s.Engine.Unseal()
	s.expect("7 ran +OK")
	if *blocked != "$-1" {
		t.Errorf("GET returned %q after Unseal", *blocked)
	}
	s.commit(7)
	s.expectIdle()

	s.Engine.Seal()
	if !s.Engine.Sealed() {
		t.Error("an idle shard was not sealed immediately")
	}
	blocked = s.send(1, "SET a 3")
	s.do(s.runTask(8, 1, "SET a 4"), "8 waits")
	s.Engine.Close()
	s.expect("8 rejected")
	if *blocked != "refused" {
		t.Errorf("a command that was held back returned %q", *blocked)
	}
	s.Engine.Open(2)
	s.expectReply(2, "GET a", "$1 2")
	s.expectIdle()
}

// TestRemoteWaiters verifies that a key is offered to a waiter on another node repeatedly until the waiter's
// coordinator responds, and that the key passes to the next waiter if the offer is declined.
func TestRemoteWaiters(t *testing.T) {
	s := newTestShard(t)
	var k keyspace.Key
	s.Engine.KS.Key(&k, 0, []byte("l"))
	for _, saga := range []engine.SagaID{20, 21, 22} {
		s.Engine.AddWaiter(&k, &engine.Waiter{Remote: true, Saga: saga, Kind: keyspace.List})
	}
	s.Engine.RemoveSagaWaiter(&k, 21)
	s.Do("RPUSH l x")
	s.expect("20 offered")
	popped := s.post("LPOP l")
	s.Engine.Tick(s.Now + 1500)
	s.expect("20 offered")
	s.do(&engine.Task{Kind: engine.TaskAbort, Saga: 20, Now: s.Now}, "22 offered")
	s.do(s.runTask(22, 1, "LPOP l"), "22 ran $1 x")
	s.commit(22)
	if *popped != "$-1" || s.Engine.BlockedKeyCount() != 0 {
		t.Errorf("popped %q, and %d keys have waiters", *popped, s.Engine.BlockedKeyCount())
	}
	s.expectIdle()
}

// TestRejectWaiters verifies that commands waiting for a lock are rejected when the node is no longer allowed to serve.
func TestRejectWaiters(t *testing.T) {
	s := newTestShard(t)
	s.do(s.runTask(7, 1, "SET a 1"), "7 ran +OK")
	blocked := s.send(1, "GET a")
	s.Engine.RejectWaiters()
	if *blocked != "refused" {
		t.Errorf("the waiting command returned %q", *blocked)
	}
	s.commit(7)
	s.expectReply(1, "GET a", "$1 1")
	s.expectIdle()
}

// TestTwoSealers verifies that an aborted move does not unseal a shard that is being handed off, and vice versa.
func TestTwoSealers(t *testing.T) {
	for _, order := range [][2]engine.Sealer{
		{engine.SealForMove, engine.SealForHandoff}, {engine.SealForHandoff, engine.SealForMove},
	} {
		e := newTestShard(t).Engine
		order[0].Seal(e)
		order[1].Seal(e)
		order[0].Unseal(e)
		if !e.Sealed() {
			t.Errorf("%v: the first sealer removed the seal of the second", order)
		}
		order[1].Unseal(e)
		if e.Sealed() {
			t.Errorf("%v: still sealed after both unsealed", order)
		}
	}
}
