package coordinator

import (
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// setThirdMemberState marks the third member of a peer fixture as up or down.
func setThirdMemberState(f *fixture, state topology.State) {
	f.changeTopology(func(topo *topology.Topology) { topo.Members[2].State = state })
}

// newPreparingSaga returns a node whose saga has just asked two other nodes to prepare. done is closed when the saga
// has replied.
func newPreparingSaga(t *testing.T) (f *fixture, p *fakePeers, runs []*engine.SagaRequest, done chan struct{}) {
	for range 20 {
		f, p := newPeerFixture(t)
		setThirdMemberState(f, topology.Up)
		done := make(chan struct{})
		f.sagas.Submit(nil, f.call([]string{"MSET", f.keyOnShard(localShard), "1", f.keyOnShard(remoteShard), "2",
			f.keyOnShard(downShard), "3"}), func() { close(done) })
		for runs = nil; len(runs) < 2; {
			runs = append(runs, p.sent()...)
		}
		if len(runs[0].Participants) > 0 { // Otherwise the local shard was busy, and the saga needs another round.
			return f, p, runs, done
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
	}{{"committing", true, false}, {"aborting", false, false}, {"one participant has committed", true, true}} {
		t.Run(c.name, func(t *testing.T) {
			f, p, runs, done := newPreparingSaga(t)
			p.mu.Lock()
			p.partitioned, p.suspected = true, !c.knows
			p.mu.Unlock()
			if c.prepared {
				voteYes(f, runs)
				select {
				case <-done:
				case <-time.After(waitTimeout):
					t.Fatal("no reply")
				}
			}
			if c.knows {
				f.sagas.HandleResponse(&engine.SagaResponse{
					Kind: engine.ResponseCommitted, Saga: runs[0].Saga, Attempt: runs[0].Attempt, From: 2,
				})
				p.mu.Lock()
				p.suspected = true
				p.mu.Unlock()
			}
			now, first := time.Now().UnixMilli(), f.node.Env.Eras.Current()
			for end := time.Now().Add(waitTimeout); f.node.Env.Eras.Current() < first+10; now += tickMillis {
				if f.sagas.Tick(now); time.Now().After(end) {
					t.Fatalf("the era is still %d", f.node.Env.Eras.Current())
				}
				time.Sleep(time.Millisecond / 4)
			}
			if eras := &f.node.Env.Eras; c.prepared && !eras.MustWithhold(3, eras.Current()) {
				t.Error("a node could learn of a later era before it is told to retain the outcome")
			}
			if f.sagas.Live() == 0 {
				t.Error("the saga ended although its participants are unreachable")
			}
		})
	}
}

// voteYes responds to each prepare request with a yes vote.
func voteYes(f *fixture, runs []*engine.SagaRequest) {
	for i, run := range runs {
		f.sagas.HandleResponse(&engine.SagaResponse{
			Kind: engine.ResponseRan, Saga: run.Saga, Attempt: run.Attempt, Round: 1,
			From: topology.IncarnationID(i + 2),
			Out:  []byte("+OK\r\n"), Ends: []int{5}, Wrote: true,
		})
	}
}

// Node 3 goes down before it is told to commit. Node 2 has acknowledged the commit, but the request to retain the
// outcome may be lost. Eras must not advance until node 2 acknowledges that request, or node 2 would forget an outcome
// that node 3 will ask for.
func TestErasWaitUntilOutcomeRetained(t *testing.T) {
	f, p, runs, done := newPreparingSaga(t)
	setThirdMemberState(f, topology.Down)
	voteYes(f, runs)
	<-done
	committed := engine.SagaResponse{
		Kind: engine.ResponseCommitted, Saga: runs[0].Saga, Attempt: runs[0].Attempt, From: 2,
	}
	f.sagas.HandleResponse(&committed)
	first, retainRequests := f.node.Env.Eras.Current(), 0
	f.startTicking()
	f.waitFor("repeated requests to retain the outcome", func() bool {
		for _, req := range p.sent() {
			if req.RetainOutcome {
				retainRequests++
			}
		}
		return retainRequests > 5 || f.node.Env.Eras.Current() > first+1
	})
	if f.node.Env.Eras.Current() > first+1 {
		t.Fatal("eras advanced too early")
	}
	committed.OutcomeRetained = true
	f.sagas.HandleResponse(&committed)
	f.waitFor("later eras", func() bool { return f.node.Env.Eras.Current() > first+5 })
}

// A coordinator without a local participant asks two participants to prepare and then gives up on them. One of them
// commits after getting the other's yes vote. It must not be told to forget the outcome, because the other may not know
// the outcome yet.
func TestInDoubtOutcomeIsRetained(t *testing.T) {
	f, p := newPeerFixture(t)
	setThirdMemberState(f, topology.Up)
	done := make(chan struct{})
	f.sagas.Submit(nil, f.call([]string{"MSET", f.keyOnShard(remoteShard), "2", f.keyOnShard(downShard), "3"}), func() {
		close(done)
	})
	var runs []*engine.SagaRequest
	f.waitFor("the prepare requests", func() bool { runs = append(runs, p.sent()...); return len(runs) == 2 })
	p.setUnreachable(connectTimeoutMillis)
	f.startTicking()
	<-done
	f.waitFor("the end of the saga", func() bool { return f.sagas.Live() == 0 })
	p.setUnreachable(0)
	p.sent()
	f.sagas.HandleResponse(&engine.SagaResponse{
		Kind: engine.ResponseCommitted, Saga: runs[0].Saga, Attempt: runs[0].Attempt, From: 2, OutcomeRetained: true,
	})
	if received := p.sent(); len(received) != 1 || received[0].Kind != engine.RequestResolve {
		t.Errorf("the participant was sent %+v", received[0])
	}
}

// Sagas that have been dropped from the full in-doubt list are still treated as in doubt.
func TestInDoubtListOverflow(t *testing.T) {
	f, _ := newPeerFixture(t)
	for i := range maxInDoubt + 10 {
		f.sagas.dropFailed(&instance{coords: f.sagas, id: sagaOf(1, 1+(i^5))})
	}
	for i := range maxInDoubt + 10 {
		if req := f.sagas.orphanRequest(&engine.SagaResponse{Kind: engine.ResponseCommitted, Saga: sagaOf(1, 1+(i^5)),
			Attempt: 1}); req.Kind != engine.RequestResolve {
			t.Fatalf("a participant of saga %d was sent request kind %d", i, req.Kind)
		}
	}
}
