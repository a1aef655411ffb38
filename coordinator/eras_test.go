package coordinator

import (
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// thirdIs makes the third member of a peer rig up or down.
func setThirdState(r *rig, state topology.State) {
	r.change(func(d *topology.Topology) { d.Members[2].State = state })
}

// preparing returns a node whose saga has just asked two others to prepare. done is closed when it has its reply.
func preparing(t *testing.T) (r *rig, p *fakePeers, runs []*engine.SagaRequest, done chan struct{}) {
	for range 20 {
		r, p := newPeerRig(t)
		setThirdState(r, topology.Up)
		done := make(chan struct{})
		r.sagas.Submit(nil, r.call([]string{"MSET", r.nameAt(localShard), "1", r.nameAt(remoteShard), "2", r.nameAt(downShard), "3"}), func() { close(done) })
		for runs = nil; len(runs) < 2; {
			runs = append(runs, p.sent()...)
		}
		if len(runs[0].Participants) > 0 { // else this node's shard was busy, and the saga needs another round
			return r, p, runs, done
		}
	}
	t.Fatal("no saga asks to prepare in its first round")
	return
}

// Nodes that cannot be reached, though they are not down, hold up the end of a saga, but not the
// eras: else all participants of this node's sagas would be remembered until they are back.
func TestErasAdvanceWithUnreachableNodes(t *testing.T) {
	for _, c := range []struct {
		name     string
		prepared bool
		knows    bool // one has committed before both are out of reach
	}{{"it is to commit", true, false}, {"it is to abort", false, false}, {"one has committed", true, true}} {
		t.Run(c.name, func(t *testing.T) {
			r, p, runs, done := preparing(t)
			p.mu.Lock()
			p.partitioned, p.suspected = true, !c.knows
			p.mu.Unlock()
			if c.prepared {
				vote(r, runs)
				select {
				case <-done:
				case <-time.After(waitTimeout):
					t.Fatal("there is no reply")
				}
			}
			if c.knows {
				r.sagas.HandleResponse(&engine.SagaResponse{Kind: engine.ResponseCommitted, Saga: runs[0].Saga, Attempt: runs[0].Attempt, From: 2})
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
				t.Error("a node may hear of a later era before it is told to keep the outcome")
			}
			if r.sagas.Live() == 0 {
				t.Error("the saga has ended")
			}
		})
	}
}

// vote answers the orders to prepare.
func vote(r *rig, runs []*engine.SagaRequest) {
	for i, run := range runs {
		r.sagas.HandleResponse(&engine.SagaResponse{
			Kind: engine.ResponseRan, Saga: run.Saga, Attempt: run.Attempt, Round: 1, From: topology.IncarnationID(i + 2),
			Out: []byte("+OK\r\n"), Ends: []int{5}, Wrote: true,
		})
	}
}

// One participant is down that was to commit. The order to keep the outcome may be lost on the way to the other one, which has answered
// the order before it. Eras must not go on then, as it would forget what the first will ask for.
func TestErasWaitUntilOutcomeRetained(t *testing.T) {
	r, p, runs, done := preparing(t)
	setThirdState(r, topology.Down)
	vote(r, runs)
	<-done
	committed := engine.SagaResponse{Kind: engine.ResponseCommitted, Saga: runs[0].Saga, Attempt: runs[0].Attempt, From: 2}
	r.sagas.HandleResponse(&committed)
	first, keeps := r.node.Env.Eras.Current(), 0
	r.startTicking()
	r.waitFor("the order to keep it, again and again", func() bool {
		for _, o := range p.sent() {
			if o.RetainOutcome {
				keeps++
			}
		}
		return keeps > 5 || r.node.Env.Eras.Current() > first+1
	})
	if r.node.Env.Eras.Current() > first+1 {
		t.Fatal("eras go on")
	}
	committed.OutcomeRetained = true
	r.sagas.HandleResponse(&committed)
	r.waitFor("later eras", func() bool { return r.node.Env.Eras.Current() > first+5 })
}

// A coordinator without a participant of its own has given up on two that were asked to prepare. One has committed with the other's yes,
// and must not be told to forget that: the other may not know it yet.
func TestInDoubtOutcomeIsRetained(t *testing.T) {
	r, p := newPeerRig(t)
	setThirdState(r, topology.Up)
	done := make(chan struct{})
	r.sagas.Submit(nil, r.call([]string{"MSET", r.nameAt(remoteShard), "2", r.nameAt(downShard), "3"}), func() { close(done) })
	var runs []*engine.SagaRequest
	r.waitFor("the orders to prepare", func() bool { runs = append(runs, p.sent()...); return len(runs) == 2 })
	p.setUnreachable(connectTimeoutMillis)
	r.startTicking()
	<-done
	r.waitFor("the end of the saga", func() bool { return r.sagas.Live() == 0 })
	p.setUnreachable(0)
	p.sent()
	r.sagas.HandleResponse(&engine.SagaResponse{Kind: engine.ResponseCommitted, Saga: runs[0].Saga, Attempt: runs[0].Attempt, From: 2, OutcomeRetained: true})
	if received := p.sent(); len(received) != 1 || received[0].Kind != engine.RequestResolve {
		t.Errorf("it is told %+v", received[0])
	}
}

// Sagas in doubt that the node has no room to remember do not count as ended.
func TestInDoubtListOverflow(t *testing.T) {
	r, _ := newPeerRig(t)
	for i := range maxInDoubt + 10 {
		r.sagas.dropFailed(&instance{n: r.sagas, id: sagaOf(1, 1+(i^5))})
	}
	for i := range maxInDoubt + 10 {
		if o := r.sagas.orphanRequest(&engine.SagaResponse{Kind: engine.ResponseCommitted, Saga: sagaOf(1, 1+(i^5)), Attempt: 1}); o.Kind != engine.RequestResolve {
			t.Fatalf("a participant of saga %d is told %d", i, o.Kind)
		}
	}
}
