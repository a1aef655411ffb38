package coordinator

import (
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// setThirdMemberState marks the third member of a peer fixture as up or down.
func setThirdMemberState(r *fixture, state topology.State) {
	r.changeTopology(func(topo *topology.Topology) { topo.Members[2].State = state })
}

// newPreparingSaga returns a node whose saga has just asked two other nodes to prepare. The channel done is closed when
// the saga has replied.
func newPreparingSaga(t *testing.T) (r *fixture, p *fakePeers, runs []*engine.SagaRequest, done chan struct{}) {
	for range 20 {
		r, p := newPeerFixture(t)
		setThirdMemberState(r, topology.Up)
		done := make(chan struct{})
		r.sagas.Submit(nil, r.call([]string{"MSET", r.keyOnShard(localShard), "1", r.keyOnShard(remoteShard), "2",
			r.keyOnShard(downShard), "3"}), func() { close(done) })
		for runs = nil; len(runs) < 2; {
			runs = append(runs, p.sent()...)
		}
		if len(runs[0].Participants) > 0 { // Otherwise the local shard was busy, and the saga needs another round.
			return r, p, runs, done
		}
	}
	t.Fatal("no saga sent prepare requests in its first round")
	return
}

// Nodes that are unreachable but not down delay the end of a saga, but must not stop eras from advancing. Otherwise all
// participants of this node's sagas would be remembered until those nodes return.
func TestErasAdvanceWithUnreachableNodes(t *testing.T) {
	for _, c := range []struct {
		name     string
		prepared bool
		knows    bool // One participant commits before both become unreachable.
	}{{"committing", true, false}, {"aborting", false, false}, {"one has committed", true, true}} {
		t.Run(c.name, func(t *testing.T) {
			r, p, runs, done := newPreparingSaga(t)
			p.mu.Lock()
			p.partitioned, p.suspected = true, !c.knows
			p.mu.Unlock()
			if c.prepared {
				vote(r, runs)
				select {
				case <-done:
				case <-time.After(waitTimeout):
					t.Fatal("no reply")
				}
			}
			if c.knows {
				r.sagas.HandleResponse(&engine.SagaResponse{
					Kind: engine.ResponseCommitted, Saga: runs[0].Saga, Attempt: runs[0].Attempt, From: 2,
				})
				p.mu.Lock()
				p.suspected = true
				p.mu.Unlock()
			}
			now, first := time.Now().UnixMilli(), r.node.Env.Eras.Current()
			for end := time.Now().Add(waitTimeout); r.node.Env.Eras.Current() < first+10; now += tickMillis {
				if r.sagas.Tick(now); time.Now().After(end) {
					t.Fatalf("the era is still %d", r.node.Env.Eras.Current())
				}
				time.Sleep(time.Millisecond / 4)
			}
			if eras := &r.node.Env.Eras; c.prepared && !eras.MustWithhold(3, eras.Current()) {
				t.Error("a node could learn of a later era before it is told to retain the outcome")
			}
			if r.sagas.Live() == 0 {
				t.Error("the saga has ended")
			}
		})
	}
}

// vote responds to the prepare requests with yes votes.
func vote(r *fixture, runs []*engine.SagaRequest) {
	for i, run := range runs {
		r.sagas.HandleResponse(&engine.SagaResponse{
			Kind: engine.ResponseRan, Saga: run.Saga, Attempt: run.Attempt, Round: 1,
			From: topology.IncarnationID(i + 2),
			Out:  []byte("+OK\r\n"), Ends: []int{5}, Wrote: true,
		})
	}
}

// One participant is down when it should commit. The other has acknowledged the commit, but the request to retain the
// outcome may be lost. Eras must not advance until it confirms, or it would forget what the first participant will ask
// for.
func TestErasWaitUntilOutcomeRetained(t *testing.T) {
	r, p, runs, done := newPreparingSaga(t)
	setThirdMemberState(r, topology.Down)
	vote(r, runs)
	<-done
	committed := engine.SagaResponse{
		Kind: engine.ResponseCommitted, Saga: runs[0].Saga, Attempt: runs[0].Attempt, From: 2,
	}
	r.sagas.HandleResponse(&committed)
	first, retainRequests := r.node.Env.Eras.Current(), 0
	r.startTicking()
	r.waitFor("repeated requests to retain the outcome", func() bool {
		for _, req := range p.sent() {
			if req.RetainOutcome {
				retainRequests++
			}
		}
		return retainRequests > 5 || r.node.Env.Eras.Current() > first+1
	})
	if r.node.Env.Eras.Current() > first+1 {
		t.Fatal("eras advanced too early")
	}
	committed.OutcomeRetained = true
	r.sagas.HandleResponse(&committed)
	r.waitFor("later eras", func() bool { return r.node.Env.Eras.Current() > first+5 })
}

// A coordinator without a local participant has given up on two participants that it asked to prepare. One of them has
// committed with the other's yes vote. It must not be told to forget that, because the other may not know the outcome
// yet.
func TestInDoubtOutcomeIsRetained(t *testing.T) {
	r, p := newPeerFixture(t)
	setThirdMemberState(r, topology.Up)
	done := make(chan struct{})
	r.sagas.Submit(nil, r.call([]string{"MSET", r.keyOnShard(remoteShard), "2", r.keyOnShard(downShard), "3"}), func() {
		close(done)
	})
	var runs []*engine.SagaRequest
	r.waitFor("the prepare requests", func() bool { runs = append(runs, p.sent()...); return len(runs) == 2 })
	p.setUnreachable(connectTimeoutMillis)
	r.startTicking()
	<-done
	r.waitFor("the end of the saga", func() bool { return r.sagas.Live() == 0 })
	p.setUnreachable(0)
	p.sent()
	r.sagas.HandleResponse(&engine.SagaResponse{
		Kind: engine.ResponseCommitted, Saga: runs[0].Saga, Attempt: runs[0].Attempt, From: 2, OutcomeRetained: true,
	})
	if received := p.sent(); len(received) != 1 || received[0].Kind != engine.RequestResolve {
		t.Errorf("the participant was sent %+v", received[0])
	}
}

// In-doubt sagas that no longer fit in the node's list are still treated as in doubt.
func TestInDoubtListOverflow(t *testing.T) {
	r, _ := newPeerFixture(t)
	for i := range maxInDoubt + 10 {
		r.sagas.dropFailed(&instance{coords: r.sagas, id: sagaOf(1, 1+(i^5))})
	}
	for i := range maxInDoubt + 10 {
		if o := r.sagas.orphanRequest(&engine.SagaResponse{Kind: engine.ResponseCommitted, Saga: sagaOf(1, 1+(i^5)),
			Attempt: 1}); o.Kind != engine.RequestResolve {
			t.Fatalf("a participant of saga %d was sent request kind %d", i, o.Kind)
		}
	}
}
