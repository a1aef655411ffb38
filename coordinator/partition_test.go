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

// cutFor makes the other nodes out of reach since so many milliseconds; 0: they are reached.
func (p *fakePeers) setUnreachable(millis int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.partitioned, p.unreachableMillis = millis > 0, millis
}

// ticking makes time pass for the rig's sagas until the test ends.
func (r *rig) startTicking() {
	stop, stopped := make(chan struct{}), make(chan struct{})
	r.t.Cleanup(func() { close(stop); <-stopped })
	go func() {
		defer close(stopped)
		for now := time.Now().UnixMilli(); ; now += tickMillis {
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
			}
			r.sagas.Tick(now)
			r.on(localShard, func(e *engine.Engine) { e.Tick(now) })
		}
	}()
}

func (r *rig) waitFor(what string, holds func() bool) {
	r.t.Helper()
	for end := time.Now().Add(waitTimeout); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			r.t.Fatal("never came:", what)
		}
	}
}

// mset begins an MSET of a key here and one there, and returns where its reply comes.
func (r *rig) mset(value string) chan string {
	call, replied := r.call([]string{"MSET", r.nameAt(localShard), value, r.nameAt(remoteShard), value}), make(chan string, 1)
	call.Now = time.Now().UnixMilli()
	r.sagas.Submit(nil, call, func() { replied <- flat(call.Out.Buf) })
	return replied
}

// inDoubt cuts the way to a node that was asked to prepare, and returns that order once the key here is in doubt.
func (r *rig) inDoubt(p *fakePeers) (run *engine.SagaRequest) {
	r.t.Helper()
	replied := r.mset("1")
	r.waitFor("an order to prepare", func() bool {
		for _, run = range p.sent() {
			if len(run.Participants) > 0 {
				return true
			}
			// This node's shard was busy, so the saga needs another round.
			r.sagas.HandleResponse(&engine.SagaResponse{Kind: engine.ResponseRan, Saga: run.Saga, Attempt: run.Attempt, Round: 1, From: 2, Out: []byte("+OK\r\n"), Ends: []int{5}})
		}
		return false
	})
	p.setUnreachable(connectTimeoutMillis)
	r.startTicking()
	r.waitFor("the reply", func() bool { return len(replied) > 0 })
	if got := <-replied; got != "-"+string(saga.ErrUnknown) {
		r.t.Errorf("MSET: %s", got)
	}
	if got := r.submit(r.call([]string{"MGET", r.nameAt(localShard)})); got != "-"+string(saga.ErrDown) {
		r.t.Fatalf("MGET: %s", got)
	}
	return run
}

// A node that is cut off has said neither yes nor no: the saga ends here as it does there.
func TestPartitionIsNotAVote(t *testing.T) {
	for vote, want := range map[engine.RequestKind]string{engine.RequestVoteYes: "*1 $1 1", engine.RequestVoteNo: "*1 $-1"} {
		r, p := newPeerRig(t)
		run := r.inDoubt(p)
		if !(participantHost{r.sagas, 0}).AnyMemberMissing() {
			t.Error("outcomes may be forgotten that the other node will ask for")
		}
		p.setUnreachable(0)
		r.sagas.HandleRequest(&engine.SagaRequest{Kind: vote, Saga: run.Saga, Attempt: run.Attempt, From: 2})
		if got := r.submit(r.call([]string{"MGET", r.nameAt(localShard)})); got != want {
			t.Errorf("after vote %d: %s", vote, got)
		}
	}
}

// If this node went down, others would take its participant for prepared. So they are not asked to be if it has refused.
func TestNoRemotePrepareAfterLocalRefusal(t *testing.T) {
	r, p := newPeerRig(t)
	r.inDoubt(p)
	p.setUnreachable(0)
	for range 20 { // the shard may be busy, and refuse later
		replied := r.mset("2")
		r.waitFor("the reply", func() bool {
			if slices.ContainsFunc(p.sent(), func(o *engine.SagaRequest) bool { return len(o.Participants) > 0 }) {
				t.Fatal("the other node is asked to prepare")
			}
			return len(replied) > 0
		})
	}
}

// What has never left this node was certainly not done, and its keys are free.
func TestPartitionBeforeSagaHasNoEffect(t *testing.T) {
	r, p := newPeerRig(t)
	p.setUnreachable(1)
	replied := r.mset("1")
	r.waitFor("the key is locked", func() (locked bool) {
		r.on(localShard, func(e *engine.Engine) { locked = e.AnyLocked() })
		return locked
	})
	p.setUnreachable(connectTimeoutMillis)
	r.startTicking()
	r.waitFor("the reply", func() bool { return len(replied) > 0 })
	if got := <-replied + r.submit(r.call([]string{"MGET", r.nameAt(localShard)})); got != "-"+string(saga.ErrDown)+"*1 $-1" {
		t.Error(got)
	}
}

// A key that was offered to a client of a node that is cut off is free for others, and the client still hears of it.
func TestOfferSurvivesPartition(t *testing.T) {
	r, p := newPeerRig(t)
	name := r.nameAt(localShard)
	r.on(localShard, func(e *engine.Engine) {
		var k keyspace.Key
		e.KS.Key(&k, 0, []byte(name))
		e.Wait(&k, &engine.Waiter{Remote: true, Saga: sagaOf(2, 1), Kind: keyspace.List})
	})
	p.setUnreachable(connectTimeoutMillis)
	r.single("RPUSH", name, "x")
	r.startTicking()
	if got := r.submit(r.call([]string{"LMPOP", "1", name, "LEFT"})); !strings.HasSuffix(got, "$1 x") {
		t.Errorf("LMPOP: %s", got)
	}
	p.setUnreachable(0)
	r.waitFor("the offer", func() bool { return len(p.drain()) > 0 })
}

// A node that has lost its lease may have old data. It must not put that together with what another node has now, also before Fence is called.
func TestCrossNodeReadsNeedLease(t *testing.T) {
	r, p := newPeerRig(t)
	var fenced atomic.Bool
	r.sagas.env.Liveness.Fenced = fenced.Load
	for _, want := range []string{"*2 $-1 $-1", "-" + string(saga.ErrDown)} {
		call, replied := r.call([]string{"MGET", r.nameAt(localShard), r.nameAt(remoteShard)}), make(chan string, 1)
		call.Now = time.Now().UnixMilli()
		r.sagas.Submit(nil, call, func() { replied <- flat(call.Out.Buf) })
		r.waitFor("the reply", func() bool {
			for _, o := range p.sent() {
				a := &engine.SagaResponse{Kind: engine.ResponseRan, Saga: o.Saga, Attempt: o.Attempt, Round: o.Round, From: 2}
				if o.Kind == engine.RequestAbort {
					a.Kind = engine.ResponseAborted
				} else if len(o.Work) > 0 {
					a.Out, a.Ends = []byte("$-1\r\n"), []int{5}
				}
				r.sagas.HandleResponse(a)
			}
			return len(replied) > 0
		})
		if got := <-replied; got != want {
			t.Errorf("MGET: %s, want %s", got, want)
		}
		fenced.Store(true)
	}
}
