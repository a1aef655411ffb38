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
func (p *testShard) send(epoch uint64, line string) *string {
	args, out, text := splitArgs(line), &reply.Writer{}, new(string)
	info, _ := p.Table.Resolve(args)
	r := &engine.Request{Cmd: info, Slot: slot.Of(args[1]), Key: 1, Args: args, Out: out, Now: p.Now, Epoch: epoch}
	r.Done = func() {
		*text = strings.TrimSpace(strings.ReplaceAll(string(out.Buf), "\r\n", " "))
		if r.Refused {
			*text = "refused" + *text
		}
	}
	if !p.Engine.Handle(r) {
		r.Done()
	}
	return text
}

func (p *testShard) expectReply(epoch uint64, line, want string) {
	p.t.Helper()
	if got := *p.send(epoch, line); got != want {
		p.t.Errorf("%s under epoch %d: got %q, want %q", line, epoch, got, want)
	}
}

func TestEpochs(t *testing.T) {
	p := newTestShard(t)
	p.expectReply(0, "SET a 1", "+OK")
	p.expectReply(1, "GET a", "$1 1")
	p.expectReply(2, "GET a", "refused")
	p.Engine.Close()
	p.expectReply(0, "GET a", "refused")
	p.expectReply(1, "GET a", "refused")
	run := p.run(7, 1, "SET a 2")
	p.do(run, "7 elsewhere")
	p.Engine.Open(5)
	p.expectReply(1, "GET a", "refused")
	p.expectReply(5, "GET a", "$1 1")
	run.Epoch = 1
	p.do(run, "7 elsewhere")
	run.Epoch = 5
	p.do(run, "7 ran +OK")
	p.abort(7)
	p.expectIdle()
}

// TestSeal verifies that a seal wounds the running sagas, waits for them and holds back everything else. Unseal resumes
// what was held back, and Close rejects it.
func TestSeal(t *testing.T) {
	p := newTestShard(t)
	p.do(p.run(7, 1, "SET a 1"), "7 ran +OK")
	p.Engine.Seal()
	p.expect("7 wound")
	if p.Engine.Sealed() {
		t.Error("sealed while a saga is active")
	}
	waits := p.send(1, "GET b")
	p.abort(7)
	p.do(p.run(7, 2, "SET a 2"), "7 waits")
	if !p.Engine.Sealed() || p.Engine.SagaCount() != 1 || *waits != "" {
		t.Errorf("sealed = %v with %d sagas; GET returned %q", p.Engine.Sealed(), p.Engine.SagaCount(), *waits)
	}
	p.Engine.Unseal()
	p.expect("7 ran +OK")
	if *waits != "$-1" {
		t.Errorf("GET returned %q after Unseal", *waits)
	}
	p.commit(7)
	p.expectIdle()

	p.Engine.Seal()
	if !p.Engine.Sealed() {
		t.Error("an idle shard was not sealed immediately")
	}
	waits = p.send(1, "SET a 3")
	p.do(p.run(8, 1, "SET a 4"), "8 waits")
	p.Engine.Close()
	p.expect("8 elsewhere")
	if *waits != "refused" {
		t.Errorf("a command that was held back returned %q", *waits)
	}
	p.Engine.Open(2)
	p.expectReply(2, "GET a", "$1 2")
	p.expectIdle()
}

// TestRemoteWaiters verifies that a waiter on another node is offered the key repeatedly until its coordinator reacts,
// and is skipped if it declines.
func TestRemoteWaiters(t *testing.T) {
	p := newTestShard(t)
	var k keyspace.Key
	p.Engine.KS.Key(&k, 0, []byte("l"))
	for _, saga := range []engine.SagaID{20, 21, 22} {
		p.Engine.Wait(&k, &engine.Waiter{Remote: true, Saga: saga, Kind: keyspace.List})
	}
	p.Engine.RemoveSagaWaiter(&k, 21)
	p.Do("RPUSH l x")
	p.expect("20 handed")
	popped := p.post("LPOP l")
	p.Engine.Tick(p.Now + 1500)
	p.expect("20 handed")
	p.do(&engine.Task{Kind: engine.TaskAbort, Saga: 20, Now: p.Now}, "22 handed")
	p.do(p.run(22, 1, "LPOP l"), "22 ran $1 x")
	p.commit(22)
	if *popped != "$-1" || p.Engine.Waiting() != 0 {
		t.Errorf("popped %q, and %d keys have waiters", *popped, p.Engine.Waiting())
	}
	p.expectIdle()
}

// TestRejectWaiters verifies that commands waiting for a lock are rejected when the node may no longer serve.
func TestRejectWaiters(t *testing.T) {
	p := newTestShard(t)
	p.do(p.run(7, 1, "SET a 1"), "7 ran +OK")
	waits := p.send(1, "GET a")
	p.Engine.RejectWaiters()
	if *waits != "refused" {
		t.Errorf("the waiting command returned %q", *waits)
	}
	p.commit(7)
	p.expectReply(1, "GET a", "$1 1")
	p.expectIdle()
}

// TestTwoSealers verifies that an aborted move does not unseal a shard that is being handed off, and vice versa.
func TestTwoSealers(t *testing.T) {
	for _, order := range [][2]engine.Sealer{
		{engine.SealForMove, engine.SealForHandoff}, {engine.SealForHandoff, engine.SealForMove},
	} {
		e := newTestShard(t).Engine
		order[0].Seal(e)
		order[1].Seal(e)
		if order[0].Unseal(e); !e.Sealed() {
			t.Errorf("%v: the first sealer removed the seal of the second", order)
		}
		if order[1].Unseal(e); e.Sealed() {
			t.Errorf("%v: still sealed after both unsealed", order)
		}
	}
}
