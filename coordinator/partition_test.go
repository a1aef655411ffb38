package coordinator

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// setUnreachable makes the other nodes appear to have been unreachable for millis milliseconds. Zero makes them
// reachable.
func (p *fakePeers) setUnreachable(millis int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.partitioned, p.unreachableMillis = millis > 0, millis
}

// startTicking ticks the fixture's sagas until the test ends.
func (f *fixture) startTicking() {
	stop, stopped := make(chan struct{}), make(chan struct{})
	f.t.Cleanup(func() { close(stop); <-stopped })
	go func() {
		defer close(stopped)
		for now := time.Now().UnixMilli(); ; now += tickMillis {
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
			}
			f.sagas.Tick(now)
			f.onShard(localShard, func(e *engine.Engine) { e.Tick(now) })
		}
	}()
}

func (f *fixture) waitFor(description string, cond func() bool) {
	f.t.Helper()
	for end := time.Now().Add(waitTimeout); !cond(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			f.t.Fatal("timed out waiting for", description)
		}
	}
}

// mset starts an MSET of one local and one remote key, and returns the channel for its reply.
func (f *fixture) mset(value string) chan string {
	call, replied :=
		f.call([]string{"MSET", f.keyOnShard(localShard), value, f.keyOnShard(remoteShard), value}),
		make(chan string, 1)
	call.Now = time.Now().UnixMilli()
	f.sagas.Submit(nil, call, func() { replied <- flattenReply(call.Out.Buf) })
	return replied
}

// makeInDoubt partitions a node after it was asked to prepare. It waits until the local key is in doubt, and returns
// the prepare request.
func (f *fixture) makeInDoubt(p *fakePeers) (run *engine.SagaRequest) {
	f.t.Helper()
	replied := f.mset("1")
	f.waitFor("a prepare request", func() bool {
		for _, run = range p.sent() {
			if len(run.Participants) > 0 {
				return true
			}
			// The local shard was busy, so the saga needs another round.
			f.sagas.HandleResponse(&engine.SagaResponse{Kind: engine.ResponseRan, Saga: run.Saga, Attempt: run.Attempt,
				Round: 1, From: 2, Out: []byte("+OK\r\n"), Ends: []int{5}})
		}
		return false
	})
	p.setUnreachable(connectTimeoutMillis)
	f.startTicking()
	f.waitFor("the reply", func() bool { return len(replied) > 0 })
	if got := <-replied; got != "-"+string(saga.ErrUnknown) {
		f.t.Errorf("MSET: %s", got)
	}
	if got := f.submit(f.call([]string{"MGET", f.keyOnShard(localShard)})); got != "-"+string(saga.ErrDown) {
		f.t.Fatalf("MGET: %s", got)
	}
	return run
}

// A partition counts as neither a yes nor a no vote. The saga ends with the same outcome on both sides.
func TestPartitionIsNotAVote(t *testing.T) {
	for vote, want := range map[engine.RequestKind]string{
		engine.RequestVoteYes: "*1 $1 1", engine.RequestVoteNo: "*1 $-1",
	} {
		f, p := newPeerFixture(t)
		run := f.makeInDoubt(p)
		if !(participantHost{f.sagas, 0}).AnyMemberMissing() {
			t.Error("AnyMemberMissing() = false during a partition, want true")
		}
		p.setUnreachable(0)
		f.sagas.HandleRequest(&engine.SagaRequest{Kind: vote, Saga: run.Saga, Attempt: run.Attempt, From: 2})
		if got := f.submit(f.call([]string{"MGET", f.keyOnShard(localShard)})); got != want {
			t.Errorf("after vote %d: %s", vote, got)
		}
	}
}

// Once the local participant has refused, remote participants must not be asked to prepare. If this node went down,
// they would assume that the local participant had prepared.
func TestNoRemotePrepareAfterLocalRefusal(t *testing.T) {
	f, p := newPeerFixture(t)
	f.makeInDoubt(p)
	p.setUnreachable(0)
	for range 20 { // The shard may be busy and refuse later.
		replied := f.mset("2")
		f.waitFor("the reply", func() bool {
			if slices.ContainsFunc(p.sent(), func(req *engine.SagaRequest) bool { return len(req.Participants) > 0 }) {
				t.Fatal("the other node was asked to prepare")
			}
			return len(replied) > 0
		})
	}
}

// A saga whose requests never left this node certainly had no effect, and its keys are unlocked.
func TestPartitionBeforeSagaHasNoEffect(t *testing.T) {
	f, p := newPeerFixture(t)
	p.setUnreachable(1)
	replied := f.mset("1")
	f.waitFor("the key to be locked", func() (locked bool) {
		f.onShard(localShard, func(e *engine.Engine) { locked = e.AnyLocked() })
		return locked
	})
	p.setUnreachable(connectTimeoutMillis)
	f.startTicking()
	f.waitFor("the reply", func() bool { return len(replied) > 0 })
	if got := <-replied + f.submit(f.call([]string{"MGET", f.keyOnShard(localShard)})); got != "-"+string(saga.ErrDown)+
		"*1 $-1" {
		t.Error(got)
	}
}

// A key that was offered to a blocked client on a partitioned node is unlocked for other clients, and the offer is
// repeated later.
func TestOfferSurvivesPartition(t *testing.T) {
	f, p := newPeerFixture(t)
	name := f.keyOnShard(localShard)
	f.onShard(localShard, func(e *engine.Engine) {
		var k keyspace.Key
		e.KS.Key(&k, 0, []byte(name))
		e.AddWaiter(&k, &engine.Waiter{Remote: true, Saga: sagaOf(2, 1), Kind: keyspace.List})
	})
	p.setUnreachable(connectTimeoutMillis)
	f.runSingleKey("RPUSH", name, "x")
	f.startTicking()
	if got := f.submit(f.call([]string{"LMPOP", "1", name, "LEFT"})); !strings.HasSuffix(got, "$1 x") {
		t.Errorf("LMPOP: %s", got)
	}
	p.setUnreachable(0)
	f.waitFor("the offer", func() bool { return len(p.drain()) > 0 })
}

// A node that has lost its lease may hold stale data. It must not combine that data with current data from another
// node, even before Fence is called.
func TestCrossNodeReadsNeedLease(t *testing.T) {
	f, p := newPeerFixture(t)
	var fenced atomic.Bool
	f.sagas.env.Liveness.Fenced = fenced.Load
	for _, want := range []string{"*2 $-1 $-1", "-" + string(saga.ErrDown)} {
		call, replied :=
			f.call([]string{"MGET", f.keyOnShard(localShard), f.keyOnShard(remoteShard)}), make(chan string, 1)
		call.Now = time.Now().UnixMilli()
		f.sagas.Submit(nil, call, func() { replied <- flattenReply(call.Out.Buf) })
		f.waitFor("the reply", func() bool {
			for _, req := range p.sent() {
				resp := &engine.SagaResponse{
					Kind: engine.ResponseRan, Saga: req.Saga, Attempt: req.Attempt, Round: req.Round, From: 2,
				}
				if req.Kind == engine.RequestAbort {
					resp.Kind = engine.ResponseAborted
				} else if len(req.Work) > 0 {
					resp.Out, resp.Ends = []byte("$-1\r\n"), []int{5}
				}
				f.sagas.HandleResponse(resp)
			}
			return len(replied) > 0
		})
		if got := <-replied; got != want {
			t.Errorf("MGET: %s, want %s", got, want)
		}
		fenced.Store(true)
	}
}
